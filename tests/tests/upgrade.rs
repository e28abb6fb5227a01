//! Upgrades the program of each node in turn, then raises the cluster's engine version. Only builds
//! for tests know the newer version: it adds a cause to a cancel request without a reason.

use std::time::Duration;
use steadfast_engine::ENGINE_VERSION;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_proto::temporal::workflowservice::v1::RequestCancelWorkflowExecutionRequest;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::{steadfast, steadfast_until_done};
use steadfast_tests::{Error, wait_for};

const LIMIT: Duration = Duration::from_secs(30);

/// Returns the command that raises the engine version.
fn raise<'a>(cluster: &'a Cluster, to: &[&'a str]) -> Vec<&'a str> {
    let address = &cluster.addresses(1).grpc;
    [
        &["cluster", "raise-engine-version", "--address", address],
        to,
    ]
    .concat()
}

/// Cancels a new workflow without a reason, and returns the cause in its history.
async fn cause(cluster: &Cluster, workflow_id: &str) -> Result<String, Error> {
    let client = Client::new(&[&cluster.addresses(2).grpc]);
    let run_id = client.start("w", workflow_id, "nobody", &[]).await?;
    let request = RequestCancelWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: workflow_id.to_owned(),
            run_id: run_id.clone(),
        }),
        request_id: "once".to_owned(),
        ..Default::default()
    };
    let mut service = client.service().await?;
    service.request_cancel_workflow_execution(request).await?;
    let events = client.history(workflow_id, &run_id).await?;
    let cause = events.into_iter().find_map(|event| match event.attributes {
        Some(Attributes::WorkflowExecutionCancelRequestedEventAttributes(asked)) => {
            Some(asked.cause)
        }
        Some(_) | None => None,
    });
    cause.ok_or_else(|| Error::Program("no cancel request in the history".to_owned()))
}

/// Repeats the command until it is refused for this reason. A node's last report counts for some
/// seconds.
async fn wait_for_refusal(cluster: &Cluster, to: &[&str], why: &str) -> Result<(), Error> {
    wait_for(LIMIT, async || {
        let answer = steadfast(&raise(cluster, to)).await?;
        let refused = answer.code != Some(0) && answer.err.contains(why);
        let missing = || Error::TimedOut(format!("{answer:?}"));
        refused.then_some(()).ok_or_else(missing)
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_rules_change_for_all_at_once_when_every_node_knows_them() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let next = (ENGINE_VERSION + 1).to_string();
    let newer = ["--test-engine-version", &next];
    assert_eq!(
        steadfast_until_done(&raise(&cluster, &[]), LIMIT)
            .await?
            .out,
        format!("the engine version is {ENGINE_VERSION}\n")
    );
    assert_eq!(cause(&cluster, "old").await?, "");
    for id in [1, 2] {
        cluster.stop(id).await?;
        cluster.set_options(id, &newer);
        cluster.restart(id)?;
        cluster.wait_ready(id).await?;
    }
    wait_for_refusal(
        &cluster,
        &["--to", &next],
        &format!("node 3 knows engine versions up to {ENGINE_VERSION}"),
    )
    .await?;
    let held = steadfast_until_done(&raise(&cluster, &[]), LIMIT).await?;
    assert_eq!(
        held.out,
        format!("the engine version is {ENGINE_VERSION}\n")
    );
    assert!(held.err.contains("node 3 knows no newer"), "{}", held.err);
    assert_eq!(cause(&cluster, "mixed").await?, "");

    // A node that is down might come back with the old program.
    cluster.stop(3).await?;
    wait_for_refusal(&cluster, &[], "node 3 does not answer").await?;
    cluster.set_options(3, &newer);
    cluster.restart(3)?;
    cluster.wait_ready(3).await?;
    assert_eq!(
        steadfast_until_done(&raise(&cluster, &[]), LIMIT)
            .await?
            .out,
        format!("the engine version is {next}\n")
    );
    assert_eq!(cause(&cluster, "new").await?, "no reason was given");
    wait_for_refusal(&cluster, &["--to", "2"], "never goes down").await?;

    // The old program cannot apply the new version, and reports that.
    cluster.stop(3).await?;
    cluster.set_options(3, &[]);
    cluster.restart(3)?;
    let (code, words) = cluster.wait_for_end(3).await?;
    assert_eq!(code, Some(1), "{words}");
    assert!(words.contains("engine version"), "{words}");
    cluster.set_options(3, &newer);
    cluster.restart(3)?;
    cluster.wait_ready(3).await?;
    let address = &cluster.addresses(3).grpc;
    let status = [
        "cluster",
        "status",
        "--address",
        address,
        "--output",
        "json",
    ];
    let status = steadfast(&status).await?.succeeded()?.json()?;
    assert_eq!(status["engine_version"], ENGINE_VERSION + 1);
    Ok(())
}
