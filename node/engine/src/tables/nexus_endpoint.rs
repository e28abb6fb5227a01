//! Nexus endpoints, by id and by name. They belong to the cluster, not to a namespace.

use super::key::{INDEXES, Key, KeyWriter, index_family};
use crate::id::NamespaceNumber;
use crate::proto::Proto;
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};
use steadfast_proto::temporal::nexus::v1::EndpointSpec;

/// A name under which callers reach a task queue or a URL.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NexusEndpoint {
    pub id: String,
    /// Counts the creation and the updates.
    pub version: i64,
    pub spec: Proto<EndpointSpec>,
    /// The namespace of a worker target. A later namespace with the same name gets no calls.
    pub namespace: Option<NamespaceNumber>,
    /// Time of the last update, or of the creation.
    pub changed_at: Timestamp,
}

/// An entry of the index of names. It repeats the target's namespace, so that the deletion of a
/// namespace reads no descriptions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NexusEndpointName {
    pub id: String,
    pub namespace: Option<NamespaceNumber>,
}

/// Key of an endpoint. The id has no length in front, so that the records sort by id.
#[must_use]
pub fn nexus_endpoint_key(id: &[u8]) -> Key {
    KeyWriter::new(INDEXES, 2 + id.len())
        .byte(index_family::NEXUS_ENDPOINT)
        .raw(id)
        .done()
}

/// Key of an endpoint's name. The empty name gives the prefix of all names.
#[must_use]
pub fn nexus_endpoint_name_key(name: &str) -> Key {
    KeyWriter::new(INDEXES, 2 + name.len())
        .byte(index_family::NEXUS_ENDPOINT_NAME)
        .raw(name.as_bytes())
        .done()
}
