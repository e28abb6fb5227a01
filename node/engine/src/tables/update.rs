//! Workflow updates of a run: the open ones, and where the outcomes of the others are.

use super::key::{Key, run_family, run_writer};
use crate::id::RunRef;
use crate::proto::Proto;
use serde::{Deserialize, Serialize};
use steadfast_proto::temporal::nexus::v1::PropagatedSerializationContext;
use steadfast_proto::temporal::update::v1::Request;

/// A workflow update. Rejected and aborted updates have no record.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Update {
    /// Number of the update within the run, from 1, in the order of admission.
    pub sequence: u64,
    pub state: UpdateState,
    /// The request; `None` once an event holds it (accepted, or admitted by a reset).
    pub request: Option<Proto<Request>>,
    /// Request id of the call that admitted the update; empty if the call had none.
    pub request_id: String,
    /// Fields that came after the first release.
    #[serde(skip)]
    pub added: UpdateFields,
}

/// Fields of an update that came after the first release. Tags must never be reused.
#[derive(Clone, PartialEq, prost::Message)]
pub struct UpdateFields {
    /// The Nexus operation whose handler sent the update. Callers need it to decode the outcome.
    #[prost(message, optional, tag = "1")]
    pub nexus_context: Option<PropagatedSerializationContext>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum UpdateState {
    /// The update waits for a workflow task to start.
    Admitted,
    /// A worker received the update with this workflow task or an earlier one.
    Sent {
        /// Number of the workflow task within the run.
        task: u64,
    },
    /// The workflow has accepted the update and is processing it.
    Accepted {
        /// Id of the accepted event.
        event_id: i64,
    },
    /// The update has ended. The completed event has its outcome.
    Completed {
        accepted_event_id: i64,
        /// Id of the completed event.
        event_id: i64,
    },
}

impl UpdateState {
    /// Returns whether the workflow has not accepted the update yet.
    #[must_use]
    pub fn is_unanswered(self) -> bool {
        match self {
            Self::Admitted | Self::Sent { .. } => true,
            Self::Accepted { .. } | Self::Completed { .. } => false,
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateCounts {
    /// All updates that were ever admitted.
    pub admitted: u64,
    /// Admitted, sent and accepted updates; 0 for a closed run.
    pub open: u64,
    pub completed: u64,
    /// Encoded bytes of the requests that are not accepted yet.
    pub request_bytes: u64,
}

/// Key of an update, by its id.
#[must_use]
pub fn update_key(run: &RunRef, update_id: &str) -> Key {
    run_writer(run, 3 + update_id.len())
        .byte(run_family::UPDATE)
        .text(update_id)
        .done()
}

/// All updates of a run that have a record.
#[must_use]
pub fn update_prefix(run: &RunRef) -> Key {
    run_writer(run, 1).byte(run_family::UPDATE).done()
}

/// Key of an open update's id, by its sequence number.
#[must_use]
pub fn open_update_key(run: &RunRef, sequence: u64) -> Key {
    run_writer(run, 9)
        .byte(run_family::OPEN_UPDATE)
        .u64(sequence)
        .done()
}

/// The ids of all open updates of a run, in the order of admission.
#[must_use]
pub fn open_update_prefix(run: &RunRef) -> Key {
    run_writer(run, 1).byte(run_family::OPEN_UPDATE).done()
}
