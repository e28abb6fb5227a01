//! Uses the objects after a request, because a stored value often does its harm later.

use crate::generated_requests::rpc::{Caller, PATIENCE, PAUSE, Rpc, Stop, unless_refused};
use crate::generated_requests::scene::{Completion, Scene, WorkflowTask, decode, timer};
use std::time::Instant;
use steadfast_proto::temporal::enums::v1::{PendingWorkflowTaskState, WorkflowExecutionStatus};
use steadfast_proto::temporal::history::v1::{History, HistoryEvent, history_event::Attributes};
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// This id sorts after those of the other timers.
const TIMER: &str = "~short";

/// Shows that a node serves: nothing is refused.
pub(crate) async fn run_a_workflow(caller: &Caller) -> Result<(), Stop> {
    let mut scene = Scene::new(caller, &format!("last-{}", caller.node), caller.node);
    scene.create_workflow().await?;
    sleep(&mut scene).await?;
    scene.send("ListWorkflowExecutions").await
}

pub(crate) async fn follow(scene: &mut Scene, rpc: &Rpc) -> Result<(), Stop> {
    scene.names.run_id.clear();
    if rpc.has("schedule_id") {
        // Without the deletion, a long backfill would keep the nodes busy.
        let rpcs = "DescribeSchedule ListScheduleMatchingTimes PatchSchedule DeleteSchedule";
        return send_all(scene, rpcs).await;
    }
    if scene.names.standalone {
        if rpc.is("Start") {
            scene.poll::<()>("PollActivityTaskQueue").await?;
        }
        send_all(scene, "RespondActivityTaskFailedById").await?;
        return send_all(
            scene,
            "DescribeActivityExecution TerminateActivityExecution",
        )
        .await;
    }
    if rpc.is("Namespace SearchAttributes") {
        send_all(scene, "DescribeNamespace StartWorkflowExecution").await?;
    } else if rpc.is("Batch") {
        send_all(scene, "DescribeBatchOperation ListBatchOperations").await?;
    } else if rpc.is("TaskQueue Worker") {
        send_all(scene, "DescribeTaskQueue DescribeWorker").await?;
    }
    unless_refused(follow_workflow(scene, rpc).await)?;
    if rpc.is("StartBatch") {
        // A job with many executions would keep the nodes busy.
        send_all(scene, "StopBatchOperation").await?;
    }
    Ok(())
}

async fn send_all(scene: &mut Scene, rpcs: &str) -> Result<(), Stop> {
    for name in rpcs.split(' ') {
        unless_refused(scene.send(name).await)?;
    }
    Ok(())
}

async fn follow_workflow(scene: &mut Scene, rpc: &Rpc) -> Result<(), Stop> {
    let described = describe(scene).await?;
    let run = described.workflow_execution_info.unwrap_or_default();
    scene.names.run_id = run.execution.unwrap_or_default().run_id;
    let task = described.pending_workflow_task.unwrap_or_default();
    if task.state() == PendingWorkflowTaskState::Scheduled {
        let task: WorkflowTask = scene.poll("PollWorkflowTaskQueue").await?;
        scene.workflow_task = task.task_token;
    }
    if rpc.is("Activity") {
        send_all(scene, "RespondActivityTaskFailedById").await?;
    }
    unless_refused(sleep(scene).await)?;
    unless_refused(scene.send("ResetWorkflowExecution").await)?;
    scene.names.run_id.clear();
    // Otherwise tiny time-outs and retries would keep the nodes busy.
    unless_refused(scene.send("TerminateWorkflowExecution").await)?;
    history(scene).await.map(drop)
}

/// Ends the workflow task with a short timer, which must fire.
async fn sleep(scene: &mut Scene) -> Result<(), Stop> {
    let commands = vec![timer(
        TIMER,
        prost_types::Duration {
            seconds: 0,
            nanos: 1,
        },
    )];
    let completed = scene
        .complete(Completion {
            commands,
            ..Default::default()
        })
        .await;
    let begun = Instant::now();
    // Engine version 2 loses a timer behind 500 others, and its rules cannot change.
    while is_asleep(&history(scene).await?) && !scene.caller.has_old_rules {
        let described = describe(scene).await?;
        let run = described.workflow_execution_info.unwrap_or_default();
        let task = described.pending_workflow_task.unwrap_or_default();
        // The history hides new events while a task is started.
        if run.status() != WorkflowExecutionStatus::Running
            || task.state() == PendingWorkflowTaskState::Started
        {
            break;
        }
        if begun.elapsed() > PATIENCE {
            return Err(Stop::Fault("a short timer does not fire".to_owned()));
        }
        tokio::time::sleep(PAUSE + begun.elapsed() / 2).await;
    }
    completed.map(drop)
}

fn is_asleep(events: &[HistoryEvent]) -> bool {
    let last = events
        .iter()
        .rev()
        .find_map(|event| match &event.attributes {
            Some(Attributes::TimerStartedEventAttributes(it)) if it.timer_id == TIMER => Some(true),
            Some(Attributes::TimerFiredEventAttributes(it)) if it.timer_id == TIMER => Some(false),
            _ => None,
        });
    last == Some(true)
}

pub(crate) async fn describe(
    scene: &mut Scene,
) -> Result<wire::DescribeWorkflowExecutionResponse, Stop> {
    scene.call("DescribeWorkflowExecution", ()).await
}

pub(crate) async fn history(scene: &mut Scene) -> Result<Vec<HistoryEvent>, Stop> {
    let mut request = wire::GetWorkflowExecutionHistoryRequest::default();
    let mut events = Vec::new();
    loop {
        let page: wire::GetWorkflowExecutionHistoryResponse = scene
            .call("GetWorkflowExecutionHistory", request.clone())
            .await?;
        events.extend(decode::<History>("the history", page.history)?.events);
        if page.next_page_token.is_empty() {
            return Ok(events);
        }
        request.next_page_token = page.next_page_token;
    }
}
