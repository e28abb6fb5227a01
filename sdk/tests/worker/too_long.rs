//! Tests of answers that exceed 4 MiB, the limit of all servers.

use crate::worker::history::Events;
use crate::worker::server::{Answer, Answers, RunningWorker, ScriptedServer, run};
use std::time::Duration;
use steadfast_proto::temporal::common::v1::ActivityType;
use steadfast_proto::temporal::enums::v1::{QueryResultType, WorkflowTaskFailedCause};
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::{Activity, Failure, Result, workflow};

const BIG: Activity<(), String> = Activity::named("Big");
const FAILS: Activity<(), ()> = Activity::named("Fails");
const TASK_TIMEOUT: Duration = Duration::from_secs(10);

fn too_long() -> String {
    "x".repeat(5 << 20)
}

#[derive(Default)]
struct Archive;

#[workflow]
impl Archive {
    #[run]
    async fn run() -> Result<String> {
        Ok(too_long())
    }

    #[query]
    fn state(&self) -> String {
        too_long()
    }
}

async fn begin() -> (ScriptedServer, Answers, RunningWorker) {
    let (server, answers, address) = ScriptedServer::serve().await;
    let worker = run(&[address], |worker| {
        // On a busy machine, unoptimised code can take over a second to encode 5 MiB.
        worker
            .deadlock_detection(false)
            .workflow::<Archive>()
            .activity(BIG, || async { Ok(too_long()) })
            .activity(FAILS, || async {
                Err(Failure::application("Full", too_long()))
            })
    });
    (server, answers, worker)
}

fn task(activity_type: &str) -> wire::PollActivityTaskQueueResponse {
    wire::PollActivityTaskQueueResponse {
        task_token: "task".into(),
        activity_type: Some(ActivityType {
            name: activity_type.to_string(),
        }),
        attempt: 1,
        ..Default::default()
    }
}

#[tokio::test]
async fn an_activity_with_too_long_an_answer_fails_at_once() {
    let (server, mut answers, _worker) = begin().await;
    for (activity_type, what, error_type, non_retryable) in [
        ("Big", "result", "ResultTooLarge", true),
        ("Fails", "failure", "Full", false),
    ] {
        server.give_activity(task(activity_type));
        let Answer::ActivityFailed(answer) = answers.next().await else {
            panic!("it fails");
        };
        let failure = answer.failure.unwrap();
        let words = format!("the {what} has 5.0 MiB, the server takes 4.0 MiB");
        assert_eq!(failure.message, words);
        let Some(FailureInfo::ApplicationFailureInfo(info)) = failure.failure_info else {
            panic!("{activity_type}");
        };
        assert_eq!(
            (info.r#type.as_str(), info.non_retryable),
            (error_type, non_retryable)
        );
    }
}

#[tokio::test]
async fn a_workflow_task_with_too_long_an_answer_fails_with_its_cause() {
    let (server, mut answers, _worker) = begin().await;
    server.give(Events::begin(TASK_TIMEOUT).of("Archive", "r"));
    let Answer::WorkflowFailed(answer) = answers.next().await else {
        panic!("it fails");
    };
    assert_eq!(answer.cause(), WorkflowTaskFailedCause::GrpcMessageTooLarge);
    let words = "the answer to the task has 5.0 MiB, the server takes 4.0 MiB";
    assert_eq!(answer.failure.unwrap().message, words);
}

#[tokio::test]
async fn a_query_with_too_long_an_answer_fails() {
    let (server, mut answers, _worker) = begin().await;
    let events = Events::begin(TASK_TIMEOUT).completed();
    server.give(events.query("Archive", "r"));
    let answer = answers.query().await;
    assert_eq!(answer.completed_type(), QueryResultType::Failed);
    let words = "the answer has 5.0 MiB, the server takes 4.0 MiB";
    assert_eq!(answer.error_message, words);
}
