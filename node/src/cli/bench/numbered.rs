//! `steadfast bench --numbered`: starts or terminates workflows with known ids, without a worker. Under
//! a limit of one for each fairness key, the first run of each key holds a place and the others wait.
//! So to terminate the runs in their order admits one run for each.

use super::terminated::retry;
use super::{BenchArgs, MoreArgs, driver};
use crate::cli::{Failure, say};
use futures::{StreamExt, TryStreamExt, stream};
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::RawClient;
use steadfast_sdk::client::execution;
use tonic::Status;

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(super) enum Action {
    Start,
    Terminate,
}

/// Acts on --workflows runs, from the number --first on.
pub(super) async fn run(
    client: &RawClient,
    action: Action,
    args: &BenchArgs,
    more: &MoreArgs,
) -> Result<(), Failure> {
    let act = async |number| match action {
        Action::Start => start(client, number, more.fairness_keys).await,
        Action::Terminate => terminate(client, number).await,
    };
    // `buffered` keeps the order of the runs of a key, if there are more keys than calls in flight.
    stream::iter(more.first..more.first.saturating_add(args.workflows))
        .map(act)
        .buffered(args.in_flight as usize)
        .try_collect::<()>()
        .await
        .map_err(Failure::failed)?;
    say(&serde_json::json!({ "completed": args.workflows }).to_string());
    Ok(())
}

fn workflow_id(number: u64) -> String {
    format!("numbered-{number}")
}

async fn start(client: &RawClient, number: u64, fairness_keys: u64) -> Result<(), Status> {
    let request = wire::StartWorkflowExecutionRequest {
        namespace: client.namespace().to_owned(),
        workflow_id: workflow_id(number),
        request_id: workflow_id(number),
        workflow_type: Some(WorkflowType {
            name: "bench".into(),
        }),
        task_queue: Some(TaskQueue {
            name: "bench-numbered".into(),
            ..Default::default()
        }),
        priority: driver::priority(number, fairness_keys),
        ..Default::default()
    };
    let service = || client.service(number as usize);
    retry(async || service().start_workflow_execution(request.clone()).await).await
}

async fn terminate(client: &RawClient, number: u64) -> Result<(), Status> {
    let request = wire::TerminateWorkflowExecutionRequest {
        namespace: client.namespace().to_owned(),
        workflow_execution: Some(execution(&workflow_id(number), "")),
        ..Default::default()
    };
    let service = || client.service(number as usize);
    retry(async || {
        service()
            .terminate_workflow_execution(request.clone())
            .await
    })
    .await
}
