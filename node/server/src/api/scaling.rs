//! Suggests in a poll's answer how many polls a worker should have, by Temporal's rules
//! (`matching.pollerScalingWaitTime`, `matching.pollerScalingBacklogAgeScaleUp`).

use super::status::convert_fault;
use std::time::Duration;
use steadfast_engine::read::queue;
use steadfast_engine::task_queue::TaskList;
use steadfast_engine::time::Span;
use steadfast_engine::{Tables, Timestamp};
use steadfast_proto::temporal::taskqueue::v1::PollerScalingDecision;
use tonic::Status;

/// A worker whose poll waited this long for its task has one poll too many.
const WAITED_LONG: Duration = Duration::from_secs(1);
/// If tasks wait this long in a queue, the worker should have one more poll.
const BACKLOG_AGE: Span = Span::millis(200);

/// Returns the suggestion for a poll whose task was queued and started at these times. The queue
/// gives out the oldest task first, so it is read only if the task itself has waited long.
pub(crate) fn decision(
    tables: &dyn Tables,
    list: TaskList<'_>,
    waited: Duration,
    (queued_at, started_at): (Timestamp, Timestamp),
) -> Result<Option<PollerScalingDecision>, Status> {
    if let Some(fewer) = waited_long(waited) {
        return Ok(Some(fewer));
    }
    if started_at.since(queued_at) < BACKLOG_AGE {
        return Ok(None);
    }
    let backlog = queue::list_backlog(tables, list, 1).map_err(|fault| convert_fault(&fault))?;
    let old = |oldest| started_at.since(oldest) >= BACKLOG_AGE;
    Ok(backlog.oldest.is_some_and(old).then(|| delta(1)))
}

/// Returns the suggestion where the queue is not read.
pub(crate) fn waited_long(waited: Duration) -> Option<PollerScalingDecision> {
    (waited >= WAITED_LONG).then(|| delta(-1))
}

pub(crate) fn delta(poll_request_delta_suggestion: i32) -> PollerScalingDecision {
    PollerScalingDecision {
        poll_request_delta_suggestion,
    }
}
