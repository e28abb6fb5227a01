//! Tests Nexus operations: Rust on both sides, and with the official Python and Go SDKs on the other side.

use crate::sdk_worker::server::{Server, has_event, until};
use crate::sdk_worker::service::{Call, Cancel, ECHO, Job, register};
use futures::future::join_all;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use steadfast_proto::temporal::common::v1::link::Variant;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_sdk::client::WorkflowError;
use steadfast_sdk::client::endpoint::EndpointTarget;
use steadfast_sdk::worker::{WorkerError, WorkerOptions};
use steadfast_sdk::{Args, History, Replayer, StartOptions, Worker, Workflow, WorkflowHandle};
use steadfast_tests::sdk;

type Three = Args<(String, String, String)>;

/// Starts a server with the service behind an endpoint.
async fn served() -> Server {
    let mut server = Server::start().await;
    create_endpoint(&server, &server.name).await;
    server.run(register(Worker::builder(&server.client, &server.name)));
    server
}

async fn create_endpoint(server: &Server, name: &str) {
    let target = EndpointTarget::worker("default", name);
    let created = server.client.create_nexus_endpoint(name, target);
    created.await.unwrap();
}

/// Starts a workflow on a queue, with the name of an endpoint and two more arguments.
async fn start<W>(
    server: &Server,
    workflow: Workflow<W, Three, String>,
    (queue, endpoint): (&str, &str),
    arguments: [&str; 2],
) -> WorkflowHandle<W, String> {
    let [first, second] = arguments.map(str::to_owned);
    let input = Args((endpoint.to_owned(), first, second));
    let started = server
        .client
        .start(workflow, input, StartOptions::on(queue));
    started.await.unwrap()
}

/// Checks the outcomes of calls from the workers of a queue to an endpoint.
async fn expect_outcomes(server: &Server, route: (&str, &str), cases: &[(&str, &str, &str)]) {
    let calls = cases
        .iter()
        .map(|&(operation, input, expected)| async move {
            let input = input.replace('*', route.1);
            let call = start(server, Call::RUN, route, [operation, &input]).await;
            let outcome = call.result().await.unwrap();
            assert_eq!(outcome, expected, "{operation}({input}) from {}", route.0);
        });
    join_all(calls).await;
}

async fn replays<W>(workflow: &WorkflowHandle<W, String>) {
    let history = History::from_events(workflow.history().await.unwrap()).unwrap();
    let replayer = Replayer::new().workflow::<Call>().workflow::<Cancel>();
    replayer.replay(&history).await.unwrap();
}

/// The operation, its input and its outcome in all languages. `*` stands for a unique text.
const CASES: [(&str, &str, &str); 7] = [
    ("echo", "hello", "hello"),
    ("echo", "refuse", "BAD_REQUEST"),
    ("echo", "fail", "failed: no money"),
    ("echo", "give up", "canceled"),
    ("unknown", "", "NOT_FOUND"),
    ("job", "*-done", "finished"),
    ("job", "*-fails", "failed: the job failed"),
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_answer_of_a_handler_reaches_its_caller() {
    let server = served().await;
    let more = [
        ("echo", "header", "acme"),
        ("echo", "panic once", "panic once"),
        ("echo", "hang", "timed out"),
        ("job", "known", "at once"),
        ("job", "*-slow", "timed out"),
    ];
    let route = (server.name.as_str(), server.name.as_str());
    expect_outcomes(&server, route, &[&CASES[..], &more].concat()).await;
}

fn linked_workflows(events: &[HistoryEvent]) -> Vec<String> {
    let mut links: Vec<_> = events.iter().flat_map(|event| &event.links).collect();
    links.dedup();
    let ids = links.into_iter().filter_map(|link| match &link.variant {
        Some(Variant::WorkflowEvent(event)) => Some(event.workflow_id.clone()),
        _ => None,
    });
    ids.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_operations_share_one_workflow_and_link_to_it() {
    let server = served().await;
    let (route, id) = (
        (&*server.name, &*server.name),
        format!("{}/a b", server.name),
    );
    let mut calls = Vec::new();
    for _ in 0..2 {
        let call = start(&server, Call::RUN, route, ["job", &id]).await;
        let started = || has_event(&call, EventType::NexusOperationStarted);
        until("the operation has started", started).await;
        calls.push(call);
    }
    let job = server.client.workflow_of(Job::RUN, &id);
    job.signal(Job::FINISH, ()).await.unwrap();
    for call in &calls {
        assert_eq!(call.result().await.unwrap(), "finished");
        assert_eq!(linked_workflows(&call.history().await.unwrap()), [&*id]);
        replays(call).await;
    }
    let history = History::from_events(job.history().await.unwrap()).unwrap();
    let text = history.to_json().unwrap();
    assert!(calls.iter().all(|call| text.contains(call.workflow_id())));
    let replayer = Replayer::new().workflow::<Job>();
    replayer.replay(&history).await.unwrap();
}

/// Cancels a job, and returns the events of the caller up to the moment in which its code went on.
async fn cancel_job(server: &Server, route: (&str, &str), how: &str) -> Vec<EventType> {
    let id = format!("{}-{how}", route.1);
    let caller = start(server, Cancel::RUN, route, [&id, how]).await;
    let went_on = EventType::WorkflowPropertiesModified;
    until("the caller goes on", || has_event(&caller, went_on)).await;
    let job = server.client.workflow_of(Job::RUN, &id);
    if how == "abandon" {
        job.signal(Job::FINISH, ()).await.unwrap();
        assert_eq!(job.result().await.unwrap(), "finished");
    } else {
        let ended = job.result().await;
        assert!(
            matches!(ended, Err(WorkflowError::Canceled { .. })),
            "{ended:?}"
        );
    }
    caller.signal(Cancel::END, ()).await.unwrap();
    assert_eq!(caller.result().await.unwrap(), "canceled");
    if route.0 == server.name {
        replays(&caller).await;
    }
    let events = caller.history().await.unwrap();
    let types = events.iter().map(HistoryEvent::event_type);
    types.take_while(|found| *found != went_on).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cancellation_waits_for_what_its_type_says() {
    let server = served().await;
    let route = (server.name.as_str(), server.name.as_str());
    let types = ["abandon", "try", "requested", "completed"];
    let seen = join_all(types.map(|how| cancel_job(&server, route, how))).await;
    let saw = |wanted| Vec::from_iter(seen.iter().map(|events| events.contains(&wanted)));
    let requested = saw(EventType::NexusOperationCancelRequested);
    assert_eq!(requested, [false, true, true, true]);
    let accepted = saw(EventType::NexusOperationCancelRequestCompleted);
    let ended = saw(EventType::NexusOperationCanceled);
    assert_eq!([accepted[1], ended[1]], [false, false]);
    assert!((accepted[2] || ended[2]) && ended[3], "{seen:?}");
}

/// Runs a peer program with the same service and callers, and calls in both directions.
async fn call_each_other(peer: std::process::Command) {
    let server = served().await;
    let (rust, other) = (server.name.as_str(), format!("{}-peer", server.name));
    create_endpoint(&server, &other).await;
    let mut peer = tokio::process::Command::from(peer);
    let peer = peer.args([&server.address, &other]).kill_on_drop(true);
    let _peer = peer.spawn().unwrap();
    // The first calls wait until the peer polls.
    for route in [(other.as_str(), rust), (rust, other.as_str())] {
        let outcomes = expect_outcomes(&server, route, &CASES);
        let ((), events) = tokio::join!(outcomes, cancel_job(&server, route, "completed"));
        assert!(events.contains(&EventType::NexusOperationCanceled));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn python_and_rust_call_each_other() {
    call_each_other(sdk::python("nexus_peer.py").unwrap()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn go_and_rust_call_each_other() {
    let mut peer = sdk::go("everything").unwrap();
    peer.arg("nexus-peer");
    call_each_other(peer).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_worker_takes_no_more_requests_and_returns_its_own_when_it_shuts_down() {
    let mut server = Server::start().await;
    let name = server.name.clone();
    create_endpoint(&server, &name).await;
    server.run(Worker::builder(&server.client, &name).workflow::<Call>());
    let begun = Arc::new(AtomicU32::new(0));
    let counted = begun.clone();
    let options = WorkerOptions {
        graceful_shutdown_timeout: Duration::from_millis(100),
        ..WorkerOptions::default()
    };
    let stuck = Worker::builder(&server.client, &name).options(options);
    let stuck = stuck
        .max_concurrent_nexus_tasks(1)
        .nexus_operation(ECHO, move |_, _| {
            counted.fetch_add(1, Ordering::SeqCst);
            std::future::pending()
        });
    let stuck = server.run(stuck);
    let first = start(&server, Call::RUN, (&name, &name), ["echo", "first"]).await;
    until("the handler runs", || async {
        begun.load(Ordering::SeqCst) > 0
    })
    .await;
    let second = start(&server, Call::RUN, (&name, &name), ["echo", "second"]).await;
    until("the second call waits", || {
        has_event(&second, EventType::NexusOperationScheduled)
    })
    .await;
    stuck.shutdown();
    let is_returned = || async {
        let described = first.describe().await.unwrap();
        let pending = &described.details().pending_nexus_operations[0];
        let failure = pending.last_attempt_failure.as_ref();
        failure.is_some_and(|failure| format!("{failure:?}").contains("the worker shuts down"))
    };
    until("the first request has come back", is_returned).await;
    assert_eq!(begun.load(Ordering::SeqCst), 1);
    server.run(register(Worker::builder(&server.client, &name)));
    assert_eq!(first.result().await.unwrap(), "first");
    assert_eq!(second.result().await.unwrap(), "second");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_endpoint_is_created_changed_and_deleted() {
    let server = Server::start().await;
    let (client, name) = (&server.client, server.name.as_str());
    let [first, second] = ["a", "b"].map(|queue| EndpointTarget::worker("default", queue));
    let created = client.create_nexus_endpoint(name, first.clone()).await;
    let created = created.unwrap();
    assert_eq!(created.target().as_ref(), Some(&first));
    let changed = client.update_nexus_endpoint(&created, second.clone()).await;
    let changed = changed.unwrap();
    assert_eq!(changed.target(), Some(second));
    assert!(client.update_nexus_endpoint(&created, first).await.is_err());
    assert_eq!(
        client.nexus_endpoint(name).await.unwrap().as_ref(),
        Some(&changed)
    );
    assert!(
        client
            .list_nexus_endpoints()
            .await
            .unwrap()
            .contains(&changed)
    );
    client.delete_nexus_endpoint(&changed).await.unwrap();
    assert_eq!(client.nexus_endpoint(name).await.unwrap(), None);

    let builder = || register(Worker::builder(client, name));
    let twice = builder().nexus_operation(ECHO, |_, input| async { Ok(input) });
    assert!(matches!(twice.build(), Err(WorkerError::Twice(_))));
    let no_slots = builder().max_concurrent_nexus_tasks(0).build();
    assert!(matches!(no_slots, Err(WorkerError::Option(_))));
}
