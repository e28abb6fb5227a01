//! The outbox: messages from one run to another, because a mutation changes only one run.
//!
//! The mutation that sends a message writes it. The mutation that applies the message at its target
//! deletes it, so that it is applied exactly once. Source run, initiated event id and kind identify
//! a message. Messages of one source are delivered in the order in which they were sent. Messages
//! of different sources have no order.

use super::key::{INDEXES, Key, KeyWriter, index_family};
use crate::id::{NamespaceNumber, RunRef, slot};
use crate::proto::Proto;
use prost::Message as _;
use serde::{Deserialize, Serialize};
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::history::v1 as history;
use steadfast_proto::temporal::sdk::v1::UserMetadata;

/// Identifies a message by the slot of its source and its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MessageRef {
    pub slot: u16,
    pub sequence: u64,
}

/// A message that is not delivered yet.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Message {
    /// The run that sent the message. Its number is 0 if there is no such run, as for a child that
    /// could not start.
    pub source: RunRef,
    /// Id of the initiated event in the history of the parent, or of the run that signals or
    /// cancels; 0 if no event initiated the message.
    pub initiated_event_id: i64,
    pub body: MessageBody,
}

impl Message {
    /// Returns the approximate size of the payloads in memory.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        match &self.body {
            MessageBody::StartChild(start) => start.initiated.encoded_len(),
            MessageBody::FindChild { start, .. } => start
                .as_ref()
                .map_or(0, |start| start.initiated.encoded_len()),
            MessageBody::ChildClosed { event, .. } => event.encoded_len(),
            MessageBody::SignalExternal(signal) => {
                signal.input.as_ref().map_or(0, |input| input.encoded_len())
            }
            MessageBody::ChildStarted { .. }
            | MessageBody::StartChildFailed { .. }
            | MessageBody::CloseChildren { .. }
            | MessageBody::ParentClosed { .. }
            | MessageBody::RequestCancelExternal(_)
            | MessageBody::ExternalResult { .. } => 0,
        }
    }
}

/// The content of a message.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum MessageBody {
    /// To a workflow id: start a child.
    StartChild(Box<StartChild>),
    /// To the parent: its child has started.
    ChildStarted {
        parent: RunRef,
        /// First run of the child.
        run_id: String,
        /// `ParentClosePolicy`, which applies if the parent has closed in the meantime.
        policy: i32,
    },
    /// To the parent: its child could not be started.
    StartChildFailed {
        parent: RunRef,
        /// `StartChildWorkflowExecutionFailedCause`.
        cause: i32,
    },
    /// To the parent: the last run of its child closed.
    ChildClosed {
        parent: RunRef,
        /// The event for the parent's history, without its own id and the id of the started event.
        event: Box<Proto<history::HistoryEvent>>,
    },
    /// To the source itself, which is closed: notify the next slice of its children.
    CloseChildren {
        /// Initiated event id of the child that was notified last; 0 for none.
        after: i64,
    },
    /// To a child: its parent closed.
    ParentClosed {
        /// The child's namespace.
        namespace: NamespaceNumber,
        workflow_id: String,
        /// The child's first run.
        run_id: String,
        /// `ParentClosePolicy`.
        policy: i32,
    },
    /// To any execution: a signal.
    SignalExternal(Box<SignalExternal>),
    /// To any execution: a request to cancel.
    RequestCancelExternal(Box<RequestCancelExternal>),
    /// To the sender of a signal or cancel request: the result.
    ExternalResult {
        to: RunRef,
        /// `SignalExternalWorkflowExecutionFailedCause` or
        /// `CancelExternalWorkflowExecutionFailedCause`; 0 for success.
        cause: i32,
    },
    /// To a child that is pending in the new run of a reset: repeat the reports.
    FindChild {
        /// The runs of the child's id from this number on are not the child's.
        below: u64,
        /// Starts the child if it does not exist; `None` if the parent has recorded its start.
        start: Option<Box<StartChild>>,
    },
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct StartChild {
    /// The child's namespace.
    pub namespace: NamespaceNumber,
    pub request_id: String,
    /// Attributes of the initiated event in the parent's history.
    pub initiated: Proto<history::StartChildWorkflowExecutionInitiatedEventAttributes>,
    /// Summary and details.
    pub user_metadata: Option<Proto<UserMetadata>>,
    /// The child's priority, with inherited values filled in.
    pub priority: Option<Proto<common::Priority>>,
    pub parent_run_id: String,
    /// Workflow id and run id of the root.
    pub root: (String, String),
}

/// The execution that a signal or cancel request is sent to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExternalTarget {
    pub namespace: NamespaceNumber,
    pub workflow_id: String,
    /// The run id; empty for the current run.
    pub run_id: String,
    /// The target must be a child of the source.
    pub child_workflow_only: bool,
    pub source_run_id: String,
    /// The target detects duplicates by this id.
    pub request_id: String,
}

/// A signal to an execution.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SignalExternal {
    pub target: ExternalTarget,
    pub signal_name: String,
    pub input: Option<Proto<common::Payloads>>,
    pub header: Option<Proto<common::Header>>,
}

/// A request to cancel an execution.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RequestCancelExternal {
    pub target: ExternalTarget,
    pub reason: String,
}

/// Returns the reference of a message from this source.
#[must_use]
pub fn message_ref(source: &RunRef, sequence: u64) -> MessageRef {
    MessageRef {
        slot: slot(source.division(), &source.id),
        sequence,
    }
}

#[must_use]
pub fn message_key(message: MessageRef) -> Key {
    KeyWriter::new(INDEXES, 12)
        .byte(index_family::OUTBOX)
        .u16(message.slot)
        .u64(message.sequence)
        .done()
}

/// All messages, by slot of the source and in the order of sending.
#[must_use]
pub fn outbox_prefix() -> Key {
    KeyWriter::new(INDEXES, 2).byte(index_family::OUTBOX).done()
}

/// Reads the reference of a message from its key.
#[must_use]
pub fn message_of_key(key: &[u8]) -> Option<MessageRef> {
    let slot: [u8; 2] = key.get(2..4)?.try_into().ok()?;
    let sequence: [u8; 8] = key.get(4..12)?.try_into().ok()?;
    Some(MessageRef {
        slot: u16::from_be_bytes(slot),
        sequence: u64::from_be_bytes(sequence),
    })
}
