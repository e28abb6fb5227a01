//! `steadfast bench --terminated`: fills a cluster with closed workflows, without a worker.

use super::{BenchArgs, random_bytes};
use crate::cli::{Failure, Output, say};
use futures::{StreamExt, TryStreamExt, stream};
use std::time::Duration;
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::RawClient;
use steadfast_sdk::client::{execution, may_retry, payloads};
use tokio::time::{Instant, sleep, timeout};
use tonic::{Code, Status};
use uuid::Uuid;

/// Limits a call with its retries. A cluster that restarts slowly is measured, too.
const CALL_LIMIT: Duration = Duration::from_secs(600);
/// The pause does not grow, so that the first answer shows when a cluster serves again.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// Starts and terminates the workflows, and prints their rate.
#[expect(clippy::cast_precision_loss, reason = "figures for people")]
pub(super) async fn run(client: RawClient, args: &BenchArgs, count: u64) -> Result<(), Failure> {
    let begun = Instant::now();
    stream::iter(0..count)
        .map(|number| add(&client, number as usize, args.payload_bytes as usize))
        .buffer_unordered(args.in_flight as usize)
        .try_collect::<()>()
        .await
        .map_err(Failure::failed)?;
    let per_second = count as f64 / begun.elapsed().as_secs_f64();
    say(&match args.output {
        Output::Text => format!("{count} workflows terminated, {per_second:.1} a second"),
        Output::Json => {
            serde_json::json!({ "terminated": count, "per_second": per_second }).to_string()
        }
    });
    Ok(())
}

async fn add(client: &RawClient, number: usize, input_bytes: usize) -> Result<(), Status> {
    let id = Uuid::new_v4().simple().to_string();
    // Sixteen random letters compress to half.
    let mut input = random_bytes(input_bytes);
    input.iter_mut().for_each(|byte| *byte = b'a' + *byte % 16);
    let service = client.service(number);
    let start = wire::StartWorkflowExecutionRequest {
        namespace: client.namespace().to_owned(),
        workflow_id: id.clone(),
        request_id: id.clone(),
        workflow_type: Some(WorkflowType {
            name: "bench".into(),
        }),
        task_queue: Some(TaskQueue {
            name: "bench-terminated".into(),
            ..Default::default()
        }),
        input: Some(payloads(&input)),
        ..Default::default()
    };
    retry(async || {
        service
            .clone()
            .start_workflow_execution(start.clone())
            .await
    })
    .await?;
    let end = wire::TerminateWorkflowExecutionRequest {
        namespace: client.namespace().to_owned(),
        workflow_execution: Some(execution(&id, "")),
        ..Default::default()
    };
    match retry(async || {
        service
            .clone()
            .terminate_workflow_execution(end.clone())
            .await
    })
    .await
    {
        // An earlier try has terminated the workflow.
        Err(status) if status.code() == Code::NotFound => Ok(()),
        ended => ended,
    }
}

pub(super) async fn retry<T>(call: impl AsyncFn() -> Result<T, Status>) -> Result<(), Status> {
    let is_overload = |status: &Status| {
        matches!(
            status.code(),
            Code::ResourceExhausted | Code::DeadlineExceeded
        )
    };
    let tries = async {
        loop {
            match call().await {
                Err(status) if may_retry(&status) || is_overload(&status) => {
                    sleep(RETRY_PAUSE).await
                }
                answer => return answer.map(drop),
            }
        }
    };
    let late = || Status::deadline_exceeded(format!("no call succeeded within {CALL_LIMIT:?}"));
    timeout(CALL_LIMIT, tries).await.map_err(|_| late())?
}
