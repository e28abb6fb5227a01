//! Faults in a user's code, in its input, and between a worker and its servers. On three nodes
//! nothing may be lost, and the history must name the fault.

mod code;

use code::{
    BlocksOnce, CallsWhatPanics, Counted, Fragile, Known, Later, Mended, PANICS_ONCE, WaitsForSlow,
    panics_once,
};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_sdk::client::WorkflowError;
use steadfast_sdk::worker::{ShutdownHandle, WorkerBuilder, WorkerError, WorkerOptions};
use steadfast_sdk::{Client, StartOptions, Worker, Workflow, WorkflowHandle};
use steadfast_tests::cluster::Cluster;
use tokio::task::JoinHandle;

/// Limit for everything that is slow on a busy machine.
const LIMIT: Duration = Duration::from_secs(60);
const PAUSE: Duration = Duration::from_millis(50);

struct Running {
    stop: ShutdownHandle,
    ended: JoinHandle<Result<(), WorkerError>>,
}

impl Running {
    fn start(builder: WorkerBuilder) -> Self {
        let worker = builder.build().unwrap();
        let stop = worker.shutdown_handle();
        let ended = tokio::spawn(worker.run());
        Self { stop, ended }
    }

    async fn end(self) {
        self.stop.shutdown();
        let ended = tokio::time::timeout(LIMIT, self.ended).await;
        ended.unwrap().unwrap().unwrap();
    }
}

async fn client_of(cluster: &Cluster) -> Client {
    let addresses = cluster.ids().into_iter().map(|id| cluster.addresses(id));
    let addresses: Vec<String> = addresses.map(|node| node.grpc.clone()).collect();
    Client::connect(&addresses, "default").await.unwrap()
}

/// Waits until a workflow task fails with this text.
async fn wait_for_task_failure<W, O>(workflow: &WorkflowHandle<W, O>, words: &str) {
    let deadline = Instant::now() + LIMIT;
    let mut seen = Vec::new();
    while Instant::now() < deadline {
        for event in workflow.history().await.unwrap() {
            if let Some(Event::WorkflowTaskFailedEventAttributes(failed)) = event.attributes {
                let message = failed.failure.unwrap_or_default().message;
                if message.contains(words) {
                    return;
                }
                seen.push(message);
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
    panic!("nothing says `{words}`: {seen:?}");
}

async fn is_running<W, O>(workflow: &WorkflowHandle<W, O>) -> bool {
    let described = workflow.describe().await.unwrap();
    described.status() == WorkflowExecutionStatus::Running
}

/// Runs all tests that leave the nodes alone, on one cluster.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wrong_code_and_wrong_input_are_told_and_lose_nothing() {
    let cluster = Cluster::start(3).await.unwrap();
    let client = client_of(&cluster).await;
    tokio::join!(
        a_type_that_no_worker_knows_waits_for_one_that_does(&client),
        an_input_of_another_type_is_told(&client),
        workflow_code_that_panics_is_mended(&client),
        an_activity_that_panics_is_tried_again(&client),
        an_activity_that_ignores_its_cancellation_holds_nobody_up(&client),
        code_that_blocks_its_thread_is_told_and_others_go_on(&client),
    );
}

async fn a_type_that_no_worker_knows_waits_for_one_that_does(client: &Client) {
    let builder = || Worker::builder(client, "unknown");
    let first = Running::start(builder().workflow::<Known>());
    let options = StartOptions::new("unknown", "unknown");
    let workflow = client.start(Later::RUN, 1, options).await.unwrap();
    let words = "workflow type `Later` is not registered with this worker; known: Known";
    wait_for_task_failure(&workflow, words).await;
    first.end().await;
    let second = Running::start(builder().workflow::<Later>());
    assert_eq!(workflow.result().await.unwrap(), 2);
    second.end().await;
}

async fn an_input_of_another_type_is_told(client: &Client) {
    let worker = Running::start(Worker::builder(client, "input").workflow::<Known>());
    let wrong: Workflow<Known, String, u64> = Workflow::named("Known");
    let options = StartOptions::new("input", "input");
    let input = "no number".to_string();
    let workflow = client.start(wrong, input, options).await.unwrap();
    wait_for_task_failure(&workflow, "the input of the workflow cannot be read").await;
    assert!(is_running(&workflow).await);
    workflow.terminate("seen").await.unwrap();
    worker.end().await;
}

async fn workflow_code_that_panics_is_mended(client: &Client) {
    let builder = || Worker::builder(client, "fragile");
    let first = Running::start(builder().workflow::<Fragile>());
    let options = StartOptions::new("fragile", "fragile");
    let workflow = client.start(Fragile::RUN, 1, options).await.unwrap();
    wait_for_task_failure(&workflow, "the code panicked: a price").await;
    assert!(is_running(&workflow).await);
    first.end().await;
    let second = Running::start(builder().workflow::<Mended>());
    assert_eq!(workflow.result().await.unwrap(), 2);
    second.end().await;
}

async fn an_activity_that_panics_is_tried_again(client: &Client) {
    let builder = Worker::builder(client, "panics").workflow::<CallsWhatPanics>();
    let worker = Running::start(builder.activity(PANICS_ONCE, panics_once));
    let options = StartOptions::new("panics", "panics");
    let workflow = client.start(CallsWhatPanics::RUN, (), options).await;
    let workflow = workflow.unwrap();
    assert_eq!(workflow.result().await.unwrap(), 2);
    let history = format!("{:?}", workflow.history().await.unwrap());
    let words = "the activity panicked: the first attempt is one too few";
    assert!(history.contains(words), "{history}");
    worker.end().await;
}

async fn an_activity_that_ignores_its_cancellation_holds_nobody_up(client: &Client) {
    let counted = Counted::default();
    let options = WorkerOptions {
        graceful_shutdown_timeout: Duration::from_secs(1),
        ..WorkerOptions::default()
    };
    let builder = Worker::builder(client, "deaf").options(options);
    let builder = builder.workflow::<WaitsForSlow>();
    let worker = Running::start(builder.activities(counted.clone()));
    let options = StartOptions::new("deaf", "deaf");
    let hour = 3_600_000;
    let workflow = client
        .start(WaitsForSlow::RUN, hour, options)
        .await
        .unwrap();
    while counted.begun.load(Ordering::SeqCst) == 0 {
        tokio::time::sleep(PAUSE).await;
    }
    workflow.cancel().await.unwrap();
    let ended = workflow.result().await;
    assert!(
        matches!(ended, Err(WorkflowError::Canceled { .. })),
        "{ended:?}"
    );
    assert_eq!(counted.ended.load(Ordering::SeqCst), 0);
    worker.end().await;
}

async fn code_that_blocks_its_thread_is_told_and_others_go_on(client: &Client) {
    let options = WorkerOptions {
        workflow_threads: 2,
        ..WorkerOptions::default()
    };
    let builder = Worker::builder(client, "blocks").options(options);
    let builder = builder.workflow::<BlocksOnce>().workflow::<Known>();
    let worker = Running::start(builder);
    let options = StartOptions::new("blocks", "blocks");
    let blocks = client.start(BlocksOnce::RUN, (), options).await.unwrap();
    for number in 0..10 {
        let options = StartOptions::new(format!("beside-{number}"), "blocks");
        let beside = client.start(Known::RUN, number, options).await.unwrap();
        assert_eq!(beside.result().await.unwrap(), number + 1);
    }
    wait_for_task_failure(&blocks, "[TMPRL1101] potential deadlock").await;
    assert!(blocks.result().await.unwrap() > 0);
    worker.end().await;
}

/// How long the worker has no server.
const AWAY: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_worker_whose_servers_are_all_away_goes_on_when_they_are_back() {
    let mut cluster = Cluster::start(3).await.unwrap();
    let client = client_of(&cluster).await;
    let counted = Counted::default();
    let builder = Worker::builder(&client, "away").workflow::<WaitsForSlow>();
    let worker = Running::start(builder.activities(counted.clone()));
    let options = StartOptions::new("away", "away");
    let before = client
        .start(WaitsForSlow::RUN, 2_000, options)
        .await
        .unwrap();
    while counted.begun.load(Ordering::SeqCst) == 0 {
        tokio::time::sleep(PAUSE).await;
    }
    for id in cluster.ids() {
        cluster.kill(id).unwrap();
    }
    // The activity ends while no server can receive its result.
    while counted.ended.load(Ordering::SeqCst) == 0 {
        tokio::time::sleep(PAUSE).await;
    }
    tokio::time::sleep(AWAY).await;
    for id in cluster.ids() {
        cluster.restart(id).unwrap();
    }
    for id in cluster.ids() {
        cluster.wait_ready(id).await.unwrap();
    }
    assert_eq!(before.result().await.unwrap(), 2_000);
    assert_eq!(counted.begun.load(Ordering::SeqCst), 1);
    let options = StartOptions::new("after", "away");
    let after = client.start(WaitsForSlow::RUN, 1, options).await.unwrap();
    assert_eq!(after.result().await.unwrap(), 1);
    worker.end().await;
}
