//! The round of Temporal's command line. It uses the workers of the Go SDK. The command has no flag
//! for a queue's limit or for an eager start.

use super::LIMIT;
use crate::temporal_command::{Temporal, kill_leader};
use serde_json::Value;
use std::time::Duration;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::{Error, wait_for};

pub(super) const ROUND: &str = "command";
/// After each kill, the SDKs get this time to have work in progress at the next.
const BETWEEN_KILLS: Duration = Duration::from_secs(1);
const WAITING: &str =
    "SteadfastWaitsFor = 'sync' AND WorkflowId LIKE 'command/%' ORDER BY WorkflowId";

pub(super) async fn play(cluster: &mut Cluster, temporal: &Temporal) {
    let mut kill = async || {
        tokio::time::sleep(BETWEEN_KILLS).await;
        kill_leader(cluster).await;
    };
    let on = |verb: &str, suffix: &str| format!("workflow {verb} --workflow-id {ROUND}{suffix}");
    let signal = |suffix: &str| temporal.run(&on("signal --name end", suffix));
    let comes_to = |suffix: &str, texts: &[&str]| {
        temporal.comes_to_print(&on("describe", suffix), texts);
    };

    for suffix in ["/first", "/second", "/cancelled", "/signalled"] {
        start(temporal, "Sync", suffix, "");
    }
    for suffix in ["-order/1", "-order/2", "-order/3"] {
        start(temporal, "Step", suffix, "");
    }
    start(temporal, "Report", "-report/failed", "failed");
    kill().await;

    assert_eq!(listed(temporal, WAITING), ["cancelled", "signalled"]);
    signal("/signalled");
    temporal.fails(&on("update execute --name change", "/signalled"), "sync");
    temporal.run(&on("cancel", "/cancelled"));
    start(temporal, "Parent", "/parent", &format!("{ROUND}/child"));
    comes_to("-report/failed", &["FAILED"]);
    start(temporal, "Report", "-report/completed", "completed");
    start(temporal, "Fan", "-fan/key", "go");
    start(temporal, "Fan", "-fan/call", "go-call");
    kill().await;

    comes_to("/cancelled", &["CANCELED"]);
    comes_to("/parent", &["COMPLETED", r#""cancelled""#]);
    assert_eq!(listed(temporal, WAITING), ["signalled"]);
    for suffix in ["/first", "/second", "-order/3", "-order/2", "-order/1"] {
        signal(suffix);
    }
    kill().await;

    for suffix in [
        "/first",
        "/second",
        "/signalled",
        "-order/3",
        "-fan/key",
        "-fan/call",
    ] {
        comes_to(suffix, &["COMPLETED"]);
    }
    let steps = "WorkflowId LIKE 'command-order/_' ORDER BY CloseTime ASC";
    assert_eq!(listed(temporal, steps), ["1", "2", "3"]);
    let expired = wait_for(LIMIT, async || {
        match &listed(temporal, "WorkflowId LIKE 'command-report/%'")[..] {
            [kept] if kept == "failed" => Ok(()),
            found => Err(Error::TimedOut(format!("the reports are {found:?}"))),
        }
    });
    expired.await.unwrap();
}

/// Starts a workflow whose fairness key is the round.
fn start(temporal: &Temporal, kind: &str, suffix: &str, input: &str) {
    let input = match input {
        "" => String::new(),
        text => format!(r#"--input "{text}""#),
    };
    temporal.run(&format!(
        "workflow start --task-queue go --task-timeout 3s --type {kind} \
         --workflow-id {ROUND}{suffix} --fairness-key {ROUND} {input}"
    ));
}

/// Returns the last parts of the ids.
fn listed(temporal: &Temporal, query: &str) -> Vec<String> {
    let (_, text) = temporal.output_of(&["workflow", "list", "--output=json", "--query", query]);
    let runs: Vec<Value> = serde_json::from_str(&text).expect(&text);
    let role = |run: &Value| {
        let id = run["execution"]["workflowId"].as_str().unwrap();
        id.split_once('/').unwrap().1.to_owned()
    };
    runs.iter().map(role).collect()
}
