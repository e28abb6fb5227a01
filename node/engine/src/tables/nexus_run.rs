//! Runs of standalone Nexus operations. While a run is open, its attempts are in the record of its
//! [`NexusOperation`].

use super::key::{Key, run_family, run_writer};
use super::{EndRequest, NexusOperation};
use crate::id::RunRef;
use crate::proto::Proto;
use crate::time::Timestamp;
use prost::Message;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{Link, Payload};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::sdk::v1::UserMetadata;

/// One run of a standalone operation. Its key is that of a workflow's run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct NexusRun {
    pub run: RunRef,
    /// The run's UUID.
    pub run_id: String,
    /// `NexusOperationExecutionStatus`.
    pub status: i32,
    /// The operation as it was scheduled. After the end, as it ended.
    pub operation: NexusOperation,
    /// `None` while the operation is open.
    pub closed_at: Option<Timestamp>,
    /// `None` while the operation is open.
    pub outcome: Option<NexusOutcome>,
    /// Who started it.
    pub identity: String,
    /// Search attributes, each with its type in the payload's metadata.
    pub search_attributes: BTreeMap<String, Proto<Payload>>,
    pub user_metadata: Option<Proto<UserMetadata>>,
    /// The links of the start, then those of the handler.
    pub links: Vec<Proto<Link>>,
    /// Number of mutations that changed this run.
    pub state_transitions: i64,
    pub cancel_request: Option<EndRequest>,
    /// Empty unless a request has terminated the operation.
    pub terminate_request_id: String,
    /// Text of the panic if a mutation of this run panicked; otherwise empty.
    pub quarantined: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum NexusOutcome {
    Result(Proto<Payload>),
    Failure(Box<Proto<Failure>>),
}

impl NexusRun {
    /// Returns the bytes of the parts that can be large.
    #[must_use]
    pub fn payload_bytes(&self) -> usize {
        match &self.outcome {
            Some(NexusOutcome::Result(result)) => result.encoded_len(),
            Some(NexusOutcome::Failure(failure)) => failure.encoded_len(),
            None => 0,
        }
    }
}

/// Key of the input of a standalone operation. It is apart, because each attempt writes the run.
#[must_use]
pub fn nexus_input_key(run: &RunRef) -> Key {
    run_writer(run, 1).byte(run_family::NEXUS_INPUT).done()
}
