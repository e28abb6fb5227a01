//! Runs one seed and returns its verdict.

use super::nemesis::Nemesis;
use super::storing::Storing;
use super::swarm::Swarm;
use super::{
    Cluster, Met, NodeDirectory, Recording, Trace, final_state, in_virtual_time, moving, panics,
};
use crate::checkers;
use crate::evidence::{Evidence, Violation};
use crate::workload::{self, Caller, Client, Transport};
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

/// After the faults, all workflows must finish within this time.
const DRAIN: Duration = Duration::from_secs(180);
/// The name of the violation if they do not finish.
const WORK_ENDS: &str = "work_ends";

/// One of this many seeds has a rolling upgrade.
const UPGRADES_EVERY: u64 = 3;

/// One of this many seeds has no fault but a wrong clock of the leader, starting with `CLOCKS_FROM`.
const CLOCKS_EVERY: u64 = 10;
const CLOCKS_FROM: u64 = 5;

/// One of this many seeds has an object store, starting with `STORES_FROM`. No other period has this
/// factor, so the store meets each other choice that depends on the seed's number.
const STORES_EVERY: u64 = 7;
const STORES_FROM: u64 = 2;

/// How many requests clients send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Load {
    /// The seed draws the load.
    Drawn,
    /// Most clients only read: a little more than 20 calls a second, few of which create work for
    /// workers.
    Looking,
    /// The drawn load begins on another cluster, and its namespace moves. There are no batch jobs.
    Moving,
    /// The drawn load with an object store, whatever the seed.
    Storing,
}

const LOOKING: (u64, u64) = (2, 6);
const LOOKING_PAUSE: Duration = Duration::from_millis(250);

/// The options of a simulation.
#[derive(Debug, Clone, Copy)]
pub struct RunOptions {
    /// Determines everything that is random.
    pub seed: u64,
    /// How long clients send requests and the nemesis injects faults.
    pub lasts: Duration,
    pub load: Load,
    pub recording: Recording,
}

impl RunOptions {
    /// Depends on the seed itself, so that the values that other seeds draw stay the same.
    fn has_store(&self) -> bool {
        match self.load {
            Load::Drawn => self.seed % STORES_EVERY == STORES_FROM,
            Load::Storing => true,
            Load::Looking | Load::Moving => false,
        }
    }
}

/// The result of a seed.
#[derive(Debug, Default)]
pub struct Verdict {
    /// The broken guarantees. Panics come first.
    pub violations: Vec<Violation>,
    /// The number of calls by clients and workers.
    pub operations: usize,
    /// The number of calls by clients.
    pub of_clients: usize,
    /// The number of workflow runs at the end.
    pub runs: usize,
    /// How often each fault happened.
    pub faults: BTreeMap<String, u32>,
    /// How often each rare situation occurred.
    pub situations: Met,
    /// The number of nodes.
    pub nodes: u64,
    /// Virtual time of the whole simulation.
    pub simulated: Duration,
    /// Empty if no trace is kept.
    pub trace: String,
}

/// The name of the violation if something panicked.
pub const NOTHING_PANICS: &str = "nothing_panics";

/// Simulates one seed and runs all checkers.
#[must_use]
pub fn simulate(options: RunOptions) -> Verdict {
    simulate_watched(options, &Arc::default())
}

/// Does the same as [`simulate`]. `looks` grows while virtual time passes, to show progress.
#[must_use]
pub fn simulate_watched(options: RunOptions, looks: &Arc<AtomicU64>) -> Verdict {
    let (result, panics) = panics::catch_panics(|| {
        let looks = looks.clone();
        let test = |trace| simulate_seed(options, trace, looks);
        let (mut verdict, trace) = in_virtual_time(options.seed, options.recording, test);
        verdict.trace = trace;
        verdict
    });
    let mut verdict = result.unwrap_or_default();
    let panics = panics.into_iter();
    let panics = panics.map(|panic| Violation::new(NOTHING_PANICS, panic));
    verdict.violations.splice(..0, panics);
    verdict
}

async fn simulate_seed(options: RunOptions, trace: Trace, looks: Arc<AtomicU64>) -> Verdict {
    let mut chance = ChaCha8Rng::seed_from_u64(options.seed);
    let mut swarm = Swarm::draw(&mut chance);
    // Depends on the seed itself, not on `chance`, so that the drawn values stay the same.
    if options.seed % CLOCKS_EVERY == CLOCKS_FROM {
        swarm = swarm.with_only_the_leaders_clock_wrong();
    }
    if options.load == Load::Looking {
        (swarm.clients, swarm.onlookers) = LOOKING;
        swarm.habits.pause = LOOKING_PAUSE;
    }
    trace.line(|| format!("{swarm:?}"));
    let mut evidence = Evidence {
        lasted: options.lasts,
        has_moved: options.load == Load::Moving,
        ..Evidence::default()
    };
    let result = collect_evidence(options, &swarm, &mut chance, &trace, looks, &mut evidence).await;
    let violations = match result {
        Ok(()) => checkers::check(&evidence),
        Err(violation) if evidence.unended => {
            let mut violations = vec![violation];
            violations.extend(checkers::check(&evidence));
            violations
        }
        Err(violation) => [vec![violation], checkers::check_archive(&evidence)].concat(),
    };
    let operations = &evidence.journal.operations;
    let of_clients = operations.iter().filter(|it| it.asked.is_of_client());
    Verdict {
        violations,
        operations: operations.len(),
        of_clients: of_clients.count(),
        runs: evidence.runs.len(),
        faults: evidence.faults,
        situations: evidence.situations,
        nodes: swarm.nodes,
        simulated: trace.elapsed(),
        trace: String::new(),
    }
}

async fn collect_evidence(
    options: RunOptions,
    swarm: &Swarm,
    chance: &mut ChaCha8Rng,
    trace: &Trace,
    looks: Arc<AtomicU64>,
    evidence: &mut Evidence,
) -> Result<(), Violation> {
    let mut cluster = Cluster::start_sized(options.seed, swarm.nodes, swarm.sizes, trace)
        .await
        .map_err(|error| Violation::new("nodes_start", error.to_string()))?;
    let moves = options.load == Load::Moving;
    let directory = if moves {
        NodeDirectory::default()
    } else {
        cluster.nodes().clone()
    };
    let caller = Caller::new(
        chance.random(),
        Transport::Decoded(directory.clone()),
        swarm.habits,
        trace,
    );
    workload::work(&caller, swarm.workers);
    let store = options.has_store().then(|| cluster.add_store());
    let storing = store.map(|store| Storing::begin(options.seed, store, &caller));
    cluster.network().set_conditions(swarm.conditions);
    let nemesis_chance = ChaCha8Rng::seed_from_u64(chance.random());
    let mut nemesis = Nemesis::new(cluster, swarm.clone(), nemesis_chance, trace);
    nemesis.looks = looks;
    // Depends on the seed itself, not on `chance`, so that the drawn values stay the same.
    if options.seed.is_multiple_of(UPGRADES_EVERY) && !swarm.only_leaders_clock && !moves {
        nemesis.begin_upgrade();
    }
    let until = Instant::now() + options.lasts;
    let mut clients = start_clients(&caller, swarm, until);
    if moves {
        clients.extend(workload::automate_for_a_move(&caller, until));
        let moves_at = until - options.lasts * 2 / 3;
        Box::pin(moving::run(
            options.seed,
            swarm,
            (&directory, &mut nemesis),
            moves_at,
            trace,
        ))
        .await?;
    } else {
        let receiver = nemesis.cluster().receiver();
        clients.extend(workload::automate(&caller, receiver, until));
    }
    let mut result = nemesis.run(until).await;
    if let Some(storing) = &storing {
        storing.stop_store(&mut nemesis.met);
    }
    if result.is_ok() {
        result = check_liveness(&mut nemesis, &caller, clients).await;
    }
    if let Some(storing) = storing {
        result = storing
            .finish(result, &mut nemesis, &caller, evidence)
            .await;
    }
    conclude(result, nemesis, &caller, evidence).await
}

fn start_clients(caller: &Caller, swarm: &Swarm, until: Instant) -> Vec<JoinHandle<()>> {
    let client = |number| Client::new(caller, number);
    let clients = (0..swarm.clients).map(|number| tokio::spawn(client(number).run(until)));
    let onlookers = swarm.clients..swarm.clients + swarm.onlookers;
    let onlookers = onlookers.map(|number| tokio::spawn(client(number).look(until)));
    clients.chain(onlookers).collect()
}

/// Adds the records of the nemesis and the final state to the evidence.
async fn conclude(
    result: Result<(), Violation>,
    mut nemesis: Nemesis,
    caller: &Caller,
    evidence: &mut Evidence,
) -> Result<(), Violation> {
    let happened = nemesis.happened.iter();
    evidence.faults = happened
        .map(|(fault, times)| (format!("{fault:?}"), *times))
        .collect();
    evidence.led_since = nemesis.led_since.clone();
    evidence.fastest_clock = nemesis.fastest_clock;
    evidence.a_clock_ran_slow = nemesis.a_clock_ran_slow;
    evidence.journal = caller.journal().clone();
    evidence.notifications = nemesis.cluster().receiver().received();
    evidence.situations = nemesis.met.clone();
    evidence.observations = std::mem::take(&mut nemesis.observations);
    evidence.logs = nemesis.logs.clone();
    evidence.shortened.clone_from(&nemesis.shortened);
    let result = match result {
        Ok(()) => final_state::read(&mut nemesis, caller, evidence).await,
        Err(violation) if violation.checker == WORK_ENDS => {
            evidence.unended = final_state::read_unended(&nemesis, caller, evidence).await?;
            Err(violation)
        }
        Err(violation) => Err(violation),
    };
    result?;
    nemesis.end().await;
    Ok(())
}

/// Ends all faults. Then every client must receive its answers and every workflow must finish.
async fn check_liveness(
    nemesis: &mut Nemesis,
    caller: &Caller,
    clients: Vec<JoinHandle<()>>,
) -> Result<(), Violation> {
    nemesis.heal().await?;
    caller.set_habits(caller.habits().calm());
    let until = Instant::now() + DRAIN;
    let drained = async {
        for client in clients {
            if client.await.is_err() {
                return Err(Violation::new("clients_end", "a client panicked"));
            }
        }
        Ok(workload::drain(caller, until).await)
    };
    let watched = async {
        nemesis.watch(until).await?;
        Ok(None)
    };
    let open = tokio::select! {
        biased;
        drained = timeout(DRAIN, drained) => drained.unwrap_or(Ok(None)),
        watched = watched => watched,
    };
    match open? {
        Some(0) => Ok(()),
        Some(open) => Err(Violation::new(WORK_ENDS, format!("{open} runs are open"))),
        None => Err(Violation::new(WORK_ENDS, "nobody answers")),
    }
}
