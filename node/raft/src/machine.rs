//! The interface between Raft and the replicated state machine, which the node implements.

use bytes::Bytes;
use std::any::Any;
use std::fmt::{self, Debug};
use std::sync::Arc;
use steadfast_storage::log::Position;

/// A committed log entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Committed {
    pub position: Position,
    pub content: Content,
}

/// The content of a committed entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Content {
    /// An empty entry. Each leader begins its term with one.
    Blank,
    /// The bytes that were passed to `propose`.
    Normal(Bytes),
    /// An encoded membership. The state machine stores it and returns it from
    /// [`StateMachine::applied`], but does not decode it.
    Membership(Bytes),
}

/// An error after which the state machine cannot continue, such as broken storage or an entry that
/// cannot be decoded. Raft stops, and the process should end.
#[derive(Debug, thiserror::Error)]
#[error("state machine: {0}")]
pub struct Fault(#[source] Box<dyn std::error::Error + Send + Sync>);

impl Fault {
    /// Wraps a cause.
    pub fn new(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        Fault(cause.into())
    }
}

/// A replicated state machine. All calls come from one thread, one at a time.
pub trait StateMachine: Send + 'static {
    /// Returns the position of the last applied entry and the membership at that position (empty
    /// when no membership was applied). Before the first `apply`, this must return only durable
    /// state.
    fn applied(&self) -> (Option<Position>, Bytes);

    /// Applies entries in order. A batch holds at most 512 entries and about 1 MiB.
    fn apply(&mut self, batch: Vec<Committed>) -> Result<(), Fault>;

    /// Returns the newest durable snapshot, if there is one. Must be cheap: reads a manifest and
    /// copies no files.
    fn snapshot(&mut self) -> Result<Option<SnapshotFiles>, Fault>;

    /// Begins to receive a snapshot. Reuses files that are already on this node.
    fn stage(&mut self, manifest: Bytes) -> Result<Box<dyn SnapshotStage>, Fault>;

    /// Replaces the whole state by a received snapshot, atomically and durably. Afterwards
    /// [`StateMachine::applied`] returns the snapshot's position, and [`StateMachine::snapshot`]
    /// returns the snapshot.
    fn install(&mut self, snapshot: WholeSnapshot) -> Result<(), Fault>;

    /// Returns whether the state is wrong and must be replaced by a peer's snapshot of `position`,
    /// which is already applied here. Must return false while Raft knows a snapshot above
    /// `position`, because the log entries in between may be purged.
    fn is_to_rebuild(&self, position: Position) -> bool;

    /// Replaces a wrong state by a received snapshot, as [`StateMachine::install`] does. Then
    /// applies the later entries again, up to the position of before. `read` takes a first index
    /// and an end index (exclusive), and returns at least one entry. After an error the process
    /// must end.
    fn rebuild(
        &mut self,
        snapshot: WholeSnapshot,
        read: &mut dyn FnMut(u64, u64) -> Result<Vec<Committed>, Fault>,
    ) -> Result<(), Fault>;
}

/// A durable snapshot: immutable files that a manifest names. The files stay readable while this
/// value exists.
#[derive(Debug, Clone)]
pub struct SnapshotFiles {
    /// The last entry the snapshot contains.
    pub position: Position,
    /// The membership meta as of `position`.
    pub membership: Bytes,
    /// The manifest that the peer passes to [`StateMachine::stage`]. Raft does not decode it. At
    /// most 4 MiB.
    pub manifest: Bytes,
    pub source: Arc<dyn SnapshotSource>,
}

/// Reads the files of a snapshot. May be called from any thread that may block.
pub trait SnapshotSource: Send + Sync + Debug {
    /// Returns up to `max` bytes of the file from `offset`. Returns no bytes only at the end of the
    /// file.
    fn read(&self, name: &str, offset: u64, max: usize) -> Result<Bytes, Fault>;

    /// Reads all files and compares them with the manifest. Called when a peer could not use the
    /// files. After an error the process must end, because its own files are damaged.
    fn check(&self) -> Result<(), Fault>;
}

/// A snapshot that is being received. Dropping this value keeps received bytes for the next
/// attempt.
pub trait SnapshotStage: Send + Sync + Debug {
    /// Returns the files, or the rests of files, that this node lacks.
    fn missing(&self) -> Vec<MissingFile>;

    /// Writes the next bytes of a missing file. Callers pass them in order of offset.
    fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), Fault>;

    /// Checks the received files and makes them durable. Call this once no file is missing. An
    /// error ends only this attempt: the next attempt receives the wrong files again.
    fn finish(self: Box<Self>) -> Result<WholeSnapshot, Fault>;
}

/// A complete and checked snapshot. [`StateMachine::install`] downcasts the value to its own type.
pub struct WholeSnapshot(pub Box<dyn Any + Send + Sync>);

impl Debug for WholeSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WholeSnapshot")
    }
}

/// A file that a peer has to send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissingFile {
    pub name: String,
    /// Number of bytes that an earlier attempt has already received.
    pub offset: u64,
    /// Length of the whole file in bytes.
    pub length: u64,
}
