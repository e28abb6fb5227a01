//! Carries a worker's poll to the leader. The node with the worker's connection delivers the task,
//! or returns it to its queue.

use super::Answer;
use super::body::{self, Guarded, WholeAnswer, frame};
use super::forward::{
    Forwarder, Held, Leader, RETRY_PAUSE, correct_size_error, find_leader, is_not_leader,
    mark_forwarded, set_timeout,
};
use crate::api::call::{POLL_HEADER, poll_text};
use crate::api::deliver::Delivered;
use crate::shard::{ForwardedPoll, Shard};
use bytes::Bytes;
use http::{HeaderValue, Request, Response};
use std::time::Duration;
use steadfast_engine::effect::AssignedTask;
use tokio::time::{Instant, sleep_until};
use tonic::body::Body;

/// A poll's empty answer is sent this long before the caller's deadline.
const POLL_AHEAD: Duration = Duration::from_millis(500);
/// A poll with less time left is not sent again, because the leader would refuse it.
const SHORTEST_RETRIED_POLL: Duration = Duration::from_millis(2_050);

impl Forwarder {
    /// Answers a poll that a worker has sent to this node. It ends when the worker shuts down.
    pub(super) async fn poll_for_worker(&self, mut call: Held) -> Answer {
        let Some(open) = self.api.shard.open_poll(call.worker()) else {
            return Ok(frame(Bytes::new()));
        };
        if let Some(limit) = open
            .timeout_max()
            .filter(|limit| call.timeout > Some(*limit))
        {
            call.deadline = call.arrived + limit;
            set_timeout(&mut call.parts.headers, limit);
        }
        tokio::select! {
            biased;
            answer = self.poll(&call) => {
                let answer = answer?;
                if let Some(delivered) = answer.extensions().get::<Delivered>() {
                    open.given(&delivered.token);
                }
                Ok(answer)
            }
            // A task that still arrives for this poll goes back to its queue.
            () = open.worker_shut_down() => Ok(frame(Bytes::new())),
        }
    }

    /// Keeps a worker's poll registered with the current leader until its deadline. This node's own
    /// apply delivers the task reliably; the leader's answer usually arrives first.
    async fn poll(&self, call: &Held) -> Answer {
        let deadline = call.deadline;
        let give_up = deadline.checked_sub(POLL_AHEAD).unwrap_or(deadline);
        let begun = Instant::now();
        let mut first = true;
        let mut forwarded = self.api.shard.forwarded_poll();
        loop {
            let Some(leader) = find_leader(&self.api.shard, give_up).await else {
                break;
            };
            let left = deadline.saturating_duration_since(Instant::now());
            if !first && left < SHORTEST_RETRIED_POLL {
                break;
            }
            match leader {
                Leader::Here => tokio::select! {
                    biased;
                    // The leader before may have claimed a task for an earlier attempt.
                    task = forwarded.task() => return self.give(forwarded, task, begun),
                    response = self.as_leader(call) => {
                        let response = response?;
                        if !is_not_leader(&response) {
                            return Ok(response);
                        }
                    }
                },
                Leader::Other(address) => {
                    let mut request = call.request();
                    if !first {
                        set_timeout(request.headers_mut(), left);
                    }
                    mark_forwarded(&mut request);
                    set_poll(&mut request, &poll_text(forwarded.next_try()));
                    // Refuses compression, because this node must read the token in the answer.
                    request.headers_mut().remove("grpc-accept-encoding");
                    tokio::select! {
                        biased;
                        sent = self.channels.send(&address, true, request) => match sent {
                            Ok(response) if is_not_leader(&response) => {}
                            Ok(response) => {
                                // An empty answer does not prove that no task is on its way: the
                                // poll then counts as left, and such a task goes back.
                                if !response.body().is_empty() {
                                    forwarded.answered();
                                }
                                return Ok(self.convert_poll_answer(response));
                            }
                            Err(failed) if !failed.was_sent => forwarded.not_sent(),
                            Err(_) => {}
                        },
                        task = forwarded.task() => return self.give(forwarded, task, begun),
                        () = sleep_until(give_up) => break,
                    }
                }
            }
            first = false;
            sleep_until(Instant::now() + RETRY_PAUSE).await;
        }
        Ok(frame(Bytes::new()))
    }

    /// Answers a poll with a task that arrived through this node's own apply.
    fn give(&self, poll: ForwardedPoll, task: AssignedTask, begun: Instant) -> Answer {
        let (message, token) = self.api.encode_delivered_task(task, begun.elapsed())?;
        poll.answered();
        Ok(guard_task(&self.api.shard, frame(message), token))
    }

    /// Converts the leader's answer to a poll. This node must deliver the task in it.
    fn convert_poll_answer(&self, response: Response<WholeAnswer>) -> Response<Body> {
        let response = correct_size_error(response);
        let token = body::task_token(&response);
        let response = response.map(WholeAnswer::into_body);
        match token {
            Some(token) => guard_task(&self.api.shard, response, token),
            None => response,
        }
    }
}

fn set_poll(request: &mut Request<Body>, poll: &str) {
    if let Ok(value) = HeaderValue::from_str(poll) {
        request.headers_mut().insert(POLL_HEADER, value);
    }
}

/// Returns the task in an answer to its queue if the answer is dropped before it was written.
pub(super) fn guard_task(
    shard: &Shard,
    mut response: Response<Body>,
    token: steadfast_engine::mutation::TaskToken,
) -> Response<Body> {
    let delivered = Delivered {
        token: token.clone(),
    };
    response.extensions_mut().insert(delivered);
    response.map(|body| Body::new(Guarded::new(body, shard.clone(), token)))
}
