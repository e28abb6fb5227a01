//! Copies search attributes, schedules, the limits of task queues, and Nexus endpoints.

use super::{Target, check_id, conflict, decode, hold, invalid, place};
use crate::effect::Effect;
use crate::id::{ExecutionKind, QueueKey, RunRef, TaskKind, uuid_bytes};
use crate::mutation::update_task_queue_config;
use crate::nexus::endpoint;
use crate::read::schedule::newest_schedule;
use crate::read::visibility::is_reserved;
use crate::reply::{Fault, Stop};
use crate::tables::{Import, Namespace, Record, WriteSet, keys};
use crate::{namespace, schedule};
use bytes::Bytes;
use steadfast_proto::internal::admin::v1::{ImportOutcome, ImportQueue, ImportSchedule};
use steadfast_proto::temporal::common::v1::SearchAttributes;
use steadfast_proto::temporal::enums::v1::{IndexedValueType, TaskQueueType};
use steadfast_proto::temporal::nexus::v1::Endpoint;
use steadfast_proto::temporal::taskqueue::v1::TaskQueueConfig;

/// Limits the search attributes of an imported namespace. A source with Elasticsearch has more of
/// one type than a namespace can add here.
const ATTRIBUTES_MAX: usize = 1_000;
const ATTRIBUTE_BYTES_MAX: usize = 255;

/// Adds the attributes that the namespace lacks. Returns whether there are any.
pub(super) fn add_attributes<'a>(
    namespace: &mut Namespace,
    attributes: impl Iterator<Item = (&'a str, i32)>,
) -> Result<bool, Stop> {
    let known = &mut namespace.search_attributes;
    let before = known.len();
    for (name, kind) in attributes.filter(|(name, _)| !is_reserved(name)) {
        let is_type =
            IndexedValueType::try_from(kind).is_ok_and(|it| it != IndexedValueType::Unspecified);
        if !is_type || name.is_empty() || name.len() > ATTRIBUTE_BYTES_MAX {
            return Err(invalid(format!(
                "the search attribute {name:.300?} has a bad name or type"
            )));
        }
        known.entry(name.to_owned()).or_insert(kind);
        if known.len() > ATTRIBUTES_MAX {
            return Err(invalid(format!(
                "a namespace takes at most {ATTRIBUTES_MAX} search attributes"
            )));
        }
    }
    Ok(known.len() > before)
}

/// Adds the attributes that an execution uses. Files and some sources do not list them.
pub(super) fn learn_attributes<'a>(
    set: &mut WriteSet<'_>,
    target: &mut Target<'_>,
    used: impl IntoIterator<Item = &'a SearchAttributes>,
) -> Result<(), Stop> {
    let fields = used.into_iter().flat_map(|used| &used.indexed_fields);
    let typed = fields.filter_map(|(name, payload)| {
        let named = payload.metadata.get("type")?;
        let is_named = |kind: &i32| namespace::type_and_limit(*kind).0.as_bytes() == &named[..];
        let kinds = IndexedValueType::Text.into()..=IndexedValueType::KeywordList.into();
        Some((name.as_str(), kinds.into_iter().find(is_named)?))
    });
    if add_attributes(&mut target.namespace, typed)? {
        namespace::write(set, target.namespace.clone());
    }
    Ok(())
}

pub(super) fn copy_schedule(
    set: &mut WriteSet<'_>,
    target: &mut Target<'_>,
    given: &ImportSchedule,
) -> Result<(), Stop> {
    if target.request.id.is_empty() {
        return Err(invalid("a schedule needs an id"));
    }
    let described = decode(set, &given.described)?;
    learn_attributes(set, target, schedule::imported::attributes(&described))?;
    remove_schedule(set, target)?;
    let run = RunRef {
        namespace: target.namespace.number,
        id: target.request.id.clone(),
        number: place::next_number(set, target, true)?,
        kind: ExecutionKind::Schedule,
    };
    let number = run.number;
    schedule::imported::store(set, &target.namespace, run, described, given)?;
    hold::hold_changes(set, number);
    Ok(())
}

pub(super) fn remove_schedule(set: &mut WriteSet<'_>, target: &Target<'_>) -> Result<(), Fault> {
    match newest_schedule(set, target.namespace.number, &target.request.id)? {
        Some(copy) => place::discard(set, &copy.run),
        None => Ok(()),
    }
}

pub(super) fn copy_queue(
    set: &mut WriteSet<'_>,
    target: &Target<'_>,
    given: &ImportQueue,
) -> Result<(), Stop> {
    check_id(set, "the name of the task queue", &given.name)?;
    let kind = match TaskQueueType::try_from(given.kind) {
        Ok(TaskQueueType::Workflow) => TaskKind::Workflow,
        Ok(TaskQueueType::Activity) => TaskKind::Activity,
        Ok(TaskQueueType::Nexus) => TaskKind::Nexus,
        Ok(TaskQueueType::Unspecified) | Err(_) => {
            return Err(invalid("the task queue has no type"));
        }
    };
    let queue = QueueKey::new(target.namespace.number, kind, &given.name);
    let config: TaskQueueConfig = decode(set, &given.config)?;
    update_task_queue_config::check_imported(&config, given.kind)?;
    match config == TaskQueueConfig::default() {
        true => set.delete(keys::queue_config_key(&queue)),
        false => set.put(
            keys::queue_config_key(&queue),
            Record::QueueConfig(config.into()),
        ),
    }
    set.effects.push(Effect::QueueConfigChanged { queue });
    Ok(())
}

/// Endpoints belong to the cluster, so the import changes only those that it has created.
pub(super) fn copy_endpoint(
    set: &mut WriteSet<'_>,
    target: &mut Target<'_>,
    given: &Bytes,
) -> Result<ImportOutcome, Stop> {
    let Endpoint {
        id,
        version,
        spec,
        created_time,
        last_modified_time,
        ..
    } = decode(set, given)?;
    let Some(spec) = spec.filter(|_| uuid_bytes(&id).is_some()) else {
        return Err(invalid("an endpoint needs a UUID and a spec"));
    };
    remove_endpoint(set, &mut target.import, &id)?;
    match endpoint::by_id(set, &id)?.or(endpoint::by_name(set, &spec.name)?) {
        Some(other) if other.id == id || other.spec.target == spec.target => {
            return Ok(ImportOutcome::Exists);
        }
        Some(_) => {
            return Err(conflict(
                "this cluster has an endpoint with that name and another target".to_owned(),
            ));
        }
        None => endpoint::check_room(set)?,
    }
    let changed_at = super::time(last_modified_time.or(created_time).as_ref()).unwrap_or(set.now);
    set.as_of(changed_at, |set| {
        endpoint::store(
            set,
            (&id, version.clamp(1, i64::MAX / 2)),
            &spec,
            "importing",
        )
    })?;
    target.import.endpoints.push(id);
    Ok(ImportOutcome::Done)
}

pub(super) fn remove_endpoint(
    set: &mut WriteSet<'_>,
    import: &mut Import,
    id: &str,
) -> Result<(), Fault> {
    let Some(place) = import.endpoints.iter().position(|own| own == id) else {
        return Ok(());
    };
    import.endpoints.swap_remove(place);
    if let Some(copy) = endpoint::by_id(set, id)? {
        set.delete(keys::nexus_endpoint_name_key(&copy.spec.name));
        set.delete(keys::nexus_endpoint_key(id.as_bytes()));
    }
    Ok(())
}
