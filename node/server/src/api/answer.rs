//! Builds the answers of polls from the state and an assigned task.

use super::status::convert_fault;
use super::token::{self, ClusterDigest, DirectToken, HistoryToken};
use crate::shard::Shard;
use bytes::Bytes;
use std::collections::BTreeMap;
use steadfast_engine::Tables;
use steadfast_engine::effect::{AssignedActivityTask, AssignedWorkflowTask};
use steadfast_engine::id::{ExecutionKind, QueueKey, RunRef, TaskKind};
use steadfast_engine::read::history::{self, PAGE_BATCHES_MAX};
use steadfast_engine::read::{StoredRun, namespace, queue, run, target};
use steadfast_engine::tables::large_part::{HEADER, HEARTBEAT_DETAILS, INPUT};
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::enums::v1::TaskQueueKind;
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Status;

/// A poll's answer counts the backlog only up to this number, because it is only a hint.
const BACKLOG_HINT_MAX: usize = 20;

/// An encoded `History` without events that is still present on the wire, because it holds a field
/// with an unknown number. Go's SDK crashes on a task without a `history` field, and the Rust core
/// takes every answer with that field for a task. An optional field would work too, but programs use
/// its type as it is.
const EMPTY_HISTORY: Bytes = Bytes::from_static(&[0xf8, 0x7f, 0x00]);

/// The events that a workflow task contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Events {
    /// All events, because the worker may know none.
    All,
    /// The events after the previous started event. The worker has the others in its cache.
    New,
}

/// Returns a `History` field that is present even without events.
fn present(history: Bytes) -> Bytes {
    if history.is_empty() {
        EMPTY_HISTORY
    } else {
        history::for_clients(history)
    }
}

/// Returns the answer that carries a workflow task, or `None` if its run no longer exists.
pub(crate) fn workflow_task(
    tables: &dyn Tables,
    task: &AssignedWorkflowTask,
    events: Events,
    queries: BTreeMap<String, WorkflowQuery>,
    shard: &Shard,
) -> Result<Option<wire::PollWorkflowTaskQueueResponse>, Status> {
    let found = run(tables, &task.token.run).map_err(|fault| convert_fault(&fault))?;
    // A moved run has closed since the task was claimed.
    let Some(run) = found.filter(|run| !run.is_moved()) else {
        return Ok(None);
    };
    let from = match events {
        Events::All => 1,
        Events::New => task.previous_started_event_id + 1,
    };
    let page = history::forward(tables, &run, from, task.stored_until, PAGE_BATCHES_MAX)
        .map_err(|fault| convert_fault(&fault))?;
    let (history, next_page_token) = match page.next {
        Some(next) => (
            page.events,
            token::history(&HistoryToken {
                run_id: run.run_id.clone(),
                next,
                until: task.stored_until,
                backward: false,
            }),
        ),
        None => (history::joined(page.events, &task.tail), Bytes::new()),
    };
    let backlog_count_hint = backlog_hint(tables, &run, shard)?;
    let cluster = ClusterDigest::of(tables).map_err(|fault| convert_fault(&fault))?;
    Ok(Some(wire::PollWorkflowTaskQueueResponse {
        task_token: token::task(&task.token, cluster),
        workflow_execution: Some(execution(&run)),
        workflow_type: Some(common::WorkflowType {
            name: task.workflow_type.clone(),
        }),
        previous_started_event_id: task.previous_started_event_id,
        started_event_id: task.token.started_event_id,
        attempt: task.token.attempt,
        backlog_count_hint,
        history: present(history),
        next_page_token,
        workflow_execution_task_queue: Some(normal_queue(&task.normal_queue)),
        scheduled_time: Some(task.scheduled_at.to_proto()),
        started_time: Some(task.started_at.to_proto()),
        queries,
        messages: task.messages.clone(),
        ..Default::default()
    }))
}

/// Counts the tasks in the queue that the run's task came from, without those that are claimed for
/// other polls. Go's SDK stops polling its normal queue while the answer to a sticky poll says more
/// than zero. So a count of another queue, or of tasks that are gone when the answer arrives, would
/// starve the normal queue. Only the leader knows the count; zero is always harmless.
fn backlog_hint(tables: &dyn Tables, run: &StoredRun, shard: &Shard) -> Result<i64, Status> {
    let Some(task) = &run.workflow_task else {
        return Ok(0);
    };
    let key = QueueKey {
        namespace: run.run.namespace,
        kind: TaskKind::Workflow,
        name: task.queue.clone(),
    };
    let list = key.list(run.added.queued_for.as_ref());
    let Some(claims) = shard.as_leader(|leader| leader.matching.claims(list)) else {
        return Ok(0);
    };
    let backlog = queue::list_backlog(tables, list, BACKLOG_HINT_MAX)
        .map_err(|fault| convert_fault(&fault))?;
    let unclaimed = backlog.count.saturating_sub(claims);
    Ok(i64::try_from(unclaimed).unwrap_or(i64::MAX))
}

/// Returns the answer that carries a query without a workflow task, or `None` if its run no longer
/// exists.
pub(crate) fn query_task(
    tables: &dyn Tables,
    reference: &RunRef,
    events: Events,
    query_token: &DirectToken,
    query: WorkflowQuery,
) -> Result<Option<wire::PollWorkflowTaskQueueResponse>, Status> {
    let Some(run) = run(tables, reference).map_err(|fault| convert_fault(&fault))? else {
        return Ok(None);
    };
    let from = match events {
        Events::All => 1,
        Events::New => run.last_completed_started_event_id + 1,
    };
    let until = run.next_event_id - 1;
    // A worker with a cache already has all events, except those of a close.
    let from = if events == Events::New && run.close.is_none() {
        until + 1
    } else {
        from
    };
    let page = history::forward(tables, &run, from, until, PAGE_BATCHES_MAX)
        .map_err(|fault| convert_fault(&fault))?;
    let next_page_token = page.next.map(|next| {
        let run_id = run.run_id.clone();
        token::history(&HistoryToken {
            run_id,
            next,
            until,
            backward: false,
        })
    });
    Ok(Some(wire::PollWorkflowTaskQueueResponse {
        task_token: token::direct(query_token),
        workflow_execution: Some(execution(&run)),
        workflow_type: Some(common::WorkflowType {
            name: run.workflow_type.clone(),
        }),
        previous_started_event_id: run.last_completed_started_event_id,
        attempt: 1,
        history: present(page.events),
        next_page_token: next_page_token.unwrap_or_default(),
        query: Some(query),
        workflow_execution_task_queue: Some(normal_queue(&run.task_queue)),
        ..Default::default()
    }))
}

/// Returns the answer that carries an activity task, or `None` if the activity no longer exists.
pub(crate) fn activity_task(
    tables: &dyn Tables,
    task: &AssignedActivityTask,
    merge_priority: bool,
) -> Result<Option<wire::PollActivityTaskQueueResponse>, Status> {
    let reference = &task.token.run;
    let to_status = |fault| convert_fault(&fault);
    let run = run(tables, reference).map_err(to_status)?;
    // SDKs know a standalone activity by its empty workflow id.
    let is_standalone = reference.kind == ExecutionKind::Activity;
    if run.is_none() && !is_standalone {
        return Ok(None);
    }
    let found =
        target::activity(tables, reference, task.token.scheduled_event_id).map_err(to_status)?;
    let Some(activity) = found else {
        return Ok(None);
    };
    let Some(namespace) = namespace::by_number(tables, reference.namespace).map_err(to_status)?
    else {
        return Ok(None);
    };
    let cluster = ClusterDigest::of(tables).map_err(to_status)?;
    let scheduled = &activity.scheduled;
    let details = HEARTBEAT_DETAILS.read(tables, reference, &activity);
    let workflow_priority = run
        .as_ref()
        .and_then(|run| run.priority.as_ref())
        .map(|priority| &priority.0)
        .filter(|_| merge_priority);
    Ok(Some(wire::PollActivityTaskQueueResponse {
        task_token: token::task(&task.token, cluster),
        workflow_namespace: namespace.name.clone(),
        workflow_type: run.as_ref().map(|run| common::WorkflowType {
            name: run.workflow_type.clone(),
        }),
        workflow_execution: Some(run.as_ref().map(execution).unwrap_or_default()),
        activity_type: scheduled.activity_type.clone(),
        activity_id: scheduled.activity_id.clone(),
        activity_run_id: if is_standalone {
            task.token.run_id.clone()
        } else {
            String::new()
        },
        header: HEADER
            .read(tables, reference, &activity)
            .map_err(to_status)?,
        input: INPUT
            .read(tables, reference, &activity)
            .map_err(to_status)?,
        heartbeat_details: details.map_err(to_status)?,
        scheduled_time: Some(task.scheduled_at.to_proto()),
        current_attempt_scheduled_time: Some(task.attempt_scheduled_at.to_proto()),
        started_time: Some(task.started_at.to_proto()),
        attempt: task.token.attempt,
        schedule_to_close_timeout: Some(activity.schedule_to_close.to_proto()),
        start_to_close_timeout: Some(activity.start_to_close.to_proto()),
        heartbeat_timeout: Some(task.heartbeat_timeout.to_proto()),
        retry_policy: scheduled.retry_policy.clone(),
        priority: merged(scheduled.priority.as_ref(), workflow_priority),
        propagated_nexus_serialization_context: activity.added.nexus_context.as_deref().cloned(),
        ..Default::default()
    }))
}

fn execution(run: &StoredRun) -> common::WorkflowExecution {
    common::WorkflowExecution {
        workflow_id: run.run.id.clone(),
        run_id: run.run_id.clone(),
    }
}

fn normal_queue(name: &str) -> TaskQueue {
    TaskQueue {
        name: name.to_owned(),
        kind: TaskQueueKind::Normal.into(),
        normal_name: String::new(),
    }
}

/// Returns the activity's priority, with unset fields taken from the workflow's.
fn merged(
    own: Option<&common::Priority>,
    workflow: Option<&common::Priority>,
) -> Option<common::Priority> {
    let (Some(own), Some(workflow)) = (own, workflow) else {
        return own.or(workflow).cloned();
    };
    let mut merged = own.clone();
    if merged.priority_key == 0 {
        merged.priority_key = workflow.priority_key;
    }
    if merged.fairness_key.is_empty() {
        merged.fairness_key.clone_from(&workflow.fairness_key);
    }
    if merged.fairness_weight == 0.0 {
        merged.fairness_weight = workflow.fairness_weight;
    }
    Some(merged)
}

#[cfg(test)]
mod tests {
    use super::*;
    use prost::Message;
    use steadfast_proto::temporal::history::v1::History;

    #[test]
    fn an_empty_history_is_there_and_empty() {
        let response = wire::PollWorkflowTaskQueueResponse {
            history: present(Bytes::new()),
            ..Default::default()
        };
        assert!(response.encoded_len() > 0);
        assert_eq!(
            History::decode(response.history).unwrap(),
            History::default()
        );
    }

    #[test]
    fn priorities_merge_field_by_field() {
        let own = common::Priority {
            fairness_key: "k".to_owned(),
            ..Default::default()
        };
        let workflow = common::Priority {
            priority_key: 3,
            fairness_key: "w".to_owned(),
            fairness_weight: 2.0,
        };
        let expected = common::Priority {
            priority_key: 3,
            fairness_key: "k".to_owned(),
            fairness_weight: 2.0,
        };
        assert_eq!(merged(Some(&own), Some(&workflow)), Some(expected));
        assert_eq!(merged(None, None), None);
    }
}
