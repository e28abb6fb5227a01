//! Turns moving on for all namespaces, and works in a namespace with an archive and a retention of
//! seconds. Each of its runs has a secret. The client reads each run at random times after its end,
//! and deletes one in three: while it is local, after its move, or in the archive.

use super::caller::{CallFailure, Caller};
use super::limited::set;
use super::transport::Workflow;
use super::{execution, order, payload, queue, seconds};
use crate::archive::{Archive, ClosedRun, Read, secret};
use bytes::Bytes;
use futures::future::join_all;
use prost::Message;
use rand::Rng;
use serde_json::json;
use std::time::Duration;
use steadfast_proto::temporal::common::v1::Memo;
use steadfast_proto::temporal::enums::v1::ArchivalState;
use steadfast_proto::temporal::history::v1::History;
use steadfast_proto::temporal::operatorservice::v1::DeleteNamespaceRequest;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Request, Response, Status};

/// The namespace with an archive.
pub const ARCHIVE: &str = "archive";
const RETENTION_SECONDS: i64 = 3;
/// The mean pause between two starts. Most packs then have several runs.
const START_EVERY: Duration = Duration::from_millis(400);
/// The mean pause before each read and before the deletion.
const STEP_EVERY: Duration = Duration::from_millis(1_500);
/// Even the shortest run has this many workflows.
const RUNS_MIN: u64 = 6;
/// With a healthy store, all retentions must end within this time.
const EXPIRED: Duration = Duration::from_secs(120);
const ANSWER: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(300);

/// Starts workflows until `end` is cancelled. Returns them when all their calls have answers.
pub async fn run(caller: Caller, end: CancellationToken) -> Vec<ClosedRun> {
    let local = format!("{}s", caller.chance().random_range(0..=1));
    for (key, value) in [
        ("system.namespaceMinRetentionLocal", "1s"),
        ("steadfast.packInterval", "1s"),
        ("steadfast.historyLocalRetention", &local),
    ] {
        set(&caller, key, &json!(value)).await;
    }
    register(&caller, ARCHIVE, ArchivalState::Enabled).await;
    let mut lives = Vec::new();
    for number in (0..).take_while(|number| *number < RUNS_MIN || !end.is_cancelled()) {
        lives.push(tokio::spawn(live(caller.fork(number), number)));
        sleep(caller.random_duration(START_EVERY)).await;
    }
    let lives = join_all(lives).await.into_iter();
    lives.map(|run| run.expect("no client panics")).collect()
}

async fn live(caller: Caller, number: u64) -> ClosedRun {
    let (workflow_id, secret) = (format!("kept-{number}"), secret(caller.chance().random()));
    let run_id = start(&caller, ARCHIVE, &workflow_id, &secret).await;
    let target = execution(&workflow_id, &run_id);
    signal(&caller, ARCHIVE, &workflow_id, "signal", &secret).await;
    let open = history(&caller, ARCHIVE, &workflow_id, &run_id).await;
    let request = wire::TerminateWorkflowExecutionRequest {
        namespace: ARCHIVE.into(),
        workflow_execution: target.clone(),
        ..Default::default()
    };
    // A repeat is refused. The history shows whether the run has ended.
    drop(answered(&caller, &request, Workflow::terminate_workflow_execution).await);
    let (count, mut reads) = (caller.chance().random_range(0..4), Vec::new());
    for _ in 0..count {
        sleep(caller.random_duration(STEP_EVERY)).await;
        reads.push(history(&caller, ARCHIVE, &workflow_id, &run_id).await);
    }
    let is_deleted = number % 3 == 1;
    if is_deleted {
        sleep(caller.random_duration(STEP_EVERY)).await;
        let request = wire::DeleteWorkflowExecutionRequest {
            namespace: ARCHIVE.into(),
            workflow_execution: target,
        };
        match answered(&caller, &request, Workflow::delete_workflow_execution).await {
            // The answer to an earlier try can be lost.
            Ok(_) | Err((Code::NotFound, _)) => {}
            Err(refusal) => reads.push(Err(refusal)),
        }
    }
    ClosedRun {
        workflow_id,
        run_id,
        secret,
        open,
        reads,
        is_deleted,
    }
}

/// Repeats a request until the cluster carries it out, or refuses it for good.
async fn answered<R: Clone, T, A>(
    caller: &Caller,
    request: &R,
    send: impl Fn(Workflow, Request<R>) -> A,
) -> Result<T, (Code, String)>
where
    A: Future<Output = Result<Response<T>, Status>>,
{
    loop {
        match caller.call(ANSWER, request.clone(), &send).await {
            Ok(answer) => return Ok(answer),
            Err(CallFailure::Unknown(_) | CallFailure::Refused(Code::ResourceExhausted, _)) => {
                sleep(PAUSE).await;
            }
            Err(CallFailure::Refused(code, message)) => return Err((code, message)),
        }
    }
}

/// Registers a namespace with a short retention.
pub async fn register(caller: &Caller, namespace: &str, archival: ArchivalState) {
    let request = wire::RegisterNamespaceRequest {
        namespace: namespace.into(),
        workflow_execution_retention_period: seconds(RETENTION_SECONDS),
        history_archival_state: archival.into(),
        visibility_archival_state: archival.into(),
        ..Default::default()
    };
    let answer = answered(caller, &request, Workflow::register_namespace).await;
    let exists = matches!(answer, Ok(_) | Err((Code::AlreadyExists, _)));
    assert!(exists, "{answer:?}");
}

/// Starts a workflow that no worker runs, and returns its run id.
pub async fn start(caller: &Caller, namespace: &str, workflow_id: &str, text: &str) -> String {
    let memo = payload(text).into_iter().flat_map(|it| it.payloads);
    let request = wire::StartWorkflowExecutionRequest {
        namespace: namespace.into(),
        workflow_id: workflow_id.into(),
        workflow_type: order(),
        task_queue: queue(),
        input: payload(text),
        memo: Some(Memo {
            fields: memo.map(|value| ("note".to_owned(), value)).collect(),
        }),
        request_id: workflow_id.into(),
        ..Default::default()
    };
    let answer = answered(caller, &request, Workflow::start_workflow_execution).await;
    answer.expect("a new workflow starts").run_id
}

/// Signals an open workflow. The name is also the request id.
pub async fn signal(caller: &Caller, namespace: &str, workflow_id: &str, name: &str, text: &str) {
    let request = wire::SignalWorkflowExecutionRequest {
        namespace: namespace.into(),
        workflow_execution: execution(workflow_id, ""),
        signal_name: name.into(),
        input: payload(text),
        request_id: name.into(),
        ..Default::default()
    };
    let answer = answered(caller, &request, Workflow::signal_workflow_execution).await;
    answer.expect("an open workflow takes a signal");
}

/// Reads a whole history. Its pages are small, so that a run can move between two of them.
pub async fn history(caller: &Caller, namespace: &str, workflow_id: &str, run_id: &str) -> Read {
    let mut request = wire::GetWorkflowExecutionHistoryRequest {
        namespace: namespace.into(),
        execution: execution(workflow_id, run_id),
        maximum_page_size: if namespace == ARCHIVE { 2 } else { 0 },
        ..Default::default()
    };
    let mut events = Vec::new();
    loop {
        let page = answered(caller, &request, Workflow::get_workflow_execution_history).await?;
        let history = History::decode(page.history);
        let history = history.map_err(|error| (Code::DataLoss, error.to_string()))?;
        events.extend(history.events);
        if page.next_page_token.is_empty() {
            return Ok(events);
        }
        request.next_page_token = page.next_page_token;
    }
}

/// Waits until the ordinary list is empty. Returns the run ids that stay in it.
pub async fn wait_for_retention(caller: &Caller) -> Vec<String> {
    let request = wire::ListWorkflowExecutionsRequest {
        namespace: ARCHIVE.into(),
        ..Default::default()
    };
    let until = Instant::now() + EXPIRED;
    loop {
        let page = answered(caller, &request, Workflow::list_workflow_executions).await;
        let rows = page.expect("a namespace has a list").executions.into_iter();
        let left: Vec<_> = rows.filter_map(|it| Some(it.execution?.run_id)).collect();
        if left.is_empty() || Instant::now() > until {
            return left;
        }
        sleep(PAUSE).await;
    }
}

/// Lists the archive, and reads each run once more.
pub async fn read_back(caller: &Caller, archive: &mut Archive) {
    archive.listed = Some(list(caller).await);
    for run in &archive.runs {
        let read = history(caller, ARCHIVE, &run.workflow_id, &run.run_id).await;
        archive.last_reads.insert(run.run_id.clone(), read);
    }
}

async fn list(caller: &Caller) -> Result<Vec<String>, (Code, String)> {
    let mut request = wire::ListArchivedWorkflowExecutionsRequest {
        namespace: ARCHIVE.into(),
        page_size: 7,
        next_page_token: Bytes::new(),
        query: String::new(),
    };
    let mut run_ids = Vec::new();
    loop {
        let page = answered(
            caller,
            &request,
            Workflow::list_archived_workflow_executions,
        )
        .await?;
        let rows = page.executions.into_iter();
        run_ids.extend(rows.filter_map(|it| Some(it.execution?.run_id)));
        if page.next_page_token.is_empty() {
            return Ok(run_ids);
        }
        request.next_page_token = page.next_page_token;
    }
}

/// Deletes the namespace with its archive.
pub async fn delete_namespace(caller: &Caller) {
    let request = DeleteNamespaceRequest {
        namespace: ARCHIVE.into(),
        ..Default::default()
    };
    let answer = answered(caller, &request, Workflow::delete_namespace).await;
    let is_gone = matches!(answer, Ok(_) | Err((Code::NotFound, _)));
    assert!(is_gone, "{answer:?}");
}

/// Ends the archive's retention for all runs.
pub async fn expire(caller: &Caller) {
    set(caller, "steadfast.archiveRetention", &json!("1s")).await;
}
