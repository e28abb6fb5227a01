//! The rules of the dynamic configuration hold in a test's cluster.

use super::{CHARGE, Charging, DAY, HOUR, Sleeper, charge, options, run, since};
use std::time::Duration;
use steadfast_sdk::client::WorkflowError;
use steadfast_sdk::{Priority, WorkflowHandle};
use steadfast_testing::{TestCluster, TestError};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

const LIMITS: &str = "steadfast.workflowLimits";
const TWO_FOR_EACH: &str = r#"{"tenants": {"per": "fairnessKey", "running": 2}}"#;
const HOLD_ALL: &str = r#"{"tenants": {"running": 0}}"#;

async fn cluster_with(key: &str, json: &str) -> TestCluster {
    let cluster = TestCluster::start_virtual().await.unwrap();
    cluster.set_config(key, json).await.unwrap();
    cluster
}

/// Starts a workflow that sleeps. The first letter of its id is its fairness key.
async fn sleep_days(cluster: &TestCluster, id: &str, days: u32) -> WorkflowHandle<Sleeper, u32> {
    let options = options(id).priority(Priority {
        fairness_key: id[..1].to_owned(),
        ..Priority::default()
    });
    let started = cluster.client().start(Sleeper::RUN, days, options);
    started.await.unwrap()
}

#[tokio::test]
async fn runs_wait_for_their_places_in_virtual_time() {
    let cluster = cluster_with(LIMITS, TWO_FOR_EACH).await;
    let _worker = run(&cluster, |worker| worker.workflow::<Sleeper>());
    let (begin, mut runs) = (cluster.now(), Vec::new());
    for id in ["a1", "a2", "a3", "a4", "a5", "b1"] {
        runs.push(sleep_days(&cluster, id, 1).await);
    }
    cluster.change_leader().await.unwrap();
    for (run, days) in runs.iter().zip([1, 1, 2, 2, 3, 1]) {
        run.result().await.unwrap();
        let closed = run.describe().await.unwrap().close_time();
        assert_eq!(closed, Some(begin + DAY * days), "{}", run.workflow_id());
    }
}

#[tokio::test]
async fn a_raised_limit_admits_a_run_without_a_move_of_the_clock() {
    let cluster = cluster_with(LIMITS, HOLD_ALL).await;
    let _worker = run(&cluster, |worker| worker.workflow::<Sleeper>());
    let (begin, held) = (cluster.now(), sleep_days(&cluster, "a", 1).await);
    cluster.advance(DAY * 7).await.unwrap();
    cluster.set_config(LIMITS, TWO_FOR_EACH).await.unwrap();
    held.result().await.unwrap();
    assert_eq!(since(&cluster, begin), DAY * 8);
}

#[tokio::test]
async fn a_wait_for_a_run_without_a_place_ends_with_the_name_of_the_rule() {
    let cluster = cluster_with(LIMITS, HOLD_ALL).await;
    let held = sleep_days(&cluster, "a", 1).await;
    cluster.give_up_after(Duration::from_secs(3));
    let Err(WorkflowError::Call(error)) = held.result().await else {
        panic!("the wait was not given up");
    };
    let reason = "workflow `a` waits for a place of the rule `tenants`";
    assert!(error.to_string().contains(reason), "{error}");
}

#[tokio::test]
async fn time_passes_while_an_activity_waits_for_a_place() {
    let one = r#"{"tests": {"running": 1}}"#;
    let cluster = cluster_with("steadfast.queueConcurrency", one).await;
    let _worker = run(&cluster, |worker| {
        worker.workflow::<Charging>().activity(CHARGE, charge)
    });
    // The first attempt keeps the only place until its time-out.
    cluster.lose_answer_of(CHARGE);
    let start = |id| cluster.client().start(Charging::RUN, 1, options(id));
    let first = start("first").await.unwrap();
    cluster.advance(Duration::ZERO).await.unwrap();
    let second = start("second").await.unwrap();
    assert_eq!(second.result().await.unwrap(), (2, HOUR));
    first.result().await.unwrap();
}

#[tokio::test]
async fn a_completed_run_expires_before_a_terminated_one() {
    let retention = r#"{"status": {"Completed": "1h", "Terminated": "30d"}}"#;
    let cluster = cluster_with("steadfast.retention", retention).await;
    let _worker = run(&cluster, |worker| worker.workflow::<Sleeper>());
    let terminated = sleep_days(&cluster, "terminated", 9).await;
    terminated.terminate("a test").await.unwrap();
    let completed = sleep_days(&cluster, "completed", 1).await;
    completed.result().await.unwrap();
    for (time, kept) in [(HOUR / 2, 2), (HOUR, 1), (DAY * 28, 1), (DAY, 0)] {
        cluster.advance(time).await.unwrap();
        assert_eq!(cluster.client().count("").await.unwrap().count, kept);
    }
}

/// Answers one request with a status. Returns its headers.
async fn answer(listener: &TcpListener, status: &str) -> String {
    let mut stream = BufReader::new(listener.accept().await.unwrap().0);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        assert_ne!(stream.read_line(&mut head).await.unwrap(), 0, "{head}");
    }
    let answer = format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n");
    stream.write_all(answer.as_bytes()).await.unwrap();
    // To close before the body has arrived would reset the connection.
    tokio::io::copy(&mut stream, &mut tokio::io::sink())
        .await
        .ok();
    head
}

#[tokio::test]
async fn a_refused_notification_comes_again_as_time_passes() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let allowed = format!(r#"[{{"Pattern": "{address}", "AllowInsecure": true}}]"#);
    let cluster = cluster_with("callback.allowedAddresses", &allowed).await;
    assert!(cluster.set_notification_secret("secret").is_err());
    let secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
    cluster.set_notification_secret(secret).unwrap();
    let rule = format!(r#"{{"ends": {{"url": "http://{address}/", "status": ["Terminated"]}}}}"#);
    cluster
        .set_config("steadfast.notifications", &rule)
        .await
        .unwrap();
    let received = tokio::spawn(async move {
        [
            answer(&listener, "503 Busy").await,
            answer(&listener, "200 OK").await,
        ]
    });
    let ended = sleep_days(&cluster, "a", 1).await;
    ended.terminate("a test").await.unwrap();
    cluster.advance(HOUR).await.unwrap();
    let received = tokio::time::timeout(Duration::from_secs(60), received).await;
    let id = format!(
        "webhook-id: {}_ends",
        ended.describe().await.unwrap().run_id()
    );
    for head in received.unwrap().unwrap() {
        assert!(head.contains(&id), "{head}");
        assert!(head.contains("webhook-signature: v1,"), "{head}");
    }
}

#[tokio::test]
async fn an_invalid_rule_is_refused_with_the_name_of_its_field() {
    let cluster = TestCluster::start_virtual().await.unwrap();
    for (key, json, field) in [
        ("workflowLimits", r#"{"a": {"running": -1}}"#, "running"),
        ("queueConcurrency", r#"{"a": {"perKey": 1}}"#, "perKey"),
        ("retention", r#"{"status": {"Failed": "soon"}}"#, "Failed"),
        ("notifications", r#"{"a": {"url": 7}}"#, "url"),
    ] {
        let refused = cluster.set_config(&format!("steadfast.{key}"), json).await;
        let Err(TestError::Config(reason)) = refused else {
            panic!("{key}: {refused:?}");
        };
        assert!(reason.contains(field), "{key}: {reason}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_nodes_take_a_rule_after_a_change_of_the_leader() {
    let cluster = TestCluster::start_local().await.unwrap();
    cluster.set_config(LIMITS, HOLD_ALL).await.unwrap();
    let _worker = run(&cluster, |worker| worker.workflow::<Sleeper>());
    let held = sleep_days(&cluster, "a", 0).await;
    let waiting = cluster.client().count("SteadfastWaitsFor = 'tenants'");
    assert_eq!(waiting.await.unwrap().count, 1);
    cluster.change_leader().await.unwrap();
    cluster.set_config(LIMITS, "{}").await.unwrap();
    held.result().await.unwrap();
}
