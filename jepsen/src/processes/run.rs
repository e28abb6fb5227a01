//! Runs one test with real processes and returns its verdict.

use super::caller_faults::Callers;
use super::cluster::{Cluster, Plan};
use super::disk::IMAGE_BYTES;
use super::fault::{FAULTS, Fault, Need};
use super::final_state::{self, Final};
use super::machine::Machine;
use super::nemesis::{Event, Failure, Nemesis, STEADY_RATE};
use super::object_store::ObjectStore;
use super::record::{self, Record, Valid};
use super::{TestMachineError, io, timeline};
use crate::archive::{Archive, ClosedRun};
use crate::evidence::{Evidence, Violation};
use crate::program::say;
use crate::simulation::{Recording, Trace};
use crate::workload::typed::{is_typed, replay};
use crate::workload::{self, Caller, Habits, Transport, archived};
use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use steadfast_test_nodes::S3Server;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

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
/// Limits both restores from the object store, with the reads of the archive.
const RESTORED: Duration = Duration::from_secs(600);
/// The number of kinds of faults in a mix that the seed draws.
const DRAWN: usize = 8;
/// The folder that is deleted after the run.
const DISKS: &str = "disks";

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
    /// Whether the cluster has an object store, from which it is restored at the end.
    pub object_store: bool,
    /// The command that repeats this run.
    pub command: String,
}

/// Runs the test, writes its folder, and returns whether all guarantees held.
///
/// # Errors
/// Fails if the test machine has an error. The run then has no result.
pub async fn run(options: &RunOptions) -> Result<bool, TestMachineError> {
    let scratch = options.out.join(DISKS);
    std::fs::create_dir_all(&scratch).map_err(io(scratch.display().to_string()))?;
    let mut machine = Machine::probe(&scratch, &options.binary)?;
    if options.object_store && !S3Server::is_installed() {
        let skipped = [("lost-cluster".to_owned(), S3Server::MISSING.to_owned())];
        print_impossible(&skipped.into(), options.where_possible);
        return Ok(options.where_possible);
    }
    if options.object_store {
        machine.switch = Err("the object store listens only on loopback".into());
    }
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
    let record = Record::new(options, &faults, skipped);
    Box::pin(run_on(&machine, options, faults, chance, record)).await
}

async fn run_on(
    machine: &Machine,
    options: &RunOptions,
    faults: Vec<Fault>,
    mut chance: ChaCha8Rng,
    mut record: Record,
) -> Result<bool, TestMachineError> {
    let scratch = options.out.join(DISKS);
    let mut store = match options.object_store {
        true => Some(ObjectStore::start(&options.binary, &scratch, &options.out).await?),
        false => None,
    };
    let trace = Trace::begin(Recording::Off);
    let began = Instant::now();
    let plan = Plan {
        nodes: options.nodes,
        seed: chance.random(),
        binary: &options.binary,
        machine,
        scratch: &scratch,
        logs: &options.out,
        began,
        disk_bytes: IMAGE_BYTES,
        store: store.as_ref().map(|store| &store.of_nodes),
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
        result = collect_evidence(
            &mut nemesis,
            store.as_mut(),
            until,
            options,
            &last,
            &mut evidence,
        )
        .await;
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
            None if options.object_store && fault.comes_last() => {
                let why = "the run ends with a restore from the object store";
                skipped.insert(fault.name().to_owned(), why.to_owned());
            }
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
    mut store: Option<&mut ObjectStore>,
    until: Instant,
    options: &RunOptions,
    last: &[Fault],
    evidence: &mut Evidence,
) -> Result<(), Failure> {
    let end = CancellationToken::new();
    let archiving = store.is_some().then(|| {
        let caller = nemesis.callers.caller.fork(10_000);
        tokio::spawn(archived::run(caller, end.clone()))
    });
    nemesis.watch_nodes(WARM_UP).await?;
    if let Some(store) = &mut store {
        nemesis.kill_during_each_step(store).await?;
    }
    nemesis.run(until).await?;
    nemesis.mend().await?;
    end.cancel();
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
    if let Some((store, client)) = store.zip(archiving) {
        let lost = Box::pin(lose_cluster(nemesis, store, client, options, evidence));
        let late = || Violation::new("the_archive_answers", "a call has no answer");
        timeout(RESTORED, lost).await.map_err(|_| late())??;
    }
    read_final_state(nemesis, options, evidence).await
}

/// Waits until all runs of the archiving namespace are archived, and then replaces the cluster.
async fn lose_cluster(
    nemesis: &mut Nemesis,
    store: &mut ObjectStore,
    client: JoinHandle<Vec<ClosedRun>>,
    options: &RunOptions,
    evidence: &mut Evidence,
) -> Result<(), Failure> {
    let runs = client.await;
    let archive = evidence.archive.insert(Archive {
        runs: runs.map_err(|error| Violation::new("clients_end", error.to_string()))?,
        unexpired: archived::wait_for_retention(&nemesis.callers.caller).await,
        ..Archive::default()
    });
    evidence.restored = Some(nemesis.lose_cluster(store, &options.out).await?);
    nemesis.read_archive(store, archive).await
}

async fn read_final_state(
    nemesis: &mut Nemesis,
    options: &RunOptions,
    evidence: &mut Evidence,
) -> Result<(), Failure> {
    let caller = nemesis.callers.caller.fork(0);
    let Final {
        runs,
        marks_compared,
        moved_runs,
    } = final_state::read(&nemesis.cluster, &caller).await?;
    if let Some(archive) = &mut evidence.archive {
        archive.moved_runs = moved_runs;
        let (archived, objects) = (archive.runs.len(), archive.objects.len());
        say(&format!(
            "{moved_runs} moved runs, {archived} archived or deleted runs, {objects} objects"
        ));
    }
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
