//! What the leader sends in a call, and what comes back.

use crate::id::NamespaceNumber;
use crate::proto::Proto;
use crate::schema::Schema;
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{Link, Payload};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::Request;

/// One attempt of a call.
#[derive(Debug, Clone, PartialEq)]
pub struct Call {
    /// The number of attempts that have finished. The outcome comes back with this number.
    pub attempt: i32,
    /// When the owner times out. The leader shortens the time limit of the request to it.
    pub deadline: Option<Timestamp>,
    pub target: Target,
    pub request: CallRequest,
    /// Links to the caller of a start. The leader adds them to the request as Nexus links.
    pub links: Vec<Link>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// The workers that poll a queue for Nexus tasks.
    Worker {
        namespace: NamespaceNumber,
        queue: String,
    },
    /// An external endpoint, or the URL of a callback.
    Url(String),
    /// The endpoint is gone. The leader records the handler error NOT_FOUND.
    Missing,
}

#[derive(Debug, Clone, PartialEq)]
pub enum CallRequest {
    /// Starts or cancels an operation. The owner sets the endpoint, the variant with its callback,
    /// the user's headers and `operation-timeout`. The leader adds the links, the other headers,
    /// the capabilities and the scheduled time.
    Nexus(Request),
    Completion(Completion),
    /// Only the way out of the node is shared with the other calls; see [`crate::notification`].
    Notification(SignedPost),
}

/// A request of the Standard Webhooks specification: its three headers, and its JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedPost {
    pub id: String,
    /// The time of the attempt, in seconds since 1970.
    pub timestamp: i64,
    pub signature: String,
    pub body: bytes::Bytes,
}

/// The end of an asynchronous operation, as its handler reports it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Completion {
    pub outcome: CompletionOutcome,
    /// Empty if the handler names none.
    pub operation_token: String,
    pub start_time: Option<Timestamp>,
    pub close_time: Option<Timestamp>,
    pub links: Vec<Proto<Link>>,
    /// The headers of the callback, with keys in lower case.
    pub headers: BTreeMap<String, String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum CompletionOutcome {
    Succeeded(Option<Proto<Payload>>),
    Failed(Proto<Failure>),
    Canceled(Proto<Failure>),
}

/// The result of one attempt. The owner checks the sizes of results and tokens.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum CallOutcome {
    /// The operation has ended synchronously, with a result.
    Completed {
        result: Option<Proto<Payload>>,
        links: Vec<Proto<Link>>,
    },
    /// The operation continues asynchronously.
    Started {
        token: String,
        links: Vec<Proto<Link>>,
    },
    /// The operation has ended synchronously, without a result. `failure` is the event's cause.
    Unsuccessful {
        canceled: bool,
        failure: Proto<Failure>,
    },
    /// The handler has taken the cancellation, or the receiver has taken the callback.
    Accepted,
    /// The call itself has failed.
    Error {
        failure: Proto<Failure>,
        retryable: bool,
    },
}

impl Completion {
    /// Removes the fields of Temporal's messages that an older schema lacks.
    pub(crate) fn strip(&mut self, schema: &Schema) {
        self.links.iter_mut().for_each(|link| schema.strip(link));
        match &mut self.outcome {
            CompletionOutcome::Succeeded(None) => {}
            CompletionOutcome::Succeeded(Some(result)) => schema.strip(result),
            CompletionOutcome::Failed(failure) | CompletionOutcome::Canceled(failure) => {
                schema.strip(failure);
            }
        }
    }
}

impl CallOutcome {
    /// Removes the fields of Temporal's messages that an older schema lacks.
    pub(crate) fn strip(&mut self, schema: &Schema) {
        match self {
            Self::Completed { result, links } => {
                result.iter_mut().for_each(|result| schema.strip(result));
                links.iter_mut().for_each(|link| schema.strip(link));
            }
            Self::Started { links, .. } => links.iter_mut().for_each(|link| schema.strip(link)),
            Self::Unsuccessful { failure, .. } | Self::Error { failure, .. } => {
                schema.strip(failure);
            }
            Self::Accepted => {}
        }
    }
}
