//! A realistic workload: clients that start, signal, update, query and list; workers that are slow,
//! fail, and die; workflows with activities, timers, children and signals.

mod activity_worker;
pub mod archived;
mod batch_jobs;
mod caller;
mod client;
pub mod limited;
pub mod nexus;
pub mod receiver;
mod recorded_call;
mod schedules;
pub mod script;
mod transport;
pub mod typed;
mod versions;
mod worker_kind;
mod workflow_worker;

pub use caller::{Caller, Habits};
pub use client::{Client, Row, all_rows, drain};
pub use receiver::Receiver;
pub use transport::{Addresses, Channels, Transport};
pub(crate) use workflow_worker::hash_of;

use steadfast_proto::temporal::common::v1::{
    Payload, Payloads, Priority, WorkflowExecution, WorkflowType,
};
use steadfast_proto::temporal::enums::v1::TaskQueueKind;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use worker_kind::WorkerKind;

/// The namespace of all test workflows.
pub const NAMESPACE: &str = "default";

/// Starts `workers` workers of each kind. They run until the simulation ends.
pub fn work(caller: &Caller, workers: u64) {
    for number in 0..workers {
        pair(caller, number);
    }
}

/// Starts a worker of the Rust SDK. It runs until it is aborted.
pub fn typed_worker(caller: &Caller, number: u64) -> JoinHandle<()> {
    tokio::spawn(typed::work(caller.fork(3_000 + number)))
}

/// Starts a workflow worker, an activity worker and a Nexus worker. They run until they are aborted.
pub fn pair(caller: &Caller, number: u64) -> [JoinHandle<()>; 3] {
    [
        tokio::spawn(workflow_worker::run(
            caller.fork(1_000 + number),
            WorkerKind::Main,
        )),
        tokio::spawn(activity_worker::run(
            caller.fork(2_000 + number),
            WorkerKind::Main,
        )),
        tokio::spawn(nexus::work(caller.fork(8_000 + number))),
    ]
}

/// Starts the clients that create schedules and batch jobs, move the versions of a deployment, and start
/// workflows under limits. They begin nothing new after a moment, and end when all that they began has
/// ended.
pub fn automate(caller: &Caller, receiver: &Receiver, until: Instant) -> Vec<JoinHandle<()>> {
    let mut clients = automate_movable(caller, until);
    clients.push(tokio::spawn(batch_jobs::run(caller.fork(5_000), until)));
    let limited = limited::run(
        caller.fork(9_000),
        Some(receiver.clone()),
        limited::CALM,
        until,
    );
    clients.push(tokio::spawn(limited));
    clients
}

/// As [`automate`], for a namespace that moves. Batch jobs and notifications cannot move. The limits
/// stay behind, too, but the runs that waited for a place must end.
pub fn automate_for_a_move(caller: &Caller, until: Instant) -> Vec<JoinHandle<()>> {
    let mut clients = automate_movable(caller, until);
    let limited = limited::run(caller.fork(9_000), None, limited::CROWDED, until);
    clients.push(tokio::spawn(limited));
    clients
}

fn automate_movable(caller: &Caller, until: Instant) -> Vec<JoinHandle<()>> {
    let schedules = (4_000..).zip(schedules::PLANS);
    let mut clients: Vec<_> = schedules
        .map(|(number, plan)| tokio::spawn(schedules::run(caller.fork(number), plan, until)))
        .collect();
    clients.push(tokio::spawn(versions::run(caller.fork(7_000), until)));
    clients.push(tokio::spawn(nexus::run(caller.fork(5_500), until)));
    clients
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "orders".into(),
        kind: TaskQueueKind::Normal.into(),
        ..TaskQueue::default()
    })
}

fn order() -> Option<WorkflowType> {
    Some(WorkflowType {
        name: "order".into(),
    })
}

fn execution(workflow_id: &str, run_id: &str) -> Option<WorkflowExecution> {
    Some(WorkflowExecution {
        workflow_id: workflow_id.into(),
        run_id: run_id.into(),
    })
}

/// Gives a workflow and its activities one of three fairness keys.
fn priority(workflow_id: &str) -> Priority {
    let key = workflow_id.bytes().map(u32::from).sum::<u32>() % 3;
    Priority {
        fairness_key: format!("key-{key}"),
        ..Priority::default()
    }
}

fn seconds(seconds: i64) -> Option<prost_types::Duration> {
    Some(prost_types::Duration { seconds, nanos: 0 })
}

fn payload(text: &str) -> Option<Payloads> {
    let payload = Payload {
        data: text.to_owned().into(),
        ..Payload::default()
    };
    Some(Payloads {
        payloads: vec![payload],
    })
}

pub(crate) fn text(payloads: Option<&Payloads>) -> String {
    let first = payloads.and_then(|payloads| payloads.payloads.first());
    first
        .map(|payload| String::from_utf8_lossy(&payload.data).into_owned())
        .unwrap_or_default()
}
