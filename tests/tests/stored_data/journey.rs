//! The workflow whose runs are stored. Its input lists its steps, so that a run can stop at any
//! step.

use super::LIMIT;
use std::time::Duration;
use steadfast_sdk::worker::{ShutdownHandle, WorkerError};
use steadfast_sdk::workflow::{self as wf, CancellationType, Shared, external};
use steadfast_sdk::{
    ActivityContext, Client, Failure, NexusOperation, Result, RetryPolicy, Worker, activities,
    workflow,
};
use tokio::task::JoinHandle;

/// The queue of the worker.
pub(crate) const QUEUE: &str = "journeys";
/// The queue whose tasks the test handles itself while a release is recorded.
pub(crate) const BY_HAND: &str = "by-hand";
/// A queue without workers while a release is recorded.
pub(crate) const CLOSED: &str = "closed";
/// The Nexus endpoint of [`TRIP`].
pub(crate) const ENDPOINT: &str = "agency";
/// Runs a journey of one step.
pub(crate) const TRIP: NexusOperation<String, Vec<String>> =
    NexusOperation::named("agency", "trip");
/// Longer than the age of any stored data.
const CENTURY: Duration = Duration::from_secs(100 * 365 * 86_400);

pub(crate) struct Office;

#[activities]
impl Office {
    #[activity]
    async fn pay(&self, amount: u64) -> Result<u64> {
        Ok(amount + 1)
    }

    #[activity]
    async fn second_try(&self, context: ActivityContext, amount: u64) -> Result<u64> {
        if context.info().attempt == 1 {
            return Err(Failure::application("Unlucky", "the first attempt fails"));
        }
        Ok(amount + 2)
    }
}

#[derive(Default)]
pub(crate) struct Journey {
    go: bool,
}

#[workflow]
impl Journey {
    #[run]
    pub(crate) async fn run(state: Shared<Self>, steps: Vec<String>) -> Result<Vec<String>> {
        let mut told = Vec::new();
        for (done, step) in steps.iter().enumerate() {
            let (step, what) = step.split_once(':').unwrap_or((step, ""));
            let number = what.parse().unwrap_or_default();
            let pay = |queue: &str| {
                wf::activity(Office::PAY, number)
                    .task_queue(queue)
                    .cancellation(CancellationType::WaitCancellationCompleted)
                    .start_to_close(CENTURY)
            };
            let outcome = match step {
                "pay" => pay(QUEUE).await?.to_string(),
                "pay-by-hand" => pay(BY_HAND).await?.to_string(),
                "pay-when-open" => pay(CLOSED).await?.to_string(),
                "second-try" => {
                    let twice = RetryPolicy {
                        initial_interval: Duration::from_secs(30),
                        ..RetryPolicy::attempts(3)
                    };
                    let paid = wf::activity(Office::SECOND_TRY, number).start_to_close(CENTURY);
                    paid.retry(twice).await?.to_string()
                }
                "wait" => {
                    state.wait_until(|journey| journey.go).await?;
                    "went".to_owned()
                }
                "nap" => {
                    wf::sleep(Duration::from_millis(number)).await?;
                    "slept".to_owned()
                }
                "child" => {
                    let child = wf::child(Journey::RUN, vec!["wait".to_owned()]).id(what);
                    child.await?.join(" ")
                }
                "call" => {
                    external::<Journey>(what).signal(Journey::GO, ()).await?;
                    format!("called {what}")
                }
                "stop" => {
                    external::<Journey>(what).cancel("no more").await?;
                    format!("stopped {what}")
                }
                "order" => {
                    let trip = wf::nexus_operation(ENDPOINT, TRIP, what.to_owned());
                    trip.await?.join(" ")
                }
                "again" => return wf::continue_as_new(steps[done + 1..].to_vec()),
                _ => return Err(Failure::application("Broken", step)),
            };
            told.push(outcome);
        }
        Ok(told)
    }

    #[signal]
    pub(crate) fn go(&mut self, (): ()) {
        self.go = true;
    }

    #[update]
    pub(crate) fn note(&mut self, text: String) -> Result<String> {
        Ok(text)
    }

    #[update]
    pub(crate) async fn arrive(state: Shared<Self>, place: String) -> Result<String> {
        state.wait_until(|journey| journey.go).await?;
        Ok(format!("arrived in {place}"))
    }
}

/// Waits for the end of a journey.
pub(crate) async fn result_of(client: &Client, id: &str) -> Vec<String> {
    let run = client.workflow::<Journey, Vec<String>>(id);
    let ended = tokio::time::timeout(LIMIT, run.result()).await;
    ended
        .unwrap_or_else(|_| panic!("{id} does not end"))
        .unwrap()
}

/// Workers that run.
pub(crate) struct Workers(Vec<(ShutdownHandle, Running)>);
type Running = JoinHandle<std::result::Result<(), WorkerError>>;

impl Workers {
    /// Starts an ordinary worker for each queue.
    pub(crate) fn on(client: &Client, queues: &[&str]) -> Self {
        Self::start(queues.iter().map(|queue| {
            let worker = Worker::builder(client, *queue).workflow::<Journey>();
            worker.activities(Office).build().unwrap()
        }))
    }

    pub(crate) fn start(workers: impl IntoIterator<Item = Worker>) -> Self {
        let start = |worker: Worker| (worker.shutdown_handle(), tokio::spawn(worker.run()));
        Self(workers.into_iter().map(start).collect())
    }

    pub(crate) async fn stop(self) {
        self.0.iter().for_each(|(handle, _)| handle.shutdown());
        for (_, worker) in self.0 {
            worker.await.unwrap().unwrap();
        }
    }
}
