//! Collects the results of a run, for the checkers.

use crate::archive::Archive;
use crate::log_story::{Logs, Shortened};
use crate::operation::{Answer, CallRequest, Journal, Operation, Outcome};
use crate::simulation::Met;
use crate::workload::receiver::Notification;
use prost::Message;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use steadfast_engine::Tables;
use steadfast_engine::read::history::{PAGE_BATCHES_MAX, forward};
use steadfast_engine::read::{namespace, resolve};
use steadfast_engine::tables::{Key, Record};
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_server::shard::View;

/// A broken guarantee.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The checker's name.
    pub checker: &'static str,
    /// A description of the violation.
    pub what: String,
}

impl Violation {
    #[must_use]
    pub fn new(checker: &'static str, what: impl Into<String>) -> Violation {
        Violation {
            checker,
            what: what.into(),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}: {}", self.checker, self.what)
    }
}

/// The final state of one workflow run.
#[derive(Debug, Clone, Default)]
pub struct FinalRun {
    pub workflow_id: String,
    pub run_id: String,
    /// The status in the workflow list (`WorkflowExecutionStatus`).
    pub status: i32,
    /// The whole history.
    pub events: Vec<HistoryEvent>,
}

/// The whole state of one replica.
#[derive(Debug, Clone)]
pub struct Replica {
    pub node: u64,
    /// Index of the last applied log entry.
    pub applied: u64,
    /// All records, ordered by key.
    pub records: Vec<(Key, Arc<Record>)>,
}

/// The progress of a node at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Observation {
    /// Virtual time.
    pub at: Duration,
    pub node: u64,
    /// The number of earlier starts of the node.
    pub life: u32,
    /// How often the node has replaced a damaged log. Its term was in that log.
    pub new_logs: u32,
    pub term: u64,
    /// Index of the last entry in its log.
    pub last: u64,
    /// The highest index that the node knows to be committed.
    pub committed: u64,
    /// The highest index that the node has applied.
    pub applied: u64,
    /// The last index in the node's snapshot.
    pub snapshot: u64,
    /// The last index that the node has purged from its log.
    pub purged: u64,
}

impl Observation {
    /// Returns whether both observations differ only in their time.
    #[must_use]
    pub fn is_as_far(&self, now: &Observation) -> bool {
        Observation {
            at: now.at,
            ..*self
        } == *now
    }
}

/// The signals around the time to which a lost cluster was restored. All times are since 1970.
#[derive(Debug, Clone)]
pub struct Restored {
    pub until: Duration,
    /// When the lost cluster acknowledged each signal. The signals have the numbers from 0 on.
    pub acknowledged: Vec<Duration>,
    /// The number and the time of each signal in the restored history.
    pub signals: Vec<(usize, Duration)>,
}

/// The input of all checkers.
#[derive(Debug, Clone, Default)]
pub struct Evidence {
    /// The calls of clients and workers.
    pub journal: Journal,
    /// The requests that the receiver of notifications got.
    pub notifications: Vec<Notification>,
    /// All runs, read from the first replica.
    pub runs: Vec<FinalRun>,
    /// All replicas, read after all of them had applied the same entries.
    pub replicas: Vec<Replica>,
    /// Times at which a new leader was first seen.
    pub led_since: Vec<Duration>,
    /// The rate of the fastest monotonic clock of a node, relative to true time. Nodes measure durations
    /// with this clock. (Wrong wall clocks do not matter: they never make a timer fire early.)
    pub fastest_clock: f64,
    /// Whether a node's monotonic clock ran slower than true time.
    pub a_clock_ran_slow: bool,
    /// How often each fault happened, by name.
    pub faults: BTreeMap<String, u32>,
    /// How often each rare situation occurred.
    pub situations: Met,
    /// The progress of all nodes, ordered by time. Has an entry for each change.
    pub observations: Vec<Observation>,
    /// The committed entries of all nodes, read from their log files.
    pub logs: Logs,
    /// Logs that were shorter after a start than before.
    pub shortened: Vec<Shortened>,
    /// Errors that the engine's own check finds in a replica's state, with the node's id.
    pub unsound: Vec<(u64, String)>,
    /// Positions in `runs` by run id. Filled at the first use.
    pub index: OnceLock<BTreeMap<String, usize>>,
    /// Runs of SDK workers that the SDK does not replay to the same commands, with the difference.
    pub replays: Vec<String>,
    /// Whether the namespace has moved from another cluster. Such a run has no batch jobs and no
    /// notifications, and its limits end with the move.
    pub has_moved: bool,
    /// Whether some workflows had not finished when the evidence was read.
    pub unended: bool,
    /// Virtual time during which clients sent requests.
    pub lasted: Duration,
    /// `None` without an object store.
    pub archive: Option<Archive>,
    /// `None` unless the cluster was restored to a time.
    pub restored: Option<Restored>,
}

/// Observations of workers and nodes can differ in time by less than this.
pub(crate) const OBSERVATION_TOLERANCE: Duration = Duration::from_millis(50);
/// Cluster time stops while there is no leader, and catches up afterwards (10 % faster, or in steps). It
/// is not compared with true time for this long after a change of leader.
const CATCH_UP_TIME: Duration = Duration::from_secs(20);

/// Limits the scan of a replica. No simulation makes this many records.
const RECORDS_MAX: usize = 10_000_000;

impl Replica {
    /// Reads all records of a node.
    ///
    /// # Errors
    /// Fails if the store cannot be read.
    pub fn read(node: u64, view: &View) -> Result<Replica, Violation> {
        let records = view
            .scan(&[], &[0xff; 64], RECORDS_MAX, false)
            .map_err(|fault| Violation::new("state_is_readable", fault.to_string()))?;
        Ok(Replica {
            node,
            applied: view.applied(),
            records,
        })
    }
}

impl FinalRun {
    /// Reads a run's history. Returns `None` if it has moved to the object store.
    ///
    /// # Errors
    /// Fails if the run does not exist or its history cannot be read.
    pub fn read(
        view: &View,
        workflow_id: &str,
        run_id: &str,
        status: i32,
    ) -> Result<Option<FinalRun>, Violation> {
        let found = |what: &dyn fmt::Display| {
            Violation::new(
                "listed_runs_are_readable",
                format!("{workflow_id} {run_id}: {what}"),
            )
        };
        let number = namespace::by_name(view, crate::workload::NAMESPACE)
            .map_err(|fault| found(&fault))?
            .ok_or_else(|| found(&"no namespace"))?
            .number;
        let run = resolve(view, number, workflow_id, run_id)
            .map_err(|fault| found(&fault))?
            .map_err(|refusal| found(&refusal))?;
        if run.is_moved() {
            return Ok(None);
        }
        let mut events = Vec::new();
        let mut from = Some(1);
        while let Some(first) = from {
            let page = forward(view, &run, first, run.next_event_id - 1, PAGE_BATCHES_MAX)
                .map_err(|fault| found(&fault))?;
            let history = History::decode(page.events).map_err(|error| found(&error))?;
            events.extend(history.events);
            from = page.next;
        }
        Ok(Some(FinalRun {
            workflow_id: workflow_id.to_owned(),
            run_id: run_id.to_owned(),
            status,
            events,
        }))
    }
}

impl Evidence {
    /// Returns all successful calls with their answers.
    pub fn acknowledged(&self) -> impl Iterator<Item = (&Operation, &CallRequest, &Answer)> {
        self.journal
            .operations
            .iter()
            .filter_map(|operation| match &operation.outcome {
                Outcome::Acknowledged(answer) => Some((operation, &operation.asked, answer)),
                Outcome::Refused(_) | Outcome::Unknown(_) => None,
            })
    }

    /// Returns whether cluster time followed true time between two moments, within the 10 % by which
    /// wall clocks may steer it. A leader with slow clocks falls behind by more than that, and sometimes
    /// steps forward by a second.
    #[must_use]
    pub fn is_comparable(&self, from: Duration, to: Duration) -> bool {
        let from = from.saturating_sub(CATCH_UP_TIME);
        !self.a_clock_ran_slow && !self.led_since.iter().any(|at| (from..to).contains(at))
    }

    /// Returns the run with an id.
    #[must_use]
    pub fn run(&self, run_id: &str) -> Option<&FinalRun> {
        let index = self.index.get_or_init(|| {
            let runs = self.runs.iter().enumerate();
            runs.map(|(at, run)| (run.run_id.clone(), at)).collect()
        });
        self.runs.get(*index.get(run_id)?)
    }

    pub fn runs_of(&self, workflow_id: &str) -> impl Iterator<Item = &FinalRun> {
        self.runs
            .iter()
            .filter(move |run| run.workflow_id == workflow_id)
    }
}
