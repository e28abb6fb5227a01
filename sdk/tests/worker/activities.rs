//! Tests of activities when the server is busy or does not answer, and when they are cancelled.

use crate::worker::server::{Answer, Answers, Fault, RunningWorker, ScriptedServer, run};
use std::sync::Arc;
use std::time::{Duration, Instant};
use steadfast_proto::temporal::common::v1::ActivityType;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::{Activity, ActivityContext, Failure, FailureKind, WorkerOptions};
use tokio::sync::Notify;
use tonic::Code;

const CHARGE: Activity<(), u8> = Activity::named("Charge");
/// Waits for its cancellation, and ends as cancelled.
const WAIT: Activity<(), ()> = Activity::named("Wait");
/// Fails with a kind of failure that only servers create.
const LATE: Activity<(), ()> = Activity::named("Late");

fn task(activity_type: &str, heartbeat: Duration) -> wire::PollActivityTaskQueueResponse {
    wire::PollActivityTaskQueueResponse {
        task_token: activity_type.to_string().into(),
        activity_type: Some(ActivityType {
            name: activity_type.to_string(),
        }),
        attempt: 1,
        heartbeat_timeout: Some(heartbeat.try_into().unwrap()),
        ..Default::default()
    }
}

async fn begin() -> (ScriptedServer, Answers, RunningWorker, Arc<Notify>) {
    let (server, answers, address) = ScriptedServer::serve().await;
    let (worker, waits) = work(&[address]);
    (server, answers, worker, waits)
}

/// Starts a worker. Returns it with a notification that its activity waits.
fn work(addresses: &[String]) -> (RunningWorker, Arc<Notify>) {
    let waits = Arc::new(Notify::new());
    let begun = Arc::clone(&waits);
    let options = WorkerOptions {
        graceful_shutdown_timeout: Duration::ZERO,
        ..WorkerOptions::default()
    };
    let worker = run(addresses, |worker| {
        worker
            .options(options)
            .activity(CHARGE, || async { Ok(1) })
            .activity(LATE, || async {
                Err(Failure::new("too late", FailureKind::Terminated))
            })
            .activity(WAIT, move |context: ActivityContext| {
                let begun = Arc::clone(&begun);
                async move {
                    context.heartbeat(7_u8)?;
                    begun.notify_one();
                    context.canceled().await;
                    Err(Failure::canceled("as told"))
                }
            })
    });
    (worker, waits)
}

#[tokio::test]
async fn a_busy_server_gets_the_result_later() {
    let (server, mut answers, _worker, _) = begin().await;
    server.inject_faults(
        &[
            Code::ResourceExhausted,
            Code::Aborted,
            Code::Internal,
            Code::Unknown,
        ]
        .map(Fault::Fails),
    );
    server.give_activity(task("Charge", Duration::ZERO));
    completed(&mut answers).await;
}

#[tokio::test]
async fn an_activity_that_is_asked_to_end_is_cancelled() {
    let (server, mut answers, _worker, _) = begin().await;
    server.answer_heartbeats(wire::RecordActivityTaskHeartbeatResponse {
        cancel_requested: true,
        ..Default::default()
    });
    server.give_activity(task("Wait", Duration::ZERO));
    heartbeat(&mut answers).await;
    match answers.next().await {
        Answer::ActivityCanceled(answer) => assert_eq!(answer.task_token, "Wait"),
        other => panic!("{other:?}"),
    }
}

async fn completed(answers: &mut Answers) {
    match answers.next().await {
        Answer::Activity(answer) => assert_eq!(answer.task_token, "Charge"),
        other => panic!("{other:?}"),
    }
}

async fn heartbeat(answers: &mut Answers) {
    match answers.next().await {
        Answer::Heartbeat(answer) => assert!(answer.details.is_some()),
        other => panic!("{other:?}"),
    }
}

/// Returns the type of the application failure that an activity ends with.
async fn failed(answers: &mut Answers) -> String {
    loop {
        match answers.next().await {
            Answer::Heartbeat(_) => {}
            Answer::ActivityFailed(answer) => {
                match answer.failure.unwrap_or_default().failure_info {
                    Some(FailureInfo::ApplicationFailureInfo(info)) => {
                        assert!(!info.non_retryable);
                        return info.r#type;
                    }
                    other => panic!("servers refuse {other:?}"),
                }
            }
            other => panic!("{other:?}"),
        }
    }
}

#[tokio::test]
async fn an_activity_that_ends_with_its_worker_may_be_tried_by_another() {
    let (server, mut answers, worker, waits) = begin().await;
    server.give_activity(task("Wait", Duration::ZERO));
    waits.notified().await;
    worker.stop.shutdown();
    assert_eq!(failed(&mut answers).await, "WorkerShutdown");
}

#[tokio::test]
async fn a_paused_or_reset_activity_is_told_to_the_server() {
    let paused = wire::RecordActivityTaskHeartbeatResponse {
        activity_paused: true,
        ..Default::default()
    };
    let reset = wire::RecordActivityTaskHeartbeatResponse {
        activity_reset: true,
        ..Default::default()
    };
    for (answer, expected) in [(paused, "ActivityPause"), (reset, "ActivityReset")] {
        let (server, mut answers, _worker, _) = begin().await;
        server.answer_heartbeats(answer);
        server.give_activity(task("Wait", Duration::ZERO));
        assert_eq!(failed(&mut answers).await, expected);
    }
}

#[tokio::test]
async fn whatever_an_activity_fails_with_is_taken() {
    let (server, mut answers, _worker, _) = begin().await;
    server.give_activity(task("Late", Duration::ZERO));
    assert_eq!(failed(&mut answers).await, "TerminatedError");
}

#[tokio::test]
async fn a_heartbeat_that_a_node_does_not_answer_reaches_another_in_time() {
    let (hangs, _, first) = ScriptedServer::serve().await;
    let (other, mut answers, second) = ScriptedServer::serve().await;
    hangs.inject_faults(&[Fault::Hangs; 100]);
    let (_worker, waits) = work(&[first, second]);
    let heartbeat_timeout = Duration::from_secs(2);
    other.give_activity(task("Wait", heartbeat_timeout));
    waits.notified().await;
    let begun = Instant::now();
    heartbeat(&mut answers).await;
    assert!(begun.elapsed() < heartbeat_timeout, "{:?}", begun.elapsed());
}

#[tokio::test]
async fn a_result_that_a_node_does_not_answer_soon_reaches_another() {
    let (hangs, _, first) = ScriptedServer::serve().await;
    let (other, mut answers, second) = ScriptedServer::serve().await;
    hangs.inject_faults(&[Fault::Hangs; 100]);
    let (_worker, _) = work(&[first, second]);
    other.give_activity(task("Charge", Duration::ZERO));
    let begun = Instant::now();
    completed(&mut answers).await;
    assert!(
        begun.elapsed() < Duration::from_secs(6),
        "{:?}",
        begun.elapsed()
    );
}
