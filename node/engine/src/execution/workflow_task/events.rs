//! The scheduled and started events of a workflow task, for the history and for replies.

use crate::event::{Attributes, NewEvent};
use crate::execution::update::has_many_updates;
use crate::id::{PollId, uuid_text};
use crate::tables::{Limits, Run, WorkflowTask, WorkflowTaskPhase};
use bytes::Bytes;
use prost::Message;
use steadfast_proto::temporal::enums::v1::{SuggestContinueAsNewReason, TaskQueueKind};
use steadfast_proto::temporal::history::v1::{
    History, HistoryEvent, WorkflowTaskScheduledEventAttributes, WorkflowTaskStartedEventAttributes,
};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

/// Request id in the started event of a task that no poll took.
pub(crate) const INLINE_REQUEST_ID: &str = "request-from-RespondWorkflowTaskCompleted";

pub(super) fn scheduled(run: &Run, task: &WorkflowTask) -> Attributes {
    let (kind, normal_name) = if task.sticky {
        (TaskQueueKind::Sticky, run.task_queue.clone())
    } else {
        (TaskQueueKind::Normal, String::new())
    };
    Attributes::WorkflowTaskScheduledEventAttributes(WorkflowTaskScheduledEventAttributes {
        task_queue: Some(TaskQueue {
            name: task.queue.clone(),
            kind: kind.into(),
            normal_name,
        }),
        start_to_close_timeout: Some(task.timeout.to_proto()),
        attempt: task.attempt,
    })
}

#[expect(deprecated, reason = "Temporal still writes the worker's version")]
pub(super) fn started(limits: &Limits, run: &Run, task: &WorkflowTask) -> Attributes {
    let reasons = if !task.suggest_continue_as_new {
        Vec::new()
    } else if run.added.started_reasons.is_empty() {
        continue_as_new_reasons(limits, run, task.history_bytes)
    } else {
        run.added.started_reasons.clone()
    };
    Attributes::WorkflowTaskStartedEventAttributes(WorkflowTaskStartedEventAttributes {
        scheduled_event_id: task.scheduled_event_id,
        identity: task.identity.clone(),
        request_id: task
            .poll
            .map_or_else(|| INLINE_REQUEST_ID.to_owned(), poll_request_id),
        suggest_continue_as_new: task.suggest_continue_as_new,
        suggest_continue_as_new_reasons: reasons,
        target_worker_deployment_version_changed: run.added.versioning_override.is_none()
            && (run.added.versioning.as_ref()).is_some_and(|it| it.notified.is_some()),
        history_size_bytes: task.history_bytes,
        worker_version: run.added.started_by.clone(),
        ..WorkflowTaskStartedEventAttributes::default()
    })
}

/// Returns the events of a task that are not in the history: Started only if the task has started.
pub(crate) fn unwritten(limits: &Limits, run: &Run, task: &WorkflowTask) -> Vec<HistoryEvent> {
    let event = |attributes: Attributes, id, at| NewEvent::from(attributes).into_event(id, at);
    let first = scheduled(run, task);
    let mut events = vec![event(first, task.scheduled_event_id, task.scheduled_at)];
    if let WorkflowTaskPhase::Started { at, .. } = task.phase {
        let second = started(limits, run, task);
        events.push(event(second, task.started_event_id, at));
    }
    events
}

/// Encodes unwritten events as a `History` for a reply. Only written events have a task id.
pub(crate) fn encoded_tail(mut events: Vec<HistoryEvent>) -> Bytes {
    for event in &mut events {
        event.task_id = 0;
    }
    History { events }.encode_to_vec().into()
}

/// Returns the reasons why a workflow should continue as new.
pub(super) fn continue_as_new_reasons(limits: &Limits, run: &Run, bytes: i64) -> Vec<i32> {
    let by_size = bytes >= limits.history_bytes_suggest;
    let by_count = run.next_event_id > limits.history_count_suggest;
    [
        (by_size, SuggestContinueAsNewReason::HistorySizeTooLarge),
        (by_count, SuggestContinueAsNewReason::TooManyHistoryEvents),
        (
            has_many_updates(limits, run),
            SuggestContinueAsNewReason::TooManyUpdates,
        ),
    ]
    .into_iter()
    .filter_map(|(holds, reason)| holds.then_some(reason.into()))
    .collect()
}

/// A poll's id as the request id of started events.
#[must_use]
pub(crate) fn poll_request_id(poll: PollId) -> String {
    let mut bytes = [0_u8; 16];
    bytes[..8].copy_from_slice(&poll.boot.to_be_bytes());
    bytes[8..].copy_from_slice(&poll.sequence.to_be_bytes());
    uuid_text(&bytes)
}
