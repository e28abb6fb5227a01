//! The last step of giving out a task: if its answer cannot be written, the task goes back to its
//! queue.

use steadfast_engine::mutation::TaskToken;
use tonic::Response;

/// An extension of a response that holds a task. The forward layer returns the task to its queue if
/// the response is dropped before it was written.
#[derive(Debug, Clone)]
pub(crate) struct Delivered {
    pub(crate) token: TaskToken,
}

/// Builds a poll's response. If the task no longer exists, the response is that of an empty poll.
pub(crate) fn deliver<T: Default>(answer: Option<T>, delivered: Delivered) -> Response<T> {
    match answer {
        Some(answer) => {
            let mut response = Response::new(answer);
            response.extensions_mut().insert(delivered);
            response
        }
        None => Response::new(T::default()),
    }
}
