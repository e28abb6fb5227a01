//! Each row of `docs/concepts/guarantees.md` has a proof.

use crate::manual::pages;
use std::time::Duration;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_tests::Error;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::Cluster;
use tonic::{Code, Request};

#[test]
fn each_guarantee_names_a_checker_a_script_or_a_test() {
    let sources: String = pages::files("rs").iter().map(pages::read).collect();
    let checkers = pages::read("jepsen/src/checkers.rs");
    let checkers = checkers.split_once("\ncheckers! {").unwrap().1;
    let checkers = checkers.split_once('}').unwrap().0;
    let scripts = pages::files("txt");
    let exists = |name: &str| {
        let script = format!("scripts/{name}.txt");
        checkers.contains(&format!("\n    {name},\n"))
            || scripts.iter().any(|path| path.ends_with(&script))
            || sources.contains(&format!("fn {name}()"))
    };
    let page = pages::read("docs/concepts/guarantees.md");
    let rows = page.lines().filter_map(|line| line.rsplit_once(" | "));
    for (promise, proofs) in rows.filter(|(_, proofs)| *proofs != "shown by |") {
        assert!(proofs.contains('`'), "no proof: {promise}");
        assert_eq!(pages::spans(proofs).find(|name| !exists(name)), None);
    }
}

fn with_deadline<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(Duration::from_secs(4));
    request
}

#[tokio::test]
async fn a_minority_serves_nothing_and_the_cluster_goes_on_when_a_node_returns() -> Result<(), Error>
{
    let mut cluster = Cluster::start(3).await?;
    let leader = cluster.leader().await?;
    let client = Client::new(&[&cluster.addresses(leader).grpc]);
    let run_id = client.start("Order", "before", "orders", &[]).await?;
    let before = client.history("before", &run_id).await?;
    let followers = [leader % 3 + 1, (leader + 1) % 3 + 1];
    followers.iter().try_for_each(|id| cluster.kill(*id))?;

    let execution = Some(WorkflowExecution {
        workflow_id: "before".to_owned(),
        run_id: run_id.clone(),
    });
    let describe = wire::DescribeWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        execution: execution.clone(),
    };
    let signal = wire::SignalWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: execution,
        signal_name: "paid".to_owned(),
        ..Default::default()
    };
    let mut reader = cluster.service(leader).await?;
    let mut writer = reader.clone();
    let (read, written) = tokio::join!(
        reader.describe_workflow_execution(with_deadline(describe)),
        writer.signal_workflow_execution(with_deadline(signal)),
    );
    // tonic reports its own deadline as CANCELLED.
    let unserved = [Code::Unavailable, Code::DeadlineExceeded, Code::Cancelled];
    for status in [read.unwrap_err(), written.unwrap_err()] {
        assert!(unserved.contains(&status.code()), "{status}");
    }

    cluster.restart(followers[0])?;
    cluster.wait_ready(followers[0]).await?;
    client.start("Order", "after", "orders", &[]).await?;
    assert!(
        client
            .history("before", &run_id)
            .await?
            .starts_with(&before)
    );
    Ok(())
}
