//! Creates a new cluster from a backup: the data directories of its founding members.
//!
//! The first member gets the backup's files and a new cluster id, and all claims become void. A mark makes
//! these changes durable, and the other members get the files of this mark. So all members begin with the same
//! state and the same log position. Their logs are empty and continue from there.

pub mod piece;
mod progress;
mod replay;
mod survivor;
pub mod timeline;

pub use progress::Progress;
pub use replay::{Beginning, Outcome, restore_with_log};
pub use survivor::{SurvivorError, restore_from_data_dir, restore_survivor};

use crate::entropy::Entropy;
use crate::shard::{StateRecord, View, convert_changes};
use crate::sizes::Sizes;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};
use std::thread;
use steadfast_engine::read::api_key::{self, StoredApiKey};
use steadfast_engine::restore::{OpenRuns, new_cluster, void_activities, void_workflow_task};
use steadfast_engine::{Fault, Timestamp, read::namespace};
use steadfast_raft::{Peer, Position, restored_log};
use steadfast_storage::directory::{Directory, DirectoryError, Identity};
use steadfast_storage::disk::Disk;
use steadfast_storage::log::{Log, LogError};
use steadfast_storage::state::{
    Backup, IndexFactory, Keeper, Manifest, PinnedManifest, StateError, StateStore,
};

/// The options of a restore.
#[derive(Debug, Clone)]
pub struct RestoreOptions {
    /// The folder of a finished backup; for [`restore_from_data_dir`], the data directory.
    pub backup: PathBuf,
    /// The folder in which each member gets its data directory, `node-ID`.
    pub out: PathBuf,
    pub cluster_name: String,
    /// The founding members. The restore sets their uuids.
    pub members: BTreeMap<u64, Peer>,
    /// The newest engine version that the new nodes support.
    pub engine_version: u32,
}

/// The result of a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restored {
    /// The new cluster's id.
    pub cluster_id: String,
    /// The id of the cluster that was backed up.
    pub from_cluster_id: String,
    /// The log position of that cluster in the backup.
    pub backed_up_at: Position,
    /// The log position at which the new cluster begins.
    pub position: Position,
    /// The cluster time at which the new cluster begins.
    pub time: Timestamp,
    /// The number of open runs, which the new cluster continues.
    pub open_runs: u64,
    /// The data directories by node id.
    pub data_dirs: BTreeMap<u64, PathBuf>,
}

/// Why a restore failed. A failed restore removes the directories that it has written.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// A data directory exists already.
    #[error("{} exists already; restore into a new folder", .0.display())]
    Exists(PathBuf),
    /// A newer program made the backup, or one that is too old.
    #[error(
        "the backup is of engine version {found}, and this program knows {oldest} to {newest}; \
         restore it with the version of the program that it was made by"
    )]
    EngineVersion {
        /// The version of the backup.
        found: u32,
        /// The oldest version that this program supports.
        oldest: u32,
        /// The newest version that this program supports.
        newest: u32,
    },
    /// The backup has no state, because its cluster had not begun.
    #[error("the backup holds nothing")]
    Empty,
    /// A file of the backup does not match its manifest.
    #[error(
        "the backup is damaged: {0}; use another backup, or repair it with `steadfast backup \
         --update` while its cluster runs"
    )]
    Damaged(String),
    /// The backup or the new state cannot be used.
    #[error(transparent)]
    State(#[from] StateError),
    /// A data directory cannot be used.
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    /// A log cannot be written.
    #[error(transparent)]
    Log(#[from] LogError),
    /// The state is damaged.
    #[error(transparent)]
    Engine(#[from] Fault),
    /// The operating system refused a thread or a file.
    #[error("the operating system refused: {0}")]
    System(#[from] io::Error),
}

/// Creates the data directories. This call blocks: it reads the backup and writes a copy for each
/// member. No node starts from an incomplete directory.
pub fn restore(
    disk: &Arc<dyn Disk>,
    index: &Arc<dyn IndexFactory>,
    entropy: &dyn Entropy,
    options: RestoreOptions,
) -> Result<Restored, RestoreError> {
    restore_changed(disk, index, entropy, options, |_| Ok(())).map(|(restored, _)| restored)
}

/// As [`restore`], but first changes the old cluster's state. Also returns the API keys.
fn restore_changed<E: From<RestoreError>>(
    disk: &Arc<dyn Disk>,
    index: &Arc<dyn IndexFactory>,
    entropy: &dyn Entropy,
    options: RestoreOptions,
    change: impl FnOnce(&mut State) -> Result<(), E>,
) -> Result<(Restored, Vec<StoredApiKey>), E> {
    let backup = Backup::open(disk.clone(), &options.backup).map_err(RestoreError::from)?;
    let data_dirs = new_data_dirs(&**disk, &options)?;
    let total_bytes = file_bytes(backup.manifest()).saturating_mul(data_dirs.len() as u64);
    let mut copier = Copier {
        disk,
        index,
        progress: Progress::new("restoring", total_bytes),
    };
    let write = || -> Result<_, E> {
        let backed_up_at = backup.manifest().position.ok_or(RestoreError::Empty)?;
        let dir = data_dirs.values().next().ok_or(RestoreError::Empty)?;
        let mut first = copier.copy(&Files::Backup(&backup), dir)?;
        change(&mut first.1)?;
        let dirs = data_dirs.clone();
        Ok(write_data_dirs(
            &mut copier,
            entropy,
            options,
            first,
            backed_up_at,
            dirs,
        )?)
    };
    let restored = write();
    if restored.is_err() {
        data_dirs.values().for_each(|dir| discard(&**disk, dir));
    }
    restored
}

/// Removes a directory that this restore has created. A failure must not hide the restore's result.
fn discard(disk: &dyn Disk, dir: &Path) {
    if let Err(error) = disk.remove_dir_all(dir) {
        tracing::warn!(%error, "cannot remove {}; remove it by hand", dir.display());
    }
}

fn check_engine_version(found: u32, newest: u32) -> Result<(), RestoreError> {
    let oldest = steadfast_engine::OLDEST_ENGINE_VERSION;
    if (oldest..=newest).contains(&found) {
        return Ok(());
    }
    Err(RestoreError::EngineVersion {
        found,
        oldest,
        newest,
    })
}

/// Returns the paths of the members' data directories. Fails if one exists.
fn new_data_dirs(
    disk: &dyn Disk,
    options: &RestoreOptions,
) -> Result<BTreeMap<u64, PathBuf>, RestoreError> {
    let data_dirs: BTreeMap<u64, PathBuf> = options
        .members
        .keys()
        .map(|id| (*id, options.out.join(format!("node-{id}"))))
        .collect();
    for dir in data_dirs.values() {
        if disk.exists(dir)? {
            return Err(RestoreError::Exists(dir.clone()));
        }
    }
    Ok(data_dirs)
}

/// Copies states into new data directories.
struct Copier<'a> {
    disk: &'a Arc<dyn Disk>,
    index: &'a Arc<dyn IndexFactory>,
    progress: Progress,
}

impl Copier<'_> {
    fn copy(&mut self, files: &Files<'_>, dir: &Path) -> Result<(Directory, State), RestoreError> {
        let directory = Directory::open(self.disk.clone(), dir)?;
        let mut state = State::open(self.disk, self.index, &directory)?;
        state.install(files, &mut self.progress)?;
        Ok((directory, state))
    }
}

/// Begins the new cluster in the directory of its first member, and copies the state to the others.
fn write_data_dirs(
    copier: &mut Copier<'_>,
    entropy: &dyn Entropy,
    mut options: RestoreOptions,
    (first, mut state): (Directory, State),
    backed_up_at: Position,
    data_dirs: BTreeMap<u64, PathBuf>,
) -> Result<(Restored, Vec<StoredApiKey>), RestoreError> {
    for (id, peer) in &mut options.members {
        peer.node_uuid = entropy.node_uuid();
        tracing::debug!(node = id, uuid = %peer.node_uuid, "a new data directory");
    }
    let begun = state.begin(entropy, &options)?;
    let mut first = Some(first);
    for (id, dir) in &data_dirs {
        let mut directory = match first.take() {
            Some(first) => first,
            None => copier.copy(&Files::Pinned(&state.store.manifest()), dir)?.0,
        };
        write_log(copier.disk, &directory, &begun)?;
        directory.log_marker().set()?;
        // The identity comes last, because no node starts without it.
        directory.establish(Identity {
            cluster_name: options.cluster_name.clone(),
            node_id: *id,
            node_uuid: options.members[id].node_uuid,
            initial_members: options
                .members
                .iter()
                .map(|(id, peer)| (*id, peer.raft_address.clone()))
                .collect(),
        })?;
    }
    // The engine limits the number of keys.
    let keys = api_key::page(&state.view(), "", usize::MAX)?;
    let restored = Restored {
        cluster_id: begun.cluster_id,
        from_cluster_id: begun.from_cluster_id,
        backed_up_at,
        position: begun.position,
        time: begun.time,
        open_runs: begun.open_runs,
        data_dirs,
    };
    Ok((restored, keys))
}

fn file_bytes(manifest: &Manifest) -> u64 {
    let lengths = manifest.files().map(|file| file.len);
    lengths.fold(0, u64::saturating_add)
}

/// Returns bytes of a pinned file from `offset` on, and counts them.
fn read_pinned(
    pinned: &PinnedManifest,
    name: &str,
    offset: u64,
    progress: &mut Progress,
) -> Result<bytes::Bytes, StateError> {
    let bytes = pinned.bytes(name, offset)?;
    progress.add(bytes.len() as u64);
    Ok(bytes)
}

/// The source of the files of a state.
enum Files<'a> {
    Backup(&'a Backup),
    Pinned(&'a PinnedManifest),
}

/// The data with which the new cluster begins.
#[derive(Debug, Clone)]
struct NewCluster {
    cluster_id: String,
    from_cluster_id: String,
    position: Position,
    vote: bytes::Bytes,
    time: Timestamp,
    open_runs: u64,
}

/// The open state of one member.
struct State {
    store: StateStore<StateRecord>,
    keeper: Keeper<StateRecord>,
    sizes: Sizes,
}

impl State {
    fn open(
        disk: &Arc<dyn Disk>,
        index: &Arc<dyn IndexFactory>,
        directory: &Directory,
    ) -> Result<Self, RestoreError> {
        let sizes = Sizes::default();
        let (store, keeper) = StateStore::open(
            disk.clone(),
            index.clone(),
            &directory.state_dir(),
            sizes.state(),
        )?;
        Ok(Self {
            store,
            keeper,
            sizes,
        })
    }

    /// Copies a state. It keeps the format of its manifest.
    fn install(&mut self, files: &Files<'_>, progress: &mut Progress) -> Result<(), RestoreError> {
        let manifest = match files {
            Files::Backup(backup) => backup.manifest(),
            Files::Pinned(pinned) => pinned.manifest(),
        };
        let mut staging = self.store.stage(manifest.clone())?;
        match files {
            Files::Backup(backup) => backup.fill(&mut staging, |bytes| progress.add(bytes))?,
            Files::Pinned(pinned) => {
                staging.fill(|name, offset| read_pinned(pinned, name, offset, progress))?;
            }
        }
        let staged = staging.finish().map_err(|error| match (error, files) {
            (StateError::Staged(what), Files::Backup(_)) => RestoreError::Damaged(what),
            (error, Files::Backup(_) | Files::Pinned(_)) => error.into(),
        })?;
        self.store.install(staged)?;
        Ok(self.keeper.settle()?)
    }

    /// Turns the state into that of a new cluster, and makes the changes durable.
    fn begin(
        &mut self,
        entropy: &dyn Entropy,
        options: &RestoreOptions,
    ) -> Result<NewCluster, RestoreError> {
        let before = namespace::meta(&self.view())?;
        check_engine_version(before.engine_version, options.engine_version)?;
        let mut position = self.store.applied().ok_or(RestoreError::Empty)?;
        position.index += 1;
        let cluster_id = entropy.uuid();
        let changes = new_cluster(&self.view(), &cluster_id)?;
        self.store.merge(convert_changes(changes), position);
        let (mut runs, mut open_runs) = (OpenRuns::default(), 0);
        loop {
            let slice = runs.next(&self.view())?;
            if slice.is_empty() {
                break;
            }
            for run in &slice {
                open_runs += 1;
                if let Some(changes) = void_workflow_task(&self.view(), run)? {
                    self.store.merge(convert_changes(changes), position);
                }
                let mut from = None;
                while let Some(changes) = void_activities(&self.view(), run, &mut from)? {
                    self.store.merge(convert_changes(changes), position);
                }
            }
            if self.store.active_bytes() >= self.sizes.mark_bytes {
                self.mark(bytes::Bytes::new())?;
                position.index += 1;
            }
        }
        // The last mark needs a log position that no earlier mark has.
        self.store.merge(Vec::new(), position);
        let log = restored_log(position, options.members.clone())?;
        self.mark(log.membership)?;
        Ok(NewCluster {
            cluster_id,
            from_cluster_id: before.cluster_id,
            position,
            vote: log.vote,
            time: before.applied_at,
            open_runs,
        })
    }

    fn mark(&mut self, membership: bytes::Bytes) -> Result<(), RestoreError> {
        self.store.mark(membership);
        Ok(self.keeper.settle()?)
    }

    fn view(&self) -> View {
        View::of(&self.store)
    }
}

/// Writes an empty log that continues after the position of the state, with a vote of its term.
fn write_log(
    disk: &Arc<dyn Disk>,
    directory: &Directory,
    begun: &NewCluster,
) -> Result<(), RestoreError> {
    let (log, writer, _) = Log::open(disk.clone(), &directory.log_dir(), Sizes::default().log())?;
    let writes = thread::Builder::new()
        .name("restore-log".to_owned())
        .spawn(move || writer.run())?;
    log.purge(begun.position);
    let (done, saved) = mpsc::channel();
    log.save_vote(
        begun.vote.clone(),
        // This cannot fail, because the receiver waits below.
        Box::new(move |result| drop(done.send(result))),
    );
    let saved = saved
        .recv()
        .map_err(|_| io::Error::other("the log's writer has ended"))?;
    saved.map_err(io::Error::other)?;
    drop(log);
    match writes.join() {
        Ok(()) => Ok(()),
        Err(_) => Err(io::Error::other("the log's writer has panicked").into()),
    }
}
