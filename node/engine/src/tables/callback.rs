//! Completion callbacks of a workflow, of its updates, or of a standalone activity.

use super::key::{Key, run_family, run_writer};
use crate::id::RunRef;
use crate::proto::Proto;
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::failure::v1::Failure;

/// One callback. Its record stays as long as the run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Callback {
    /// Number within the run, from 1.
    pub number: i64,
    /// URL, headers and links, as the caller gave them.
    pub target: Proto<common::Callback>,
    /// Request id of the call that attached it.
    pub request_id: String,
    /// The update whose end it reports; `None` if it reports the end of the execution.
    pub update_id: Option<String>,
    /// Why that update ended without being accepted. The run has no record of such an update.
    pub update_failure: Option<Proto<Failure>>,
    pub state: CallbackState,
    pub registered_at: Timestamp,
    /// When the end that it reports came; zero before.
    pub triggered_at: Timestamp,
    /// Number of attempts that have ended.
    pub attempt: i32,
    /// When the last attempt ended; zero before the first.
    pub last_attempt_at: Timestamp,
    /// Why the last attempt failed.
    pub last_failure: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallbackState {
    /// It came with an update that the workflow has not accepted yet. No event has it.
    Tentative,
    /// It waits for the end that it reports, or a later run has taken it over.
    Standby,
    /// Its call is ready or under way.
    Scheduled,
    /// Its last attempt failed.
    BackingOff {
        until: Timestamp,
    },
    Succeeded,
    /// Its receiver has refused it for good.
    Failed,
}

/// What a run knows about its callbacks without reading them. Tags must never be reused.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct CallbackTotals {
    #[prost(int64, tag = "1")]
    pub last_number: i64,
    #[prost(uint64, tag = "2")]
    pub count: u64,
    /// Encoded bytes of their targets.
    #[prost(uint64, tag = "3")]
    pub bytes: u64,
    /// Scheduled callbacks whose first attempt has not ended.
    #[prost(uint64, tag = "4")]
    pub untried: u64,
    /// A caller has deleted the run, and the deletion waits for these attempts.
    #[prost(bool, tag = "5")]
    pub delays_deletion: bool,
    /// The time of the due item that ends this wait, in nanoseconds since 1970; 0 if it is unknown.
    #[prost(int64, tag = "6")]
    pub deletion_at: i64,
}

#[must_use]
pub fn callback_key(run: &RunRef, number: i64) -> Key {
    run_writer(run, 9)
        .byte(run_family::CALLBACK)
        .i64(number)
        .done()
}

/// All callbacks of a run, oldest first.
#[must_use]
pub fn callback_prefix(run: &RunRef) -> Key {
    run_writer(run, 1).byte(run_family::CALLBACK).done()
}

/// Key of the numbers of the callbacks that wait for an update.
#[must_use]
pub fn update_callbacks_key(run: &RunRef, update_id: &str) -> Key {
    run_writer(run, 3 + update_id.len())
        .byte(run_family::UPDATE_CALLBACKS)
        .text(update_id)
        .done()
}
