//! Measures how fast a cluster is while something is wrong. A steady load runs through `steadfast proxy`
//! while the cluster passes through several states. Each state has a row with the clients' measurements.

mod load;
mod sheet;
mod state;

pub use sheet::Row;
pub use state::{STATES, State};

use super::cluster::{Cluster, Plan, READY};
use super::disk::IMAGE_BYTES;
use super::front_door::FrontDoor;
use super::machine::Machine;
use super::nemesis::Failure;
use super::{TestMachineError, io};
use load::Load;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// How long the load runs before the state begins.
const STEADY: Duration = Duration::from_secs(2);
/// A healthy cluster must have a leader within this time.
const LEADER_WITHIN: Duration = Duration::from_secs(30);
/// How much longer than planned a load may take, until all open workflows have finished or failed.
const LATE: Duration = Duration::from_secs(90);
const LOOK: Duration = Duration::from_millis(100);
/// The time limit for filling the cluster with data.
const FILLED_WITHIN: Duration = Duration::from_secs(900);
/// The disk size relative to the data: room for the log, the state files and a merge.
const DISK_FACTOR: u64 = 6;
/// Tells libfaketime to show the true wall clock.
const RIGHT: &str = "+0";

/// The options of a measurement.
#[derive(Debug, Clone)]
pub struct RunOptions {
    /// The states to measure. Empty means all states.
    pub states: Vec<State>,
    /// The duration of each state.
    pub lasts: Duration,
    /// The number of workflows to start in a second.
    pub rate: u32,
    /// The size of the inputs and results that the nodes hold before a disk is lost.
    pub fill_bytes: u64,
    /// The seed that chooses the affected nodes.
    pub seed: u64,
    /// The folder for logs and disks.
    pub out: PathBuf,
    /// The path of the `steadfast` program.
    pub binary: PathBuf,
}

/// Measures all chosen states and returns a row for each.
///
/// # Errors
/// Fails if the test machine has an error.
pub async fn measure(options: &RunOptions, say: fn(&str)) -> Result<Vec<Row>, TestMachineError> {
    let scratch = options.out.join("disks");
    std::fs::create_dir_all(&scratch).map_err(io(scratch.display().to_string()))?;
    let mut machine = Machine::probe(&scratch, &options.binary)?;
    machine.fake_time = Err("no state needs it".into());
    let mut chance = ChaCha8Rng::seed_from_u64(options.seed);
    let plan = Plan {
        nodes: 3,
        seed: chance.random(),
        binary: &options.binary,
        machine: &machine,
        scratch: &scratch,
        logs: &options.out,
        began: Instant::now(),
        disk_bytes: IMAGE_BYTES + DISK_FACTOR * options.fill_bytes,
        store: None,
    };
    let cluster = Cluster::start(&plan).await?;
    let addresses: Vec<_> = cluster.hosts.iter().map(|host| &host.addresses).collect();
    let door = FrontDoor::open(&options.binary, &options.out, &addresses)?;
    let mut rig = Rig {
        cluster,
        chance,
        door,
        filled: String::new(),
    };
    let mut rows = Vec::new();
    for state in options.states.iter().copied() {
        let row = match state.missing(&machine) {
            Some(why) => Row::not_here(state, why),
            None => rig.row(options, state).await?,
        };
        say(&row.line(rows.first()));
        if let Some(error) = row.last_error() {
            say(&format!("  last error: {error}"));
        }
        rows.push(row);
    }
    Ok(rows)
}

struct Rig {
    cluster: Cluster,
    chance: ChaCha8Rng,
    door: FrontDoor,
    /// Describes how the cluster was filled. Empty before that.
    filled: String,
}

impl Rig {
    async fn row(&mut self, options: &RunOptions, state: State) -> Result<Row, TestMachineError> {
        if let Err(failure) = self.mend().await {
            return failed_row(state, failure);
        }
        if state.is_full_of_state()
            && self.filled.is_empty()
            && let Err(failure) = self.fill(options).await
        {
            return failed_row(state, failure);
        }
        let before = self.terms();
        let mut load = Load::start(&self.door, options, state)?;
        let told_of = self.pass(options, state, &mut load).await;
        let measured = load.ended();
        let happened = match told_of {
            Ok(happened) => happened,
            Err(failure) => return failed_row(state, failure),
        };
        let leaders = self.terms().saturating_sub(before);
        Ok(match measured? {
            Some(measured) => Row::of(state, measured, happened, leaders),
            None => Row::failed(state, "the load did not end".into()),
        })
    }

    /// Fills the cluster with workflow data.
    async fn fill(&mut self, options: &RunOptions) -> Result<(), Failure> {
        let began = Instant::now();
        let mut load = Load::fill(&self.door, options)?;
        while load.runs()? && began.elapsed() < FILLED_WITHIN {
            sleep(LOOK).await;
        }
        let done = load.ended()?.is_some_and(|filled| filled.failed == 0);
        if !done {
            let what = "the cluster could not be filled".to_owned();
            return Err(crate::evidence::Violation::new("much_state_fits", what).into());
        }
        let took = began.elapsed().as_secs_f64();
        let occupied = self.cluster.occupied_hosts().into_iter();
        let used = occupied.map(|at| {
            let used = self.cluster.hosts[at].disk.used();
            format!("{:.2}", used as f64 / 1e9)
        });
        self.filled = format!(
            "{:.2} GB of inputs and results written in {took:.0} s; the disks hold {} GB",
            options.fill_bytes as f64 / 1e9,
            used.collect::<Vec<_>>().join(", ")
        );
        Ok(())
    }

    /// Brings about a state and waits until the load has ended.
    async fn pass(
        &mut self,
        options: &RunOptions,
        state: State,
        load: &mut Load,
    ) -> Result<String, Failure> {
        let until = Instant::now() + STEADY + options.lasts + LATE;
        sleep(STEADY).await;
        let happened = self.enter_state(state, options, load).await?;
        while load.runs()? && Instant::now() < until {
            sleep(LOOK).await;
        }
        Ok(happened)
    }

    /// Returns the number of terms that had a leader so far.
    fn terms(&self) -> usize {
        self.cluster.watch.seen().led_since.len()
    }

    /// Ends all faults, starts all nodes, and waits for a leader.
    async fn mend(&mut self) -> Result<(), Failure> {
        if let Some(switch) = &self.cluster.switch {
            switch.heal();
        }
        for at in self.cluster.occupied_hosts() {
            let host = &mut self.cluster.hosts[at];
            host.go_on();
            if host.may_end {
                host.kill()?;
            }
            host.disk.free();
            host.limit_disk(None)?;
            host.set_clock(RIGHT)?;
            host.may_end = false;
            if !host.runs()
                && let Some(node) = host.node
            {
                self.cluster.start_node(at, node)?;
            }
        }
        for at in self.cluster.occupied_hosts() {
            self.serves(at).await?;
        }
        let until = Instant::now() + LEADER_WITHIN;
        while self.leader().is_none() && Instant::now() < until {
            sleep(LOOK).await;
        }
        Ok(())
    }

    async fn serves(&mut self, at: usize) -> Result<(), Failure> {
        if self.cluster.ready(at, READY).await? {
            return Ok(());
        }
        let node = self.cluster.hosts[at].node.unwrap_or_default();
        let what = format!("node {node}: {}", self.cluster.last_words(node));
        Err(crate::evidence::Violation::new("nodes_start", what).into())
    }
}

/// Returns a row that reports a violation. Errors of the test machine end the measurement.
fn failed_row(state: State, failure: Failure) -> Result<Row, TestMachineError> {
    match failure {
        Failure::Violation(violation) => Ok(Row::failed(state, violation.to_string())),
        Failure::Trouble(trouble) => Err(trouble),
    }
}
