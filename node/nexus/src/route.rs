//! The paths of the HTTP port, and the calls that they become.
//!
//! A request travels through the node's layers to the leader with its headers and its body unread.
//! So nothing is parsed for a caller without the right, and no list in it can grow when it is decoded.

use crate::answer::Answer;
use crate::message::Message;
use crate::segments;
use bytes::Bytes;

/// The gRPC service of these calls.
pub const SERVICE: &str = "steadfast.nexus.v1.NexusService";
/// The method that starts or cancels an operation.
pub const DISPATCH: &str = "DispatchNexusTask";
/// The method that completes an operation.
pub const COMPLETE: &str = "CompleteNexusOperation";

/// The request of both methods. Nodes send it to each other, so its tags never change.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Call {
    /// Empty if the path names none.
    #[prost(string, tag = "1")]
    pub namespace: String,
    #[prost(string, tag = "2")]
    pub task_queue: String,
    #[prost(string, tag = "3")]
    pub endpoint_id: String,
    /// A completion has none.
    #[prost(message, optional, tag = "4")]
    pub operation: Option<Operation>,
    #[prost(bytes = "bytes", tag = "5")]
    pub(crate) head: Bytes,
    #[prost(bytes = "bytes", tag = "6")]
    pub(crate) body: Bytes,
}

/// What the URL says about an operation.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Operation {
    #[prost(string, tag = "1")]
    pub service: String,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(bool, tag = "3")]
    pub is_cancel: bool,
    #[prost(string, tag = "4")]
    pub query: String,
}

/// The response of both methods.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Reply {
    #[prost(uint32, tag = "1")]
    status: u32,
    #[prost(bytes = "bytes", tag = "2")]
    head: Bytes,
    #[prost(bytes = "bytes", tag = "3")]
    body: Bytes,
}

impl Call {
    /// Reads a path and a query. Returns `None` if no route has the path.
    #[must_use]
    pub fn of(path: &str, query: &str) -> Option<Self> {
        let segments = segments(path)?;
        let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
        if segments.contains(&"") {
            return None;
        }
        let (namespace, task_queue, endpoint_id, rest) = match &segments[..] {
            ["nexus", "callback"] => ("", "", "", None),
            ["namespaces", namespace, "nexus", "callback"] => (*namespace, "", "", None),
            ["nexus", "endpoints", id, "services", rest @ ..] => ("", "", *id, Some(rest)),
            [
                "namespaces",
                namespace,
                "task-queues",
                queue,
                "nexus-services",
                rest @ ..,
            ] => (*namespace, *queue, "", Some(rest)),
            _ => return None,
        };
        let operation = match rest {
            None => None,
            Some([service, name, more @ ..]) if matches!(more, [] | ["cancel"]) => {
                Some(Operation {
                    service: (*service).to_owned(),
                    name: (*name).to_owned(),
                    is_cancel: !more.is_empty(),
                    query: query.to_owned(),
                })
            }
            Some(_) => return None,
        };
        Some(Self {
            namespace: namespace.to_owned(),
            task_queue: task_queue.to_owned(),
            endpoint_id: endpoint_id.to_owned(),
            operation,
            ..Self::default()
        })
    }

    /// Returns the headers and the body; `None` if no node has written this call.
    #[must_use]
    pub fn message(&self) -> Option<Message> {
        Message::from_head(&self.head, self.body.clone())
    }
}

impl From<Answer> for Reply {
    fn from(answer: Answer) -> Self {
        Self {
            status: answer.status.into(),
            head: answer.message.head(),
            body: answer.message.body,
        }
    }
}

impl Reply {
    pub(crate) fn into_answer(self) -> Option<Answer> {
        Some(Answer {
            status: self.status.try_into().ok()?,
            message: Message::from_head(&self.head, self.body)?,
        })
    }
}
