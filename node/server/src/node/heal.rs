//! Heals damaged files of the log and the state, before a node starts
//! (`docs/decisions/0026-a-node-heals-before-it-starts.md`).

use super::{Environment, NodeOptions, StartError, Threads, raft_options};
use crate::shard::{StateRecord, stage_of, staged_of};
use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use steadfast_raft::heal::{self, Fetched, Need, Stage};
use steadfast_raft::{Fault, Peer, Watchdog};
use steadfast_storage::damage;
use steadfast_storage::directory::{Directory, Identity, log_dir, state_dir};
use steadfast_storage::disk::Disk;
use steadfast_storage::log::{self, Log, LogWriter, Recovered};
use steadfast_storage::state::{Keeper, Manifest, Remains, StateError, StateStore};
use tokio::time::{Instant, sleep};

/// The pause before the check of each segment.
const SEGMENT_PAUSE: Duration = Duration::from_secs(5);
/// A majority without this node needs this many other voters.
const OTHERS_FOR_A_LOG: usize = 2;

/// The open files of a node.
pub(super) struct Files {
    pub(super) log: (Log, LogWriter, Recovered),
    pub(super) state: (StateStore<StateRecord>, Keeper<StateRecord>),
}

/// Returns whether a node has found damage in its data directory, so that a start would heal it.
#[must_use]
pub fn has_found_damage(disk: &dyn Disk, data_dir: &Path) -> bool {
    damage::is_noted(disk, &log_dir(data_dir)) || damage::is_noted(disk, &state_dir(data_dir))
}

/// Opens the log and the state.
pub(super) fn open(directory: &Directory, environment: &Environment) -> Result<Files, StartError> {
    let (disk, sizes) = (&environment.disk, &environment.sizes);
    let index = environment.index.clone();
    Ok(Files {
        log: Log::open(disk.clone(), &directory.log_dir(), sizes.log())?,
        state: StateStore::open(disk.clone(), index, &directory.state_dir(), sizes.state())?,
    })
}

/// As [`open`], but returns `None` if the files need healing.
pub(super) fn open_if_whole(
    directory: &Directory,
    environment: &Environment,
) -> Result<Option<Files>, StartError> {
    if has_found_damage(&*environment.disk, directory.path()) {
        return Ok(None);
    }
    match open(directory, environment) {
        Err(StartError::Log(error)) if error.is_damage() => Ok(None),
        Err(StartError::State(error)) if error.is_damage() => Ok(None),
        opened => opened.map(Some),
    }
}

/// What a start has healed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Healed {
    /// All files are whole.
    Nothing,
    State,
    /// The node has a new log, and has forgotten its votes.
    Log,
}

/// Checks and heals the files of a stopped node. For simulations, which interrupt it.
///
/// # Errors
/// Those of a start.
pub async fn heal_stopped(
    options: &NodeOptions,
    environment: &Environment,
) -> Result<Healed, StartError> {
    let directory = Directory::open(environment.disk.clone(), &options.data_dir)?;
    match directory.identity() {
        Some(identity) => heal(options, environment, identity).await,
        None => Ok(Healed::Nothing),
    }
}

/// Checks all files, and replaces the damaged ones. Waits until a member sends its state.
pub(super) async fn heal(
    options: &NodeOptions,
    environment: &Environment,
    identity: &Identity,
) -> Result<Healed, StartError> {
    let disk = &*environment.disk;
    let dirs = [log_dir(&options.data_dir), state_dir(&options.data_dir)];
    let (own, dir) = (environment.clone(), options.data_dir.clone());
    let checked = run(environment.threads, move || check(&own, &dir)).await??;
    let (log, remains) = (checked.log.as_ref(), Arc::new(checked.remains));
    let mut healed = Healed::Nothing;
    if let Some(damage) = checked.damage {
        let others = other_members(options, identity, remains.manifest(), log)?;
        let (need, others_min, what) = match log {
            Some(log) => (Need::NotBefore(log.purged()), 1, Healed::State),
            None => (Need::NewMark, OTHERS_FOR_A_LOG, Healed::Log),
        };
        if others.len() < others_min && options.join.is_empty() {
            return Err(damage);
        }
        // The advice after the fact is for a node that cannot heal.
        let text = damage.to_string();
        let fact = text.split("; ").next();
        tracing::error!(
            damage = fact,
            "this node heals its files from another member"
        );
        // From here on, the log and the state may not fit together.
        damage::note(disk, &dirs[1])?;
        let peer = Peer {
            node_uuid: identity.node_uuid,
            ..Peer::default()
        };
        let raft = raft_options(options, environment, identity, peer);
        let stage = stage(remains.clone());
        let fetched = heal::fetch(&raft, &*environment.transport, others, need, stage).await;
        let fetched = fetched.map_err(|error| {
            tracing::error!(%error, "this node cannot heal; start a new one with --join");
            damage
        })?;
        let from = fetched.from.clone();
        install(environment, &dirs[0], checked.log, &remains, fetched)?;
        tracing::warn!(from, "this node has healed its files; check its disk");
        healed = what;
    }
    for dir in dirs {
        damage::clear(disk, &dir)?;
    }
    Ok(healed)
}

/// The result of reading all files.
struct Checked {
    /// `None` if the log is damaged.
    log: Option<Log>,
    remains: Remains,
    damage: Option<StartError>,
}

fn check(environment: &Environment, data_dir: &Path) -> Result<Checked, StartError> {
    let (disk, sizes) = (&environment.disk, &environment.sizes);
    let dir = state_dir(data_dir);
    let (remains, damage) = Remains::check(disk.clone(), &dir, sizes.min_free_bytes)?;
    let (log, damage) = match Log::open(disk.clone(), &log_dir(data_dir), sizes.log()) {
        Ok((log, ..)) => {
            let is_behind = remains.manifest().position < log.purged();
            let interrupted = is_behind.then(|| StateError::Damaged {
                file: dir,
                what: "it ends before the log begins".to_owned(),
            });
            (Some(log), damage.or(interrupted).map(StartError::State))
        }
        Err(error) if error.is_damage() => (None, Some(error.into())),
        Err(error) => return Err(error.into()),
    };
    Ok(Checked {
        log,
        remains,
        damage,
    })
}

/// Returns the Raft addresses of all other members that the files and the options name.
fn other_members(
    options: &NodeOptions,
    identity: &Identity,
    manifest: &Manifest,
    log: Option<&Log>,
) -> io::Result<VecDeque<String>> {
    let mut members = identity.initial_members.clone();
    members.extend(heal::known_members(&manifest.meta, log)?);
    members.remove(&identity.node_id);
    let addresses = members.into_values().chain([options.join.clone()]);
    let addresses: BTreeSet<String> = addresses.filter(|it| !it.is_empty()).collect();
    Ok(addresses.into_iter().collect())
}

fn stage(remains: Arc<Remains>) -> Stage {
    Arc::new(move |manifest| {
        let manifest = Manifest::decode(&manifest).map_err(Fault::new)?;
        Ok(stage_of(remains.stage(manifest).map_err(Fault::new)?))
    })
}

/// The log comes first. A crash after it leaves a state that ends before the log, which heals again.
fn install(
    environment: &Environment,
    log_dir: &Path,
    log: Option<Log>,
    remains: &Remains,
    fetched: Fetched,
) -> Result<(), StartError> {
    let vote = heal::vote_of_new_log(log.as_ref(), fetched.position)?;
    drop(log);
    if let Some(vote) = vote {
        let (disk, options) = (&*environment.disk, environment.sizes.log());
        log::replace(disk, log_dir, options, &vote, fetched.position)?;
    }
    let staged = staged_of(fetched.snapshot).map_err(io::Error::other)?;
    Ok(remains.install(&staged)?)
}

/// Checks the log again and again, because a node that keeps up never reads it. Damage ends the node.
pub(super) async fn check_log(log: Log, threads: Threads, watchdog: Watchdog) {
    loop {
        let began = Instant::now();
        while began.elapsed() < damage::check_interval(log.bytes_after(0)) {
            sleep(damage::CHECK_INTERVAL_MIN).await;
        }
        let mut next = Some(0);
        while let Some(from) = next {
            sleep(SEGMENT_PAUSE).await;
            let log = log.clone();
            next = match run(threads, move || log.check_segment(from)).await {
                Ok(Ok(checked)) => checked.map(|number| number + 1),
                Ok(Err(fault)) => return watchdog.fail(fault.to_string()),
                Err(_) => return,
            };
        }
    }
}

async fn run<T: Send + 'static>(
    threads: Threads,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    match threads {
        Threads::Real => steadfast_net::blocking(work).await,
        Threads::Inline => Ok(work()),
    }
}
