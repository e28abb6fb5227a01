//! Creates a new cluster from the data directory of one stopped node.
//!
//! Opening a directory repairs its files, so all work happens on a copy. The node's own state machine
//! applies the whole log to that copy. The result becomes a backup, which is restored as any other.

use super::{
    Beginning, Outcome, Progress, RestoreError, RestoreOptions, Restored, State,
    check_engine_version, discard, file_bytes, new_data_dirs, read_pinned, restore_with_log,
};
use crate::node::Environment;
use crate::shard::Machine;
use std::collections::BTreeSet;
use std::error::Error;
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use steadfast_engine::read::namespace;
use steadfast_raft::{StateMachine, entries_after, member_ids};
use steadfast_storage::directory::{Directory, IDENTITY, LOCK};
use steadfast_storage::log::Log;
use steadfast_storage::state::BackupWriter;

/// The folder below `out` that holds the copy and the backup while the restore runs.
const SCRATCH: &str = "restore.tmp";

/// Why no cluster was made from a data directory.
#[derive(Debug, thiserror::Error)]
pub enum SurvivorError {
    #[error("{} is not a node's data directory: it has no file {IDENTITY}", .0.display())]
    NoNode(PathBuf),
    #[error("a process uses the data directory {}; stop the node first", .0.display())]
    InUse(PathBuf),
    #[error("--out lies inside the data directory {}; choose another folder", .0.display())]
    OutInside(PathBuf),
    /// The operator has not confirmed that these nodes, separated by commas, stay off.
    #[error(
        "the old cluster has other members: {0}. If a majority can come back, wait for it: nothing \
         is lost then. Otherwise make sure that these nodes never start again, because they could \
         go on as the old cluster. Then add --i-have-fenced {0}"
    )]
    NotFenced(String),
    /// The log or the state cannot be copied, read or applied.
    #[error("cannot restore from {}: {why}", dir.display())]
    Unusable { dir: PathBuf, why: String },
    #[error(transparent)]
    Restore(#[from] RestoreError),
}

/// Creates the data directories of a new cluster from the data directory `options.backup`, which is
/// only read. `fenced` must name all other members of the old cluster. This call blocks, and needs
/// the real disk.
pub fn restore_from_data_dir(
    environment: &Environment,
    options: RestoreOptions,
    fenced: &BTreeSet<u64>,
) -> Result<Restored, SurvivorError> {
    restore_survivor(environment, options, fenced, Beginning::AtOnce).map(|it| it.restored)
}

/// As [`restore_from_data_dir`], and can hold the new cluster.
pub fn restore_survivor(
    environment: &Environment,
    options: RestoreOptions,
    fenced: &BTreeSet<u64>,
    beginning: Beginning,
) -> Result<Outcome, SurvivorError> {
    let (disk, source) = (&*environment.disk, &options.backup);
    let _lock = lock(source)?;
    if lies_inside(&options.out, source).map_err(RestoreError::from)? {
        return Err(SurvivorError::OutInside(source.clone()));
    }
    new_data_dirs(disk, &options)?;
    let scratch = options.out.join(SCRATCH);
    if scratch.exists() {
        return Err(RestoreError::Exists(scratch).into());
    }
    let restored = restore_through(&scratch, environment, options, fenced, beginning);
    discard(disk, &scratch);
    restored
}

fn restore_through(
    scratch: &Path,
    environment: &Environment,
    mut options: RestoreOptions,
    fenced: &BTreeSet<u64>,
    beginning: Beginning,
) -> Result<Outcome, SurvivorError> {
    let (copy, backup) = (scratch.join("copy"), scratch.join("backup"));
    let others = back_up(environment, &options, &copy, &backup).map_err(|error| {
        let dir = options.backup.clone();
        let why = error.to_string();
        let why = why.replace(&*copy.to_string_lossy(), &dir.to_string_lossy());
        SurvivorError::Unusable { dir, why }
    })?;
    if !others.is_subset(fenced) {
        let ids: Vec<String> = others.iter().map(ToString::to_string).collect();
        return Err(SurvivorError::NotFenced(ids.join(",")));
    }
    discard(&*environment.disk, &copy);
    let dir = std::mem::replace(&mut options.backup, backup);
    let outcome = restore_with_log(environment, options, &mut std::iter::empty(), beginning);
    outcome.map_err(|error| match error.downcast::<RestoreError>() {
        Ok(error) => SurvivorError::Restore(*error),
        Err(error) => SurvivorError::Unusable {
            dir,
            why: error.to_string(),
        },
    })
}

/// Keeps a node from starting on the directory. Writes nothing, so the disk may be read-only.
fn lock(dir: &Path) -> Result<Option<File>, SurvivorError> {
    let unusable = |error: io::Error| SurvivorError::Unusable {
        dir: dir.to_owned(),
        why: error.to_string(),
    };
    if !dir.join(IDENTITY).try_exists().map_err(unusable)? {
        return Err(SurvivorError::NoNode(dir.to_owned()));
    }
    let file = match File::open(dir.join(LOCK)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(unusable)?,
    };
    match file.try_lock_shared() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Err(SurvivorError::InUse(dir.to_owned())),
        Err(TryLockError::Error(error)) => Err(unusable(error)),
    }
}

/// Returns whether `path`, which need not exist, is `dir` or lies below it.
fn lies_inside(path: &Path, dir: &Path) -> io::Result<bool> {
    let (path, dir) = (std::path::absolute(path)?, dir.canonicalize()?);
    let existing = path.ancestors().find_map(|above| above.canonicalize().ok());
    Ok(existing.is_some_and(|existing| existing.starts_with(dir)))
}

/// Copies the files of a folder, but no folders: the state's index is built again from the files.
fn copy_files(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    if !from.try_exists()? {
        return Ok(());
    }
    let (mut files, mut total_bytes) = (Vec::new(), 0);
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        if entry.path().is_file() {
            total_bytes += fs::metadata(entry.path())?.len();
            files.push(entry);
        }
    }
    let mut progress = Progress::new("copying the node's files", total_bytes);
    for entry in files {
        // `fs::copy` would make the copy of a read-only file read-only.
        let mut copy = File::create(to.join(entry.file_name()))?;
        progress.add(io::copy(&mut File::open(entry.path())?, &mut copy)?);
    }
    Ok(())
}

/// Writes a backup with every entry of the survivor's log. Returns the other members of its cluster.
fn back_up(
    environment: &Environment,
    options: &RestoreOptions,
    copy: &Path,
    backup: &Path,
) -> Result<BTreeSet<u64>, Box<dyn Error>> {
    for folder in ["", "log", "state"] {
        copy_files(&options.backup.join(folder), &copy.join(folder))?;
    }
    let disk = &environment.disk;
    let directory = Directory::open(disk.clone(), copy)?;
    let node_id = directory.identity().ok_or("it has no identity")?.node_id;
    let (log, _writer, _) = Log::open(disk.clone(), &directory.log_dir(), environment.sizes.log())?;
    if log.last().is_none() {
        return Err("its log is missing or empty".into());
    }
    let mut state = State::open(disk, &environment.index, &directory)?;
    // The version is 0 before the first mark.
    let version = namespace::meta(&state.view())?.engine_version;
    if version != 0 {
        check_engine_version(version, options.engine_version)?;
    }
    let mut machine = state.machine(environment, options.engine_version);
    replay(&log, &mut machine, &mut state)?;
    if namespace::meta(&state.view())?.cluster_id.is_empty() {
        return Err("its cluster has never begun".into());
    }
    let files = state.store.manifest();
    let mut writer = BackupWriter::begin(disk.clone(), backup, files.manifest().clone())?;
    let mut progress = Progress::new("saving the node's state", file_bytes(files.manifest()));
    writer.fill(|name, offset| read_pinned(&files, name, offset, &mut progress))?;
    writer.finish()?;
    let mut others = member_ids(&machine.applied().1)?;
    others.remove(&node_id);
    Ok(others)
}

/// Applies the rest of the log, and writes the result into the state files. Entries beyond the known
/// commit count too: a follower learns of a commit only after the client may have got its answer.
fn replay(log: &Log, machine: &mut Machine, state: &mut State) -> Result<(), Box<dyn Error>> {
    loop {
        let (applied, membership) = machine.applied();
        let entries = entries_after(log, applied)?;
        if entries.is_empty() {
            if state.store.manifest().manifest().position != applied {
                state.mark(membership)?;
            }
            return Ok(());
        }
        for entry in entries {
            state.apply(machine, entry)?;
        }
    }
}
