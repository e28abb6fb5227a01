//! Reads the limits and their counts, for the leader, the page and the metrics.

use super::{ActivityLimit, ActivityLimits, Lane, Work, WorkflowRule, counts};
use crate::id::{NamespaceNumber, QueueKey, RunRef, TaskKind};
use crate::limits::{Features, Resolved};
use crate::read::namespace::{self, by_number, meta, with_config};
use crate::reply::{Fault, Refusal, Stop};
use crate::rules::Rule;
use crate::tables::{Limits, PlaceCounts, Record, Records, Run, Tables, keys, wrong_record};
use crate::task_queue::TaskList;
use std::collections::BTreeMap;
use steadfast_proto::temporal::enums::v1::IndexedValueType;

/// Limits the count of the runs or tasks that wait before another one.
pub const AHEAD_MAX: usize = 10_000;
/// Limits the configured queues that one list of limits reads.
const QUEUES_MAX: usize = 10_000;

fn features(tables: &dyn Tables, number: NamespaceNumber) -> Result<Features, Fault> {
    with_config(tables, |config| {
        let resolved = config.resolved();
        let found = match resolved.namespaces.is_empty() {
            true => None,
            false => by_number(tables, number)?,
        };
        let name = found.as_ref().map_or("", |found| &found.name);
        Ok(resolved.limits_in(name).features.clone())
    })
}

/// Returns the likely queue of the run that gets this run's place. Runs of one lane mostly share it.
pub(crate) fn queue_of_next_in_line(
    tables: &dyn Tables,
    run: &RunRef,
) -> Result<Option<QueueKey>, Fault> {
    let Some(run) = crate::read::run(tables, run)? else {
        return Ok(None);
    };
    let Some(place) = run.taken_place() else {
        return Ok(None);
    };
    let waiting = place.lane(run.run.namespace).counts(tables)?.waiting;
    Ok((waiting > 0).then(|| run.normal_queue()))
}

/// Returns the limit of a task queue. Only queues of activities have one.
pub fn activity_limit(tables: &dyn Tables, queue: &QueueKey) -> Result<ActivityLimit, Fault> {
    if queue.kind != TaskKind::Activity || !meta(tables)?.follows(Rule::ActivityLimits) {
        return Ok(ActivityLimit::default());
    }
    let configured = features(tables, queue.namespace)?.activity_limits;
    activity_limit_with(tables, &configured, queue)
}

/// The limit of UpdateTaskQueueConfig replaces `running` of the configuration.
pub(super) fn activity_limit_with(
    tables: &dyn Tables,
    configured: &ActivityLimits,
    queue: &QueueKey,
) -> Result<ActivityLimit, Fault> {
    let mut limit = configured.0.get(&queue.name).copied().unwrap_or_default();
    match tables.get(&keys::queue_config_key(queue))?.as_deref() {
        Some(Record::QueueConfig(config)) => {
            let called = config.queue_concurrency_limit.as_ref();
            let called = called.and_then(|it| it.concurrency_limit);
            let called = called.and_then(|it| u64::try_from(it.concurrent_tasks).ok());
            limit.running = called.or(limit.running);
        }
        Some(other) => return Err(wrong_record(other)),
        None => {}
    }
    Ok(limit)
}

/// Returns the counted attempts of a queue, or of one of its fairness keys.
pub fn running_activities(
    tables: &dyn Tables,
    queue: &QueueKey,
    fairness_key: Option<&str>,
) -> Result<u64, Fault> {
    let key = match fairness_key {
        Some(key) => keys::lane_key(&Lane::of_queue(queue, key)),
        None => keys::place_total_key(queue.namespace, Work::Activities, &queue.name),
    };
    Ok(counts(tables, &key)?.running)
}

/// Returns whether a list has a task that no limit holds back. Looks only at its first tasks.
pub fn has_startable_task(tables: &dyn Tables, list: TaskList<'_>) -> Result<bool, Fault> {
    let limit = activity_limit(tables, list.queue)?;
    let (from, end) = keys::list_range(list);
    for found in Records::between(tables, from, end).take(AHEAD_MAX) {
        let (_, record) = found?;
        let Record::QueueTask(task) = &*record else {
            return Err(wrong_record(&record));
        };
        if !limit.is_reached(tables, list.queue, &task.added.fairness_key)? {
            return Ok(true);
        }
    }
    Ok(false)
}

impl ActivityLimit {
    /// Returns whether no further attempt of this fairness key may start.
    pub(super) fn is_reached(
        self,
        tables: &dyn Tables,
        queue: &QueueKey,
        key: &str,
    ) -> Result<bool, Fault> {
        for (most, key) in [(self.running, None), (self.per_fairness_key, Some(key))] {
            if let Some(most) = most
                && running_activities(tables, queue, key)? >= most
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns the queues of a namespace that have a limit, by name.
pub fn activity_limits(
    tables: &dyn Tables,
    number: NamespaceNumber,
) -> Result<BTreeMap<QueueKey, ActivityLimit>, Fault> {
    let mut limits = BTreeMap::new();
    if !meta(tables)?.follows(Rule::ActivityLimits) {
        return Ok(limits);
    }
    let configured = features(tables, number)?.activity_limits;
    let prefix = keys::queue_config_prefix(number);
    let called = tables.keys(&prefix, &keys::prefix_end(&prefix), QUEUES_MAX, false)?;
    let called = called.iter().filter_map(|it| keys::queue_of_config_key(it));
    let named = configured.0.keys();
    let named = named.map(|name| QueueKey::new(number, TaskKind::Activity, name));
    for queue in named.chain(called.filter(|queue| queue.kind == TaskKind::Activity)) {
        let limit = activity_limit_with(tables, &configured, &queue)?;
        if limit.is_set() {
            limits.insert(queue, limit);
        }
    }
    Ok(limits)
}

/// Returns the rules of a namespace, each with its counts over all keys.
pub fn workflow_rules(
    tables: &dyn Tables,
    number: NamespaceNumber,
) -> Result<Vec<(WorkflowRule, PlaceCounts)>, Fault> {
    if !meta(tables)?.follows(Rule::WorkflowLimits) {
        return Ok(Vec::new());
    }
    let counted = |rule: &WorkflowRule| {
        let key = keys::place_total_key(number, Work::Workflows, &rule.name);
        Ok((rule.clone(), counts(tables, &key)?))
    };
    let limits = features(tables, number)?.workflow_limits;
    limits.0.iter().map(counted).collect()
}

/// Why a run waits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wait {
    pub lane: Lane,
    /// The places that are taken, and all places of the lane.
    pub running: u64,
    pub running_max: u64,
    /// The runs that get a place first; one more than [`AHEAD_MAX`] stands for any higher number.
    pub ahead: usize,
}

/// Returns `None` if the run does not wait for a place.
pub fn wait_of(tables: &dyn Tables, run: &Run) -> Result<Option<Wait>, Fault> {
    let Some(place) = run.awaited_place() else {
        return Ok(None);
    };
    let lane = place.lane(run.run.namespace);
    let limits = features(tables, lane.namespace)?.workflow_limits;
    let from = keys::waiting_runs_prefix(&lane);
    let own = keys::waiting_run_key(&lane, place.turn);
    Ok(Some(Wait {
        running: lane.counts(tables)?.running,
        running_max: limits.named(&lane.name).map_or(0, |rule| rule.running),
        ahead: tables.keys(&from, &own, AHEAD_MAX + 1, false)?.len(),
        lane,
    }))
}

/// Refuses a value of `steadfast.workflowLimits` that takes its keys from an unknown search attribute.
/// All runs would share the empty key.
pub(crate) fn check_attributes(tables: &dyn Tables, key: &str, json: &str) -> Result<(), Stop> {
    let raw = BTreeMap::from([(key.to_owned(), json.to_owned())]);
    let resolved = Resolved::new(&raw, &Limits::default());
    let keyword = i32::from(IndexedValueType::Keyword);
    let scopes = resolved.namespaces.iter();
    let scopes = scopes.map(|(name, limits)| (Some(name), limits));
    for (name, limits) in scopes.chain([(None, &resolved.unconstrained)]) {
        for rule in &limits.features.workflow_limits.0 {
            let Some(attribute) = rule.search_attribute() else {
                continue;
            };
            let mut is_known = attribute == "TemporalScheduledById";
            if let Some(name) = name {
                // A namespace can get its configuration before it exists.
                let found = namespace::by_name(tables, name)?;
                is_known |=
                    found.is_none_or(|it| it.search_attributes.get(attribute) == Some(&keyword));
            } else {
                for found in Records::under(tables, &keys::namespace_prefix()) {
                    is_known |= matches!(&*found?.1, Record::Namespace(it)
                        if it.search_attributes.get(attribute) == Some(&keyword));
                }
            }
            if !is_known {
                return Err(Refusal::InvalidArgument(format!(
                    "{key}: {}.per: {attribute:.200} is no search attribute of the type Keyword; \
                     check its spelling, or create it first",
                    rule.name
                ))
                .into());
            }
        }
    }
    Ok(())
}
