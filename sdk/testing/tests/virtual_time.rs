//! Workflows in virtual time: the clock moves only when nothing else can happen, and events come in order.

#![expect(clippy::unwrap_used, reason = "a failing step of a test ends it")]

#[path = "virtual_time/bad_ends.rs"]
mod bad_ends;
#[path = "virtual_time/batch.rs"]
mod batch;
#[path = "virtual_time/faults.rs"]
mod faults;
#[path = "virtual_time/local.rs"]
mod local;
#[path = "virtual_time/local_activities.rs"]
mod local_activities;
#[path = "virtual_time/reset.rs"]
mod reset;
#[path = "virtual_time/rules.rs"]
mod rules;
#[path = "virtual_time/runs.rs"]
mod runs;
#[path = "virtual_time/time.rs"]
mod time;
#[path = "virtual_time/trouble.rs"]
mod trouble;
#[path = "virtual_time/tuner.rs"]
mod tuner;

use std::time::{Duration, SystemTime};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_sdk::worker::WorkerBuilder;
use steadfast_sdk::workflow as wf;
use steadfast_sdk::{Result, StartOptions, WorkflowHandle, activity, workflow};
use steadfast_testing::{RunningWorker, TestCluster};

const QUEUE: &str = "tests";
const HOUR: Duration = Duration::from_secs(3_600);
const DAY: Duration = Duration::from_secs(86_400);

fn options(workflow_id: &str) -> StartOptions {
    StartOptions::new(workflow_id, QUEUE)
}

/// Returns the time that has passed in the cluster since `then`.
fn since(cluster: &TestCluster, then: SystemTime) -> Duration {
    cluster.now().duration_since(then).unwrap()
}

/// Runs a worker for the task queue of these tests.
fn run(cluster: &TestCluster, with: impl FnOnce(WorkerBuilder) -> WorkerBuilder) -> RunningWorker {
    cluster.run(with(cluster.worker(QUEUE)).build().unwrap())
}

/// Returns the types of all events in a workflow's history.
async fn events<W, O>(workflow: &WorkflowHandle<W, O>) -> Vec<EventType> {
    let history = workflow.history().await.unwrap();
    history.iter().map(HistoryEvent::event_type).collect()
}

/// Returns the attempt and the worker of each activity that has ended.
async fn attempts<W, O>(workflow: &WorkflowHandle<W, O>) -> Vec<(i32, String)> {
    let history = workflow.history().await.unwrap();
    let started = history
        .into_iter()
        .filter_map(|event| match event.attributes {
            Some(Attributes::ActivityTaskStartedEventAttributes(started)) => {
                Some((started.attempt, started.identity))
            }
            _ => None,
        });
    started.collect()
}

#[workflow]
async fn sleeper(days: u32) -> Result<u32> {
    wf::sleep(DAY * days).await?;
    Ok(days)
}

#[activity]
async fn charge(amount: u64) -> Result<u64> {
    Ok(amount + 1)
}

/// Charges once, in at most an hour, and returns how long that took.
#[workflow]
async fn charging(amount: u64) -> Result<(u64, Duration)> {
    let begun = wf::now();
    let charged = wf::activity(CHARGE, amount).start_to_close(HOUR).await?;
    Ok((charged, passed(begun)))
}

/// Returns the time that has passed for workflow code.
fn passed(begun: SystemTime) -> Duration {
    wf::now().duration_since(begun).unwrap_or_default()
}
