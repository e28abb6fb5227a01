//! The registry of endpoints: reads for everybody, and the writes that its mutations share.

use crate::id::NamespaceNumber;
use crate::proto::Proto;
use crate::read::namespace;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::tables::keys::{nexus_endpoint_key, nexus_endpoint_name_key, prefix_end};
use crate::tables::{
    NexusEndpoint, NexusEndpointName, Record, Records, Tables, WriteSet, wrong_record,
};
use steadfast_proto::temporal::enums::v1::NamespaceState;
use steadfast_proto::temporal::nexus::v1::endpoint_target::Variant;
use steadfast_proto::temporal::nexus::v1::{Endpoint, EndpointSpec};

/// Limits the endpoints of a cluster, because the deletion of a namespace reads all their names.
pub const ENDPOINTS_MAX: usize = 10_000;
/// No id and no name is longer, in bytes.
const TEXT_BYTES_MAX: usize = 1_000;

impl NexusEndpoint {
    /// Returns the target; `None` only for a spec that the shell would have refused.
    #[must_use]
    pub fn target(&self) -> Option<&Variant> {
        self.spec.target.as_ref()?.variant.as_ref()
    }

    /// Returns the endpoint as the API shows it. As in Temporal, an update removes the time of the
    /// creation.
    #[must_use]
    pub fn to_proto(&self) -> Endpoint {
        let time = self.changed_at.to_proto();
        Endpoint {
            version: self.version,
            id: self.id.clone(),
            spec: Some(self.spec.0.clone()),
            created_time: (self.version == 1).then_some(time),
            last_modified_time: (self.version > 1).then_some(time),
            url_prefix: format!("/nexus/endpoints/{}/services", self.id),
        }
    }
}

fn of_record(record: &Record) -> Result<NexusEndpoint, Fault> {
    match record {
        Record::NexusEndpoint(endpoint) => Ok((**endpoint).clone()),
        other => Err(wrong_record(other)),
    }
}

/// Returns the endpoint with this id, which may be any text.
pub fn by_id(tables: &dyn Tables, id: &str) -> Result<Option<NexusEndpoint>, Fault> {
    if id.len() > TEXT_BYTES_MAX {
        return Ok(None);
    }
    let record = tables.get(&nexus_endpoint_key(id.as_bytes()))?;
    record.as_deref().map(of_record).transpose()
}

/// Returns the id of the endpoint with this name, which may be any text.
pub fn id_of(tables: &dyn Tables, name: &str) -> Result<Option<String>, Fault> {
    if name.len() > TEXT_BYTES_MAX {
        return Ok(None);
    }
    match tables.get(&nexus_endpoint_name_key(name))?.as_deref() {
        Some(Record::NexusEndpointName(entry)) => Ok(Some(entry.id.clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

pub fn by_name(tables: &dyn Tables, name: &str) -> Result<Option<NexusEndpoint>, Fault> {
    id_of(tables, name)?.map_or(Ok(None), |id| by_id(tables, &id))
}

/// Returns the endpoints in the order of their ids, from an id on.
pub fn all_from<'a>(
    tables: &'a dyn Tables,
    id: &[u8],
) -> impl Iterator<Item = Result<NexusEndpoint, Fault>> + use<'a> {
    let from = nexus_endpoint_key(&id[..id.len().min(TEXT_BYTES_MAX)]);
    let records = Records::between(tables, from, prefix_end(&nexus_endpoint_key(&[])));
    records.map(|found| of_record(&found?.1))
}

/// Refuses to delete a namespace that endpoints lead to, unless the configuration allows that.
pub(crate) fn check_not_a_target(set: &WriteSet<'_>, number: NamespaceNumber) -> Result<(), Stop> {
    if set.limits_in("").nexus.may_delete_targets {
        return Ok(());
    }
    let prefix = nexus_endpoint_name_key("");
    for found in Records::under(set, &prefix) {
        let (key, record) = found?;
        if matches!(&*record, Record::NexusEndpointName(entry) if entry.namespace == Some(number)) {
            let name = String::from_utf8_lossy(&key[prefix.len()..]);
            let text =
                format!("cannot delete a namespace that is a target of a Nexus endpoint {name}");
            return Err(Refusal::FailedPrecondition(text).into());
        }
    }
    Ok(())
}

/// Returns the namespace of a worker target, which must exist.
pub(crate) fn target_namespace(
    tables: &dyn Tables,
    spec: &EndpointSpec,
) -> Result<Option<NamespaceNumber>, Stop> {
    let target = spec.target.as_ref();
    let Some(Variant::Worker(worker)) = target.and_then(|target| target.variant.as_ref()) else {
        return Ok(None);
    };
    let found = namespace::by_name(tables, &worker.namespace)?;
    if let Some(found) = found.filter(|found| found.state != i32::from(NamespaceState::Deleted)) {
        return Ok(Some(found.number));
    }
    let missing = Refusal::NamespaceNotFound(worker.namespace.clone());
    let text = format!("could not verify namespace referenced by target exists: {missing}");
    Err(Refusal::FailedPrecondition(text).into())
}

/// Refuses one more endpoint if the cluster has all that it can have.
pub(crate) fn check_room(set: &WriteSet<'_>) -> Result<(), Stop> {
    let names = nexus_endpoint_name_key("");
    let stored = set.keys(&names, &prefix_end(&names), ENDPOINTS_MAX, false)?;
    if stored.len() == ENDPOINTS_MAX {
        let text =
            format!("a cluster can have at most {ENDPOINTS_MAX} Nexus endpoints; delete one first");
        return Err(Refusal::FailedPrecondition(text).into());
    }
    Ok(())
}

/// Stores a version of an endpoint, whose name must be free. `verb` is for the refusal.
pub(crate) fn store(
    set: &mut WriteSet<'_>,
    (id, version): (&str, i64),
    spec: &EndpointSpec,
    verb: &str,
) -> Result<Reply, Stop> {
    let (name, namespace) = (&spec.name, target_namespace(set, spec)?);
    if id_of(set, name)?.is_some() {
        let text =
            format!("error {verb} Nexus endpoint. Endpoint with name {name} already registered");
        return Err(Refusal::AlreadyExists(text).into());
    }
    let endpoint = NexusEndpoint {
        id: id.to_owned(),
        version,
        spec: Proto::detached(spec),
        namespace,
        changed_at: set.now,
    };
    let shown = Box::new(endpoint.to_proto());
    let entry = NexusEndpointName {
        id: id.to_owned(),
        namespace,
    };
    set.put(
        nexus_endpoint_name_key(name),
        Record::NexusEndpointName(entry),
    );
    set.put(
        nexus_endpoint_key(id.as_bytes()),
        Record::NexusEndpoint(Box::new(endpoint)),
    );
    Ok(Reply::NexusEndpoint(shown))
}
