//! Runs one test with real processes and returns its verdict.

use super::caller_faults::Callers;
use super::cluster::{Cluster, Plan};
use super::disk::IMAGE_BYTES;
use super::fault::{FAULTS, Fault, Need};
use super::final_state::{self, Final};
use super::machine::Machine;
use super::nemesis::{Event, Failure, Nemesis, STEADY_RATE};
use super::record::{self, Record, Valid};
use super::{TestMachineError, io, timeline};
use crate::evidence::{Evidence, Violation};
use crate::program::say;
use crate::simulation::{Recording, Trace};
use crate::workload::typed::{is_typed, replay};
use crate::workload::{self, Caller, Habits, Transport};
use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// The behaviour of clients and workers while faults happen.
const HABITS: Habits = Habits {
    delay: Duration::ZERO,
    answer_lost: 0.01,
    astray: 0.4,
    dies: 0.01,
    slow: 0.02,
    fails: 0.05,
    pause: Duration::from_millis(200),
};
const CLIENTS: u64 = 8;
const WORKERS: u64 = 4;
/// No fault happens during this time, so that callers can start.
const WARM_UP: Duration = Duration::from_secs(3);
/// After the faults, clients must end within the first limit, and all workflows must finish within the
/// second. The schedule that skips may have several actions left, which take six seconds each.
const CLIENTS_END: Duration = Duration::from_secs(180);
const DRAIN: Duration = Duration::from_secs(120);
/// The number of kinds of faults in a mix that the seed draws.
const DRAWN: usize = 8;

/// The options of a run.
#[derive(Debug, Clone)]
pub struct RunOptions {
    /// Three or five.
    pub nodes: u8,
    /// The kinds of faults. Empty: the seed draws a mix.
    pub nemesis: Vec<Fault>,
    /// Faults that must happen, otherwise the run fails.
    pub require: Vec<Fault>,
    /// Skips the faults that this machine cannot produce, even required ones.
    pub where_possible: bool,
    /// How long clients send requests and the nemesis injects faults.
    pub lasts: Duration,
    /// Chooses the faults, their targets and their times. (Processes and the kernel do not depend on the
    /// seed.)
    pub seed: u64,
    /// The folder for all results.
    pub out: PathBuf,
    /// The path of the `steadfast` program.
    pub binary: PathBuf,
    /// Whether nodes and clients use TLS.
    pub tls: bool,
    /// The command that repeats this run.
    pub command: String,
}

/// Runs the test, writes its folder, and returns whether all guarantees held.
///
/// # Errors
/// Fails if the test machine has an error. The run then has no result.
pub async fn run(options: &RunOptions) -> Result<bool, TestMachineError> {
    let scratch = options.out.join("disks");
    std::fs::create_dir_all(&scratch).map_err(io(scratch.display().to_string()))?;
    let mut machine = Machine::probe(&scratch, &options.binary)?;
    let mut chance = ChaCha8Rng::seed_from_u64(options.seed);
    let (faults, skipped) = choose(options, &machine, &mut chance);
    if !faults.iter().any(|fault| fault.need() == Need::FakeTime) {
        machine.fake_time = Err("no fault needs it".into());
    }
    say(&format!("seed {}: {}", options.seed, names(&faults)));
    print_impossible(&skipped, options.where_possible);
    if faults.is_empty() {
        say("this machine can produce none of these faults; --list shows the possible ones");
        return Ok(options.where_possible);
    }
    let trace = Trace::begin(Recording::Off);
    let began = Instant::now();
    let mut record = Record::new(options, &faults, skipped);
    let plan = Plan {
        nodes: options.nodes,
        seed: chance.random(),
        binary: &options.binary,
        machine: &machine,
        scratch: &scratch,
        logs: &options.out,
        began,
        disk_bytes: IMAGE_BYTES,
    };
    let mut cluster = Cluster::start_with(&plan, options.tls).await?;
    let mut result = wait_until_ready(&mut cluster).await;
    let until = Instant::now() + WARM_UP + options.lasts;
    let transport = Transport::Channels(cluster.channels.clone());
    let caller = Caller::new(chance.random(), transport, HABITS, &trace);
    let callers = Callers::start(
        caller,
        cluster.listen().await?,
        CLIENTS,
        WORKERS,
        until.into(),
    );
    let (last, faults): (Vec<_>, _) = faults.into_iter().partition(|fault| fault.comes_last());
    let mut nemesis = Nemesis::new(cluster, callers, faults, chance, began);
    let mut evidence = Evidence {
        lasted: options.lasts,
        ..Evidence::default()
    };
    if result.is_ok() {
        result = collect_evidence(&mut nemesis, until, options, &last, &mut evidence).await;
    }
    gather(&nemesis, &mut evidence, &mut record, &options.out);
    record.judge(result, &evidence);
    record.write(&options.out, &evidence, &nemesis.events)?;
    let timeline = timeline::lines(&evidence, &nemesis.events, &record.leaderships);
    for line in timeline.into_iter().chain(record.lines()) {
        say(&line);
    }
    Ok(record.valid == Valid::True)
}

/// Prints one line for each reason, or for each skip, because the test suite counts those lines.
fn print_impossible(skipped: &BTreeMap<String, String>, as_skips: bool) {
    let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (fault, why) in skipped {
        match as_skips {
            true => say(&format!("SKIPPED the fault {fault}: {why}")),
            false => by_reason.entry(why).or_default().push(fault),
        }
    }
    for (why, faults) in by_reason {
        say(&format!("  not possible: {}: {why}", faults.join(", ")));
    }
}

fn names(faults: &[Fault]) -> String {
    let names: Vec<&str> = faults.iter().map(|fault| fault.name()).collect();
    names.join(",")
}

/// Returns the faults of this run, and the impossible ones with their reasons.
fn choose(
    options: &RunOptions,
    machine: &Machine,
    chance: &mut ChaCha8Rng,
) -> (Vec<Fault>, BTreeMap<String, String>) {
    let wanted = match options.nemesis.is_empty() {
        true => FAULTS.to_vec(),
        false => options.nemesis.clone(),
    };
    let mut skipped = BTreeMap::new();
    let mut faults = Vec::new();
    for fault in wanted {
        match fault.missing(machine) {
            Some(why) => drop(skipped.insert(fault.name().to_owned(), why)),
            None => faults.push(fault),
        }
    }
    if options.nemesis.is_empty() {
        faults.shuffle(chance);
        faults.truncate(DRAWN);
    }
    (faults, skipped)
}

async fn wait_until_ready(cluster: &mut Cluster) -> Result<(), Failure> {
    for at in cluster.occupied_hosts() {
        let node = cluster.hosts[at].node.unwrap_or_default();
        if !cluster.ready(at, super::cluster::READY).await? {
            let words = cluster.last_words(node);
            return Err(Violation::new("nodes_start", format!("node {node}: {words}")).into());
        }
    }
    Ok(())
}

async fn collect_evidence(
    nemesis: &mut Nemesis,
    until: Instant,
    options: &RunOptions,
    last: &[Fault],
    evidence: &mut Evidence,
) -> Result<(), Failure> {
    nemesis.watch_nodes(WARM_UP).await?;
    nemesis.run(until).await?;
    nemesis.mend().await?;
    let loses_majority = last.contains(&Fault::LostMajority);
    if loses_majority {
        nemesis.lose_minority().await?;
    }
    check_liveness(nemesis).await?;
    nemesis.callers.end();
    if loses_majority {
        nemesis
            .restore_from_survivor(&options.binary, &options.out)
            .await?;
    }
    if last.contains(&Fault::RestoredBackup) {
        nemesis.restore(&options.binary, &options.out).await?;
    }
    let caller = nemesis.callers.caller.fork(0);
    let Final {
        runs,
        marks_compared,
    } = final_state::read(&nemesis.cluster, &caller).await?;
    say(&format!(
        "{} runs, {marks_compared} marks compared",
        runs.len()
    ));
    for run in runs.iter().filter(|run| is_typed(&run.events)) {
        if let Err(difference) = replay(&run.events).await {
            let (workflow_id, run_id) = (&run.workflow_id, &run.run_id);
            let found = format!("{workflow_id} {run_id}: {difference}");
            evidence.replays.push(found);
        }
    }
    evidence.runs = runs;
    final_state::stop(&mut nemesis.cluster, &options.binary).await?;
    evidence.logs = final_state::logs(&nemesis.cluster)?;
    say(&format!(
        "{} committed entries in logs",
        evidence.logs.len()
    ));
    Ok(())
}

/// After the end of all faults, every client must receive its answers and every workflow must finish.
async fn check_liveness(nemesis: &mut Nemesis) -> Result<(), Failure> {
    let caller = nemesis.callers.caller.fork(1);
    caller.set_habits(caller.habits().calm());
    let clients = nemesis.callers.take_clients();
    let drained = async {
        for client in clients {
            match timeout(CLIENTS_END, client).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => return Err(Violation::new("clients_end", error.to_string())),
                Err(_) => return Err(Violation::new("clients_end", "a client hangs")),
            }
        }
        Ok(workload::drain(&caller, (Instant::now() + DRAIN).into()).await)
    };
    let open = tokio::select! {
        drained = drained => drained?,
        held = nemesis.watch_nodes(CLIENTS_END + DRAIN + WARM_UP) => {
            held?;
            None
        }
    };
    match open {
        Some(0) => Ok(()),
        Some(open) => Err(Violation::new("work_ends", format!("{open} runs are open")).into()),
        None => Err(Violation::new("work_ends", "nobody answers").into()),
    }
}

fn gather(nemesis: &Nemesis, evidence: &mut Evidence, record: &mut Record, logs: &std::path::Path) {
    let seen = nemesis.cluster.watch.seen();
    evidence.led_since = seen.led_since.values().copied().collect();
    evidence.observations.clone_from(&seen.observations);
    record.leaderships.clone_from(&seen.led_since);
    drop(seen);
    evidence.fastest_clock = STEADY_RATE;
    evidence.a_clock_ran_slow = STEADY_RATE < 1.0;
    evidence.faults.clone_from(&nemesis.happened);
    evidence.journal = nemesis.callers.caller.journal().clone();
    evidence.notifications = nemesis.callers.receiver.received();
    record.packets = nemesis
        .cluster
        .switch
        .as_ref()
        .map(super::switch::Switch::counts);
    record.violations.extend(record::panics(logs));
}

/// Prints a fault when it begins.
pub(super) fn print_event(event: &Event) {
    let from = event.from.as_secs_f64();
    say(&format!("  {from:6.1} s {}: {}", event.fault, event.what));
}
