//! Runs of standalone activities. The attempts are in the record of the
//! [`Activity`](super::Activity).

use crate::id::RunRef;
use crate::proto::Proto;
use crate::time::{Span, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use steadfast_proto::temporal::activity::v1::ActivityExecutionOutcome;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::sdk::v1::UserMetadata;

/// One run of a standalone activity. Its key is that of a workflow's run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ActivityRun {
    pub run: RunRef,
    /// The run's UUID.
    pub run_id: String,
    pub start_request_id: String,
    /// `ActivityExecutionStatus`.
    pub status: i32,
    pub scheduled_at: Timestamp,
    /// When the first attempt may begin: after the start delay.
    pub execution_at: Timestamp,
    /// `None` while the activity is open.
    pub closed_at: Option<Timestamp>,
    /// Result or failure; `None` while the activity is open.
    #[serde(deserialize_with = "crate::causes::deserialize")]
    pub outcome: Option<Proto<ActivityExecutionOutcome>>,
    pub start_delay: Span,
    /// Search attributes, each with its type in the payload's metadata.
    pub search_attributes: BTreeMap<String, Proto<common::Payload>>,
    /// Static summary and details.
    pub user_metadata: Option<Proto<UserMetadata>>,
    /// Links of the start.
    pub links: Vec<Proto<common::Link>>,
    /// Number of mutations that changed this run. Heartbeats do not count.
    pub state_transitions: i64,
    /// The request to cancel or terminate the activity.
    pub end_request: Option<EndRequest>,
    /// Text of the panic if a mutation of this run panicked; otherwise empty.
    pub quarantined: String,
}

/// A request to cancel or terminate a standalone activity.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndRequest {
    pub request_id: String,
    pub identity: String,
    pub reason: String,
}
