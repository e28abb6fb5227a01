//! The cluster of a test.

use crate::TestError;
use crate::at::{At, Due, Hold, Times};
use crate::calls::Calls;
use crate::config;
use crate::driver::{Ask, Driver, Plan};
use crate::embedded::Embedded;
use crate::faults::{Faults, Gate};
use crate::local::Local;
use crate::mock::Mocks;
use crate::patience::Patience;
use crate::stall_watch::StallWatch;
use crate::workers::{RunningWorker, Workers};
use std::fmt::Display;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use steadfast_engine::Timestamp;
use steadfast_sdk::worker::WorkerBuilder;
use steadfast_sdk::{Activity, Client, ClientOptions, RawClient, Worker};
use steadfast_server::clock::{Clock, VirtualClock};
use steadfast_server::notification::Secrets;
use tokio::sync::{mpsc, oneshot};
use tokio::task::AbortHandle;
use uuid::Uuid;

/// The namespace of all calls.
pub(crate) const NAMESPACE: &str = "default";
/// Limits each call that sets up the cluster.
const CALL_LIMIT: Duration = Duration::from_secs(30);
/// The start of virtual time, since 1970: 2026-01-01, midnight UTC, a Thursday. It is the same in every run, so
/// that a test with calendars or cron gives the same result each day.
const BEGIN_NANOS: i64 = 1_767_225_600_000_000_000;
/// The pause between two looks at a history, to find the event after which a worker dies. Only on real nodes.
const DEATH_LOOK: Duration = Duration::from_millis(10);

/// A cluster for one test: the production engine with a virtual clock, or three real nodes. Dropping it stops
/// it.
#[derive(Debug)]
pub struct TestCluster {
    client: Client,
    client_options: ClientOptions,
    calls: Calls,
    addresses: Vec<String>,
    workers: Workers,
    times: Times,
    patience: Patience,
    mocks: Mocks,
    faults: Arc<Faults>,
    nodes: Nodes,
}

#[derive(Debug)]
enum Nodes {
    Virtual {
        node: Embedded,
        clock: Arc<VirtualClock>,
        asks: mpsc::UnboundedSender<Ask>,
        driver: AbortHandle,
    },
    Local {
        nodes: Local,
        begin: Instant,
    },
}

impl TestCluster {
    /// Starts one node inside this process with a virtual clock. The clock moves only when the cluster is idle
    /// and the test waits for something. It starts at 2026-01-01, midnight UTC.
    ///
    /// # Errors
    /// [`TestError`] if the node does not start.
    pub async fn start_virtual() -> Result<TestCluster, TestError> {
        let clock = Arc::new(VirtualClock::standing_at(Timestamp(BEGIN_NANOS)));
        let node = Embedded::start(clock.clone()).await?;
        let addresses = vec![node.address.clone()];
        let patience = Patience::default();
        let calls = Calls::new(patience.clone());
        let client = client(&addresses, &calls).await?;
        let (workers, times) = (Workers::default(), Times::new(patience.clone()));
        let faults = Arc::new(Faults::new(client.raw().clone(), workers.clone()));
        // Unbounded, because a test has only a few open requests at a time.
        let (asks, asked) = mpsc::unbounded_channel();
        let driver = Driver {
            shard: node.shard.clone(),
            clock: clock.clone(),
            workers: workers.clone(),
            calls: calls.clone(),
            times: times.clone(),
            faults: faults.clone(),
            asks: asked,
            plan: Plan::default(),
            stall_watch: StallWatch::new(client.raw().clone(), patience.clone()),
        };
        let driver = node.runtime.spawn(driver.run()).abort_handle();
        let nodes = Nodes::Virtual {
            node,
            clock,
            asks,
            driver,
        };
        Ok(TestCluster {
            client,
            client_options: ClientOptions::default(),
            calls,
            addresses,
            workers,
            times,
            patience,
            mocks: Mocks::default(),
            faults,
            nodes,
        })
    }

    /// Starts three real nodes inside this process, in real time, on loopback. Their files are in a temporary
    /// folder.
    ///
    /// # Errors
    /// [`TestError`] if the nodes do not start.
    pub async fn start_local() -> Result<TestCluster, TestError> {
        let begin = Instant::now();
        let nodes = Local::start().await?;
        let addresses = nodes.addresses.clone();
        let calls = Calls::default();
        let client = client(&addresses, &calls).await?;
        let workers = Workers::default();
        let faults = Arc::new(Faults::new(client.raw().clone(), workers.clone()));
        Ok(TestCluster {
            client,
            client_options: ClientOptions::default(),
            calls,
            addresses,
            workers,
            times: Times::default(),
            patience: Patience::default(),
            mocks: Mocks::default(),
            faults,
            nodes: Nodes::Local { nodes, begin },
        })
    }

    /// Sets the data converter, the interceptors and the retries of the cluster's client, and of all workers
    /// that are built later.
    #[must_use]
    pub fn with_client_options(mut self, options: ClientOptions) -> Self {
        let counted = options.clone().interceptor(self.calls.clone());
        self.client = Client::new(self.client.raw().clone(), counted);
        self.client_options = options;
        self
    }

    /// Sets a key of the dynamic configuration to a value in JSON, as `steadfast cluster config set` does.
    /// The value is in force when the call returns.
    ///
    /// # Errors
    /// [`TestError::Config`] with the name of an invalid field, or [`TestError::NoLeader`].
    pub async fn set_config(&self, key: &str, json: &str) -> Result<(), TestError> {
        let _hold = self.hold();
        let leader = match &self.nodes {
            Nodes::Virtual { .. } => 0,
            Nodes::Local { nodes, .. } => nodes.leader(None).await?,
        };
        config::set(&self.addresses[leader], key, json).await
    }

    /// Gives the nodes the secret that signs notifications: `whsec_` and 24 to 64 bytes in Base64. Call it
    /// before you set `steadfast.notifications`.
    ///
    /// # Errors
    /// [`TestError::Config`] if the secret has another form.
    pub fn set_notification_secret(&self, secret: &str) -> Result<(), TestError> {
        let shards = match &self.nodes {
            Nodes::Virtual { node, .. } => std::slice::from_ref(&node.shard),
            Nodes::Local { nodes, .. } => &nodes.shards,
        };
        for shard in shards {
            Secrets::parse(secret)
                .map_err(TestError::Config)?
                .give_to(shard);
        }
        Ok(())
    }

    /// Returns a client of the cluster. A virtual clock moves while the client waits for a result or an
    /// update. It does not notice raw calls.
    #[must_use]
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Starts to build a worker of a task queue, with a client and an identity of its own.
    ///
    /// # Panics
    /// Panics outside of a tokio runtime.
    #[must_use]
    pub fn worker(&self, task_queue: impl Into<String>) -> WorkerBuilder {
        let raw = RawClient::new(&self.addresses, NAMESPACE, self.addresses.len());
        let raw = raw.expect("the cluster's own client has the same addresses");
        // The driver compares the polls of each identity, so each worker needs its own identity.
        let identity = Uuid::new_v4().to_string();
        let options = self.client_options.clone().identity(identity);
        let client = Client::new(raw, options);
        Worker::builder(&client, task_queue).interceptor(self.mocks.clone())
    }

    /// Runs a worker on the current tokio runtime.
    ///
    /// # Panics
    /// Panics outside of a tokio runtime.
    pub fn run(&self, worker: Worker) -> RunningWorker {
        let number = self.workers.number();
        let gate = Arc::new(Gate {
            faults: self.faults.clone(),
            worker: number,
        });
        worker.judge_answers(gate);
        self.workers
            .add(number, worker.stand(), worker.shutdown_handle());
        let workers = self.workers.clone();
        let ended = tokio::spawn(async move {
            let ended = worker.run().await;
            workers.forget(number);
            ended
        });
        RunningWorker::new(self.workers.clone(), number, ended)
    }

    /// Returns the cluster's time.
    #[must_use]
    pub fn now(&self) -> SystemTime {
        match &self.nodes {
            Nodes::Virtual { clock, .. } => {
                SystemTime::UNIX_EPOCH + Duration::from_nanos(clock.wall().0.unsigned_abs())
            }
            Nodes::Local { .. } => SystemTime::now(),
        }
    }

    /// Moves the virtual clock by `by`. Timers and time-outs fire in order, and the cluster does everything
    /// that they make possible before the clock moves on.
    ///
    /// # Errors
    /// [`TestError::RealTime`] on real nodes, [`TestError::Ended`] if the node failed.
    pub async fn advance(&self, by: Duration) -> Result<(), TestError> {
        let Nodes::Virtual { asks, .. } = &self.nodes else {
            return Err(TestError::RealTime);
        };
        let (done, is_done) = oneshot::channel();
        let asked = asks.send(Ask::Advance { by, done });
        asked.map_err(|_| TestError::Ended)?;
        let is_done = self.patience.wait_for(is_done).await;
        let is_done = is_done.map_err(TestError::GivenUp)?;
        is_done.map_err(|_| TestError::Ended)
    }

    /// Stops the virtual clock until the returned value is dropped. Use it if a test does several things at the
    /// same virtual time and pauses between them. It has no effect on real nodes.
    pub fn hold(&self) -> Hold {
        self.times.hold()
    }

    /// Limits how long a test may wait, in real time, while nothing happens. Default: 30 s. Then all waits of
    /// the test return an error that says what blocks them. After a sixth of the time, a line on standard
    /// error says the same. It has no effect on real nodes.
    pub fn give_up_after(&self, limit: Duration) {
        self.patience.set_limit(limit);
    }

    /// Runs `what` at the time `after` the start of the cluster, on the current tokio runtime. The virtual
    /// clock stops while it runs. Await the returned value for the result.
    ///
    /// # Panics
    /// Panics outside of a tokio runtime.
    pub fn at<F, T, E>(&self, after: Duration, what: F) -> At<T, E>
    where
        F: Future<Output = Result<T, E>> + Send + 'static,
        T: Send + 'static,
        E: Display + Send + 'static,
    {
        let (due, at) = self.times.spawn(what);
        match &self.nodes {
            // If the driver has ended, this drops `due`, and `at` returns an error.
            Nodes::Virtual { asks, .. } => drop(asks.send(Ask::At { after, due })),
            Nodes::Local { begin, .. } => start_at(*begin + after, due, self.times.clone()),
        }
        at
    }

    /// Lets the virtual clock move while this activity runs. Without it, the clock waits for the activity.
    /// Use it for activities that should time out.
    pub fn time_passes_during<I, O>(&self, activity: Activity<I, O>) {
        self.faults.pass_during(activity.name());
    }

    /// Runs the next attempt of this activity, but drops its answer. Then the time-outs of the activity decide.
    pub fn lose_answer_of<I, O>(&self, activity: Activity<I, O>) {
        self.faults.lose_answer_of(activity.name());
    }

    /// Kills the worker of a workflow when the history reaches this event. That is the worker that handles the
    /// workflow at that time, before it can answer. If no worker has a task, it is the one that answered last.
    pub fn kill_worker_after_event(&self, workflow_id: &str, event_id: i64) {
        self.faults.kill_after_event(workflow_id, event_id);
        if let Nodes::Local { .. } = &self.nodes {
            let faults = Arc::downgrade(&self.faults);
            tokio::spawn(async move {
                while let Some(faults) = faults.upgrade()
                    && faults.some_may_die()
                {
                    faults.kill_due_workers().await;
                    tokio::time::sleep(DEATH_LOOK).await;
                }
            });
        }
    }

    /// Makes another node the leader. A virtual cluster has one node, which resigns and leads again: open
    /// polls, queries and calls end, and the leader's memory is built anew.
    ///
    /// # Errors
    /// [`TestError::LeaderStays`] or [`TestError::NoLeader`].
    pub async fn change_leader(&self) -> Result<(), TestError> {
        match &self.nodes {
            Nodes::Virtual { node, .. } => match node.shard.renew_office().await {
                true => Ok(()),
                false => Err(TestError::NoLeader),
            },
            Nodes::Local { nodes, .. } => nodes.change_leader().await,
        }
    }

    /// Stops the cluster. Reports mocks that panicked, and failures of [`TestCluster::at`] that nobody awaited.
    ///
    /// # Errors
    /// [`TestError::Mocks`] or [`TestError::At`].
    pub async fn stop(self) -> Result<(), TestError> {
        let outcome = self.outcome();
        drop(self);
        outcome
    }

    /// Returns the failures that were not reported yet.
    fn outcome(&self) -> Result<(), TestError> {
        let (panics, failed) = (self.mocks.take_panics(), self.times.take_failed());
        match (panics.is_empty(), failed.is_empty()) {
            (false, _) => Err(TestError::Mocks(panics)),
            (true, false) => Err(TestError::At(failed)),
            (true, true) => Ok(()),
        }
    }
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        if let Nodes::Virtual { driver, .. } = &self.nodes {
            driver.abort();
        }
        if let Err(error) = self.outcome()
            && !std::thread::panicking()
        {
            panic!("{error}");
        }
    }
}

fn start_at(at: Instant, due: Due, times: Times) {
    tokio::spawn(async move {
        tokio::time::sleep_until(at.into()).await;
        due.start(&times);
    });
}

async fn client(addresses: &[String], calls: &Calls) -> Result<Client, TestError> {
    let raw = RawClient::connect(addresses, NAMESPACE, CALL_LIMIT).await?;
    let options = ClientOptions::new().interceptor(calls.clone());
    Ok(Client::new(raw, options))
}
