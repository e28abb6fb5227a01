//! Namespaces.

use super::key::{Key, KeyWriter, SYSTEM};
use crate::id::NamespaceNumber;
use crate::time::{Span, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use steadfast_proto::internal::admin::v1::ImportState;
use steadfast_proto::temporal::enums::v1::NamespaceState;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Namespace {
    /// Number in the order of registration.
    pub number: NamespaceNumber,
    /// The UUID that clients see.
    pub id: String,
    pub name: String,
    pub state: i32,
    /// Free text.
    pub description: String,
    /// Free text.
    pub owner_email: String,
    /// Keys and values that the owner has set.
    pub data: BTreeMap<String, String>,
    /// How long closed runs are kept.
    pub retention: Span,
    /// Custom search attributes: name and `IndexedValueType`.
    pub search_attributes: BTreeMap<String, i32>,
    pub created_at: Timestamp,
    /// Encoded `BadBinaries`, `Replication` and archival fields that are stored and echoed.
    pub config: Vec<u8>,
    /// Fields that came after the first release.
    #[serde(skip)]
    pub added: NamespaceFields,
}

impl Namespace {
    #[must_use]
    pub fn is_deleted(&self) -> bool {
        self.state == i32::from(NamespaceState::Deleted)
    }

    /// Returns whether closed runs stay in the archive after their retention.
    #[must_use]
    pub fn archives(&self) -> bool {
        self.added.archival.is_some_and(|archival| archival.history)
    }
}

/// Fields of a namespace that came after the first release. Tags must never be reused.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct NamespaceFields {
    /// The retentions whose due items may still exist, oldest first.
    #[prost(message, repeated, tag = "1")]
    pub earlier_retentions: Vec<EarlierRetention>,
    #[prost(enumeration = "ImportState", tag = "2")]
    pub import: i32,
    /// Set once archival has been enabled, because the archive outlasts the setting.
    #[prost(message, optional, tag = "3")]
    pub archival: Option<Archival>,
}

/// Which of Temporal's two states of archival are enabled.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Archival {
    #[prost(bool, tag = "1")]
    pub history: bool,
    #[prost(bool, tag = "2")]
    pub visibility: bool,
}

/// A retention that another one has replaced.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct EarlierRetention {
    /// When it was replaced, in nanoseconds since 1970.
    #[prost(int64, tag = "1")]
    pub until: i64,
    /// In nanoseconds.
    #[prost(int64, tag = "2")]
    pub span: i64,
}

#[must_use]
pub fn namespace_key(number: NamespaceNumber) -> Key {
    KeyWriter::new(SYSTEM, 6).byte(2).u32(number.0).done()
}

/// All namespaces, by number.
#[must_use]
pub fn namespace_prefix() -> Key {
    KeyWriter::new(SYSTEM, 2).byte(2).done()
}

/// Key of a namespace's number by name.
#[must_use]
pub fn namespace_name_key(name: &str) -> Key {
    KeyWriter::new(SYSTEM, 4 + name.len())
        .byte(3)
        .text(name)
        .done()
}
