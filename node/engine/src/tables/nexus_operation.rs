//! Pending Nexus operations. The input is not here, because each attempt writes the record again:
//! the caller keeps it.

use super::key::{Key, run_family, run_writer};
use crate::id::RunRef;
use crate::proto::Proto;
use crate::time::{Span, Timestamp};
use prost::Message;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use steadfast_proto::temporal::failure::v1::Failure;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NexusOperation {
    /// Names the operation within its caller.
    pub scheduled_event_id: i64,
    pub endpoint: String,
    pub endpoint_id: String,
    pub service: String,
    pub operation: String,
    /// Is the same in each attempt and after a reset, so that the handler starts its work once.
    pub request_id: String,
    /// The caller's header, with keys in lower case.
    pub header: BTreeMap<String, String>,
    pub scheduled_at: Timestamp,
    /// A time-out of zero is infinite.
    pub schedule_to_close: Span,
    pub schedule_to_start: Span,
    pub start_to_close: Span,
    /// The call that starts the operation.
    pub start: NexusCall,
    /// When the operation became asynchronous; `None` before.
    pub started_at: Option<Timestamp>,
    /// The handler's name for an asynchronous operation.
    pub token: String,
    pub cancel: Option<NexusCancel>,
}

impl NexusOperation {
    /// Returns the bytes of the parts that can be large.
    #[must_use]
    pub fn variable_bytes(&self) -> usize {
        let calls = self.cancel.iter().map(|cancel| &cancel.call);
        let failures = calls.chain([&self.start]).flat_map(|it| &it.last_failure);
        let header = self.header.iter().map(|(key, text)| key.len() + text.len());
        let sizes = failures.map(|failure| failure.encoded_len()).chain(header);
        self.token.len() + sizes.sum::<usize>()
    }
}

/// The caller's request to cancel an operation.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NexusCancel {
    pub requested_at: Timestamp,
    pub requested_event_id: i64,
    pub call: NexusCall,
}

/// The attempts to start or to cancel an operation.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct NexusCall {
    pub state: NexusCallState,
    /// The number of attempts that have finished.
    pub attempts: i32,
    pub last_finished_at: Option<Timestamp>,
    /// Why the last attempt failed; `None` after a success.
    pub last_failure: Option<Proto<Failure>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum NexusCallState {
    /// A cancel request waits for the operation's token.
    #[default]
    Waiting,
    /// The leader is to make an attempt, or makes it.
    Ready,
    BackingOff {
        until: Timestamp,
    },
    /// Too little time was left for an attempt to start the operation, so it times out early.
    OutOfTime {
        at: Timestamp,
    },
    Succeeded,
    /// The handler has refused a cancel request for good.
    Failed,
}

/// Key of a pending operation.
#[must_use]
pub fn nexus_operation_key(run: &RunRef, scheduled_event_id: i64) -> Key {
    run_writer(run, 9)
        .byte(run_family::NEXUS_OPERATION)
        .i64(scheduled_event_id)
        .done()
}

/// All pending operations of a run.
#[must_use]
pub fn nexus_operation_prefix(run: &RunRef) -> Key {
    run_writer(run, 1).byte(run_family::NEXUS_OPERATION).done()
}
