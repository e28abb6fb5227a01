//! Plays the portable programs with the Rust SDK: runs a worker, and does the steps of
//! `tests/sdk/portable.json` with a client. The players of the other SDKs are
//! `tests/sdk/python/portable.py` and `tests/sdk/typescript/portable.js`.

use crate::portable_histories::activities::{self, Gates};
use crate::portable_histories::{messages, workflows};
use serde_json::Value;
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_sdk::client::{Memo, UpdateError, UpdateOptions, WorkflowError};
use steadfast_sdk::worker::WorkerBuilder;
use steadfast_sdk::{
    Args, Client, ClientOptions, RawClient, RawPayload, Replayer, SearchAttributes, Signal,
    StartOptions, Update, Worker, Workflow, WorkflowHandle,
};

const QUEUE: &str = "portable";
/// Interval between two reads of a history.
const PAUSE: Duration = Duration::from_millis(50);
const CONNECT_LIMIT: Duration = Duration::from_secs(10);

/// Stands for any workflow in signals and updates.
struct Any;

/// Arguments as the script contains them.
type Given = Args<Vec<steadfast_proto::temporal::common::v1::Payload>>;

/// Adds all workflows to a worker or a replayer.
macro_rules! with_workflows {
    ($builder:expr) => {
        $builder
            .workflow::<workflows::ActivityRetried>()
            .workflow::<workflows::ParallelActivities>()
            .workflow::<workflows::TimersRaced>()
            .workflow::<workflows::LocalActivities>()
            .workflow::<workflows::Continued>()
            .workflow::<workflows::Patched>()
            .workflow::<workflows::Trip>()
            .workflow::<workflows::Failing>()
            .workflow::<workflows::FailedByActivity>()
            .workflow::<workflows::Slow>()
            .workflow::<workflows::Beating>()
            .workflow::<messages::Approval>()
            .workflow::<messages::Account>()
            .workflow::<messages::Handled>()
            .workflow::<messages::Child>()
            .workflow::<messages::Parent>()
            .workflow::<messages::Stubborn>()
            .workflow::<messages::ChildCancelled>()
            .workflow::<messages::Receiver>()
            .workflow::<messages::Messenger>()
            .workflow::<messages::Searchable>()
    };
}

/// Returns a replayer that knows all portable programs.
pub(crate) fn replayer() -> Replayer {
    with_workflows!(Replayer::new())
}

fn worker(client: &Client, gates: Gates) -> WorkerBuilder {
    with_workflows!(Worker::builder(client, QUEUE))
        .activity(activities::DOUBLE, activities::double)
        .activity(activities::FLAKY, activities::flaky)
        .activity(activities::REFUSE, activities::refuse)
        .activity(activities::RESUME, activities::resume)
        .activities(gates)
}

async fn client(addresses: &[String], namespace: &str, identity: &str) -> Client {
    let raw = RawClient::connect(addresses, namespace, CONNECT_LIMIT).await;
    Client::new(raw.unwrap().with_identity(identity), ClientOptions::new())
}

/// Plays all programs of a script at the same time.
pub(crate) async fn play(addresses: &[String], namespace: &str, script: &Value) {
    let gates = Gates::new();
    let of_worker = client(addresses, namespace, "suite-worker").await;
    let worker = worker(&of_worker, gates.clone()).build().unwrap();
    let stop = worker.shutdown_handle();
    let working = tokio::spawn(worker.run());
    let player = Player {
        client: client(addresses, namespace, "suite-client").await,
        gates,
    };
    let programs = script.as_array().unwrap();
    futures::future::join_all(programs.iter().map(|program| player.program(program))).await;
    stop.shutdown();
    working.await.unwrap().unwrap();
}

struct Player {
    client: Client,
    gates: Gates,
}

fn text<'a>(step: &'a Value, key: &str) -> &'a str {
    step[key].as_str().unwrap()
}

impl Player {
    async fn program(&self, program: &Value) {
        for step in program["steps"].as_array().unwrap() {
            match text(step, "do") {
                "start" => self.start(step).await,
                "wait" => self.wait(step).await,
                "signal" => self.signal(step).await,
                "update" => self.update(step).await,
                "cancel" => self.handle(step).cancel().await.unwrap(),
                "open" => self.gates.open(text(step, "gate")),
                "close" => self.close(step).await,
                other => panic!("what is {other}?"),
            }
        }
    }

    fn handle(&self, step: &Value) -> WorkflowHandle<Any, RawPayload> {
        self.client.workflow(text(step, "id"))
    }

    fn given(&self, step: &Value) -> Given {
        let converter = self.client.data_converter().converter();
        let values = step["args"].as_array().into_iter().flatten();
        let payloads = values.map(|value| converter.to_payload(value).unwrap());
        Args(payloads.collect())
    }

    async fn start(&self, step: &Value) {
        let workflow: Workflow<Any, Given, RawPayload> = Workflow::of_name(text(step, "workflow"));
        let mut options = StartOptions::new(text(step, "id"), QUEUE);
        if let Some(memo) = step["memo"].as_object() {
            let memo = memo.iter().fold(Memo::new(), |memo, (name, value)| {
                memo.with(name, value.clone())
            });
            options = options.memo(memo);
        }
        if let Some(found) = step["search_attributes"].as_object() {
            let found = found
                .iter()
                .fold(SearchAttributes::new(), |all, (name, value)| {
                    all.keyword(name, value.as_str().unwrap())
                });
            options = options.search_attributes(found);
        }
        if let Some(summary) = step["summary"].as_str() {
            options = options.static_summary(summary);
        }
        let started = self.client.start(workflow, self.given(step), options).await;
        started.unwrap();
    }

    async fn wait(&self, step: &Value) {
        let wanted = format!("EVENT_TYPE_{}", text(step, "event"));
        let wanted = EventType::from_str_name(&wanted).unwrap();
        let count = usize::try_from(step["count"].as_u64().unwrap()).unwrap();
        loop {
            let events = self.handle(step).history().await.unwrap();
            let found = events.iter().filter(|event| event.event_type() == wanted);
            if found.count() >= count {
                return;
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn signal(&self, step: &Value) {
        let signal: Signal<Any, Given> = Signal::of_name(text(step, "name"));
        let sent = self.handle(step).signal(signal, self.given(step)).await;
        sent.unwrap();
    }

    async fn update(&self, step: &Value) {
        let update: Update<Any, Given, RawPayload> = Update::of_name(text(step, "name"));
        let options = UpdateOptions::new().update_id(text(step, "update_id"));
        let handle = self.handle(step);
        let started = handle.start_update(update, self.given(step), options).await;
        let ended = match started {
            Ok(started) => started.result().await,
            Err(error) => Err(error),
        };
        match ended {
            Ok(_) => assert_eq!(step["fails"], false, "{step}"),
            Err(UpdateError::Failed(_)) => assert_eq!(step["fails"], true, "{step}"),
            Err(error) => panic!("{step}: {error}"),
        }
    }

    async fn close(&self, step: &Value) {
        match self.handle(step).result().await {
            Ok(_) | Err(WorkflowError::Failed(_) | WorkflowError::Canceled { .. }) => {}
            Err(error) => panic!("{step}: {error}"),
        }
    }
}
