//! Connects clients and workers to the nodes and records their calls in the journal.

use super::transport::{Channels, Transport, Workflow};
use crate::operation::{ANSWER_LOST, CallRequest, Journal, Outcome};
use crate::simulation::{NodeAccess, NodeDirectory, Trace};
use parking_lot::{Mutex, MutexGuard};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use tonic::{Code, Request, Response, Status};

/// The pause before a caller looks for a leader again.
const PAUSE: Duration = Duration::from_millis(50);

/// How much longer than its deadline a caller waits for a paused node.
const GRACE: Duration = Duration::from_secs(1);

/// The behaviour of callers and their connections, drawn from the seed.
#[derive(Debug, Clone, Copy)]
pub struct Habits {
    /// The longest delay of a request or an answer.
    pub delay: Duration,
    /// The probability that an answer is lost.
    pub answer_lost: f64,
    /// The probability that a call goes to a random node instead of the leader.
    pub astray: f64,
    /// The probability that a worker dies during a task.
    pub dies: f64,
    /// The probability that a worker is too slow for a task.
    pub slow: f64,
    /// The probability that an activity fails.
    pub fails: f64,
    /// The mean pause of a client between calls.
    pub pause: Duration,
}

impl Habits {
    /// Returns the habits of callers without faults, for the end of a run.
    #[must_use]
    pub fn calm(self) -> Habits {
        Habits {
            delay: Duration::from_millis(2),
            answer_lost: 0.0,
            astray: 0.0,
            dies: 0.0,
            slow: 0.0,
            fails: 0.0,
            pause: Duration::from_millis(200),
        }
    }
}

/// The connection of one client or worker to the cluster.
#[derive(Debug)]
pub struct Caller {
    transport: Transport,
    trace: Trace,
    seed: u64,
    chance: Mutex<ChaCha8Rng>,
    journal: Arc<Mutex<Journal>>,
    habits: Arc<Mutex<Habits>>,
}

impl Caller {
    /// Creates the first caller. All others are forks of it.
    #[must_use]
    pub fn new(seed: u64, transport: Transport, habits: Habits, trace: &Trace) -> Caller {
        Caller {
            transport,
            trace: trace.clone(),
            seed,
            chance: Mutex::new(ChaCha8Rng::seed_from_u64(seed)),
            journal: Arc::default(),
            habits: Arc::new(Mutex::new(habits)),
        }
    }

    /// Returns a caller with the same journal and habits, and its own random numbers.
    #[must_use]
    pub fn fork(&self, number: u64) -> Caller {
        let seed = self.seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ number;
        Caller {
            transport: self.transport.clone(),
            trace: self.trace.clone(),
            seed,
            chance: Mutex::new(ChaCha8Rng::seed_from_u64(seed)),
            journal: self.journal.clone(),
            habits: self.habits.clone(),
        }
    }

    /// Changes the habits of all forks.
    pub fn set_habits(&self, habits: Habits) {
        *self.habits.lock() = habits;
    }

    /// Returns the habits of all forks.
    #[must_use]
    pub fn habits(&self) -> Habits {
        *self.habits.lock()
    }

    /// Returns the journal of all forks.
    pub fn journal(&self) -> MutexGuard<'_, Journal> {
        self.journal.lock()
    }

    /// Returns the virtual time since the start of the run.
    #[must_use]
    pub fn now(&self) -> Duration {
        self.trace.elapsed()
    }

    pub(super) fn chance(&self) -> MutexGuard<'_, ChaCha8Rng> {
        self.chance.lock()
    }

    pub(super) fn happens(&self, probability: f64) -> bool {
        self.chance().random_bool(probability)
    }

    /// Returns a random time between zero and twice the mean.
    pub(super) fn random_duration(&self, mean: Duration) -> Duration {
        mean.mul_f64(2.0 * self.chance().random::<f64>())
    }

    /// Returns the random delay of a request or an answer.
    fn random_delay(&self, habits: Habits) -> Duration {
        habits.delay.mul_f64(self.chance().random::<f64>())
    }

    /// Records a call before it is sent. The outcome is unknown until [`Caller::record_outcome`], and
    /// stays unknown if the caller dies during the call.
    pub(super) fn begin_call(&self, asked: CallRequest) -> UnfinishedCall {
        let invoked = self.now();
        UnfinishedCall(self.journal().begin_call(invoked, asked))
    }

    /// Records the outcome of a call.
    pub(super) fn record_outcome(&self, call: UnfinishedCall, outcome: Outcome) {
        let returned = self.now();
        let mut journal = self.journal();
        // The index is valid, because the journal never shrinks.
        let operation = &mut journal.operations[call.0];
        (operation.returned, operation.outcome) = (returned, outcome);
        self.trace.line(|| {
            let (invoked, asked) = (operation.invoked, &operation.asked);
            format!("call since {invoked:?} {asked:?} {:?}", operation.outcome)
        });
    }

    /// Chooses a node. In a simulation, also returns the access to it. Returns `None` if there is no
    /// node to call.
    fn choose_node(&self) -> Option<(Workflow, Option<NodeAccess>)> {
        match &self.transport {
            Transport::Decoded(directory) => {
                let access = self.choose_access(directory)?;
                let node = Workflow::Decoded(access.shard.clone(), access.raft.clone());
                Some((node, Some(access)))
            }
            Transport::Channels(channels) => {
                let address = self.choose_address(channels)?;
                Some((channels.to(&address)?, None))
            }
        }
    }

    /// Returns the address of the known leader, or sometimes of a random node.
    fn choose_address(&self, channels: &Channels) -> Option<String> {
        let known = channels.addresses().clone();
        let leader = known.leader.and_then(|leader| known.nodes.get(&leader));
        match leader {
            Some(address) if !self.happens(self.habits().astray) => Some(address.clone()),
            Some(_) | None if known.nodes.is_empty() => None,
            Some(_) | None => {
                let at = self.chance().random_range(0..known.nodes.len());
                known.nodes.values().nth(at).cloned()
            }
        }
    }

    /// Returns the gRPC addresses of all nodes. Empty in a simulation.
    #[must_use]
    pub fn addresses(&self) -> Vec<String> {
        match &self.transport {
            Transport::Decoded(_) => Vec::new(),
            Transport::Channels(channels) => channels.addresses().nodes.values().cloned().collect(),
        }
    }

    fn choose_access(&self, directory: &NodeDirectory) -> Option<NodeAccess> {
        let nodes = directory.all();
        let leading: Vec<&NodeAccess> =
            nodes.iter().filter(|node| node.shard.is_leader()).collect();
        if nodes.is_empty() || leading.is_empty() && !self.happens(0.1) {
            return None;
        }
        if leading.is_empty() || self.happens(self.habits().astray) {
            let at = self.chance().random_range(0..nodes.len());
            return nodes.get(at).cloned();
        }
        let at = self.chance().random_range(0..leading.len());
        leading.get(at).map(|node| (*node).clone())
    }

    /// Sends one request to a node. The answer may be delayed or lost.
    pub(super) async fn call<R, T, A>(
        &self,
        within: Duration,
        request: R,
        send: impl FnOnce(Workflow, Request<R>) -> A,
    ) -> Result<T, CallFailure>
    where
        A: Future<Output = Result<Response<T>, Status>>,
    {
        let Some((node, access)) = self.choose_node() else {
            sleep(PAUSE).await;
            return Err(CallFailure::Unknown("no leader".into()));
        };
        let habits = self.habits();
        sleep(self.random_delay(habits)).await;
        let mut request = Request::new(request);
        request.set_timeout(within);
        // tonic also ends a call at its deadline.
        let asked = timeout(within, Box::pin(send(node, request)));
        let through = async {
            if let Some(access) = &access {
                access.wait_until_unpaused().await;
            }
            let answer = asked.await;
            if let Some(access) = &access {
                access.wait_until_unpaused().await;
            }
            answer
        };
        let through = timeout(within + GRACE, through);
        // Only simulated nodes need this: over gRPC, a broken connection ends the call.
        let life = access
            .as_ref()
            .map(|access| access.life.clone())
            .unwrap_or_default();
        let answer = match life.run_until_cancelled(through).await {
            None => return Err(CallFailure::Unknown("the node is gone".into())),
            Some(Err(_)) => return Err(CallFailure::Unknown("the node stands still".into())),
            Some(Ok(Err(_))) => return Err(CallFailure::Unknown("no answer in time".into())),
            Some(Ok(Ok(answer))) => answer,
        };
        if self.happens(habits.answer_lost) {
            let lost = match answer {
                Ok(_) => ANSWER_LOST,
                Err(_) => "the answer is lost",
            };
            return Err(CallFailure::Unknown(lost.into()));
        }
        sleep(self.random_delay(habits)).await;
        answer
            .map(Response::into_inner)
            .map_err(CallFailure::from_status)
    }
}

/// The position of an unfinished call in the journal.
#[derive(Debug)]
pub(super) struct UnfinishedCall(usize);

/// The reason why a call failed.
#[derive(Debug, Clone)]
pub(super) enum CallFailure {
    /// The cluster did not carry out the request.
    Refused(Code, String),
    /// The cluster may have carried out the request.
    Unknown(String),
}

impl CallFailure {
    fn from_status(status: Status) -> CallFailure {
        let message = status.message().to_owned();
        // A status with a source was created by the client, because the connection failed.
        if std::error::Error::source(&status).is_some() {
            return CallFailure::Unknown(message);
        }
        match status.code() {
            code @ (Code::InvalidArgument
            | Code::NotFound
            | Code::AlreadyExists
            | Code::PermissionDenied
            | Code::FailedPrecondition
            | Code::OutOfRange
            | Code::Unimplemented
            | Code::Internal
            | Code::DataLoss
            | Code::Unauthenticated
            | Code::ResourceExhausted) => CallFailure::Refused(code, message),
            Code::Ok
            | Code::Cancelled
            | Code::Unknown
            | Code::DeadlineExceeded
            | Code::Aborted
            | Code::Unavailable => CallFailure::Unknown(message),
        }
    }
}

impl From<CallFailure> for Outcome {
    fn from(failed: CallFailure) -> Outcome {
        match failed {
            CallFailure::Refused(code, message) => Outcome::Refused(format!("{code:?}: {message}")),
            CallFailure::Unknown(message) => Outcome::Unknown(message),
        }
    }
}
