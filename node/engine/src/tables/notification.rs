//! The notifications that wait for their receivers, and their number for each rule.

use super::key::{INDEXES, Key, KeyWriter, index_family};
use crate::id::NamespaceNumber;
use crate::proto::Proto;
use serde::{Deserialize, Serialize};
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;

/// Names a rule of `steadfast.notifications` in one namespace.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct NotificationRuleRef {
    pub namespace: NamespaceNumber,
    pub name: String,
}

/// Holds all that the receiver learns, because the run can be deleted first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Notification {
    pub workflow: Proto<WorkflowExecutionInfo>,
}

/// Exists while notifications of a rule wait.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NotificationBacklog {
    pub rule: NotificationRuleRef,
    pub waiting: u64,
}

fn writer(family: u8, rule: &NotificationRuleRef) -> KeyWriter {
    KeyWriter::new(INDEXES, 16 + rule.name.len())
        .byte(family)
        .u32(rule.namespace.0)
        .text(&rule.name)
}

/// Key of a notification. Later ones have higher sequence numbers.
#[must_use]
pub fn notification_key(rule: &NotificationRuleRef, sequence: u64) -> Key {
    let writer = writer(index_family::NOTIFICATION, rule);
    writer.u64(sequence).done()
}

/// Reads the sequence number from the key of a notification.
pub(crate) fn sequence_of_notification(key: &[u8]) -> Option<u64> {
    key.last_chunk().copied().map(u64::from_be_bytes)
}

/// The notifications of all rules.
#[must_use]
pub fn notifications_prefix() -> Key {
    Key::from_static(&[INDEXES, index_family::NOTIFICATION])
}

/// Key of the backlog of a rule.
#[must_use]
pub fn notification_backlog_key(rule: &NotificationRuleRef) -> Key {
    writer(index_family::NOTIFICATION_BACKLOG, rule).done()
}

/// The backlogs of all rules.
#[must_use]
pub fn notification_backlogs_prefix() -> Key {
    Key::from_static(&[INDEXES, index_family::NOTIFICATION_BACKLOG])
}
