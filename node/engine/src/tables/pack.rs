//! What the state knows about packs in an object store. See [`crate::packs`].

use super::Run;
use super::key::{INDEXES, Key, KeyWriter, SYSTEM, index_family};
use crate::id::{NamespaceNumber, RunRef};
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};

/// Exists once a namespace has used packs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamespacePacks {
    /// The next pack's number; starts at 1.
    pub next_pack: u64,
    /// Each run enters the queue when it closes.
    pub queues_runs: bool,
    /// The runs from this row of the list on closed before that, and may be missing in the queue.
    pub unqueued_from: Option<Key>,
    /// The cluster that last looked at the packs. A restore gives the state another id.
    pub cluster_id: String,
    /// Packs with lower numbers may belong to another cluster without being marked for a rewrite.
    pub foreign_below: u64,
}

/// The object that holds a pack.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackFile {
    pub object: String,
    pub bytes: u64,
    /// The tail reaches from here to the end.
    pub tail_offset: u64,
}

/// Frames of one namespace. A frame is *live* while a run points to it, or the archive keeps it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pack {
    pub namespace: NamespaceNumber,
    pub number: u64,
    /// The cluster that wrote the object.
    pub cluster_id: String,
    pub file: PackFile,
    /// The number of frames, dead ones included.
    pub frames: u32,
    pub first_close: Timestamp,
    pub last_close: Timestamp,
    /// The lowest and the highest number that the run ids of its runs hold.
    pub(crate) id_numbers: (u64, u64),
    /// The frames below this one have been recorded.
    pub(crate) recorded: u32,
    pub(crate) created_at: Timestamp,
    /// The frames of runs that are in the state.
    pub(crate) pointed: FrameSet,
    /// The frames of runs whose retention has ended.
    pub(crate) archived: FrameSet,
    /// When the object must be written again.
    pub(crate) rewrite_at: Option<Timestamp>,
}

/// Indexes of frames, one bit for each. The last byte is never zero.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrameSet(Vec<u8>);

impl FrameSet {
    #[must_use]
    pub fn contains(&self, frame: u32) -> bool {
        let byte = self.0.get(frame as usize / 8);
        byte.is_some_and(|byte| byte & (1 << (frame % 8)) != 0)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.0.iter().map(|byte| byte.count_ones() as usize).sum()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn insert(&mut self, frame: u32) {
        let index = frame as usize / 8;
        self.0.resize(self.0.len().max(index + 1), 0);
        self.0[index] |= 1 << (frame % 8);
    }

    pub(crate) fn remove(&mut self, frame: u32) {
        if let Some(byte) = self.0.get_mut(frame as usize / 8) {
            *byte &= !(1 << (frame % 8));
        }
        while self.0.pop_if(|byte| *byte == 0).is_some() {}
    }
}

impl FromIterator<u32> for FrameSet {
    fn from_iter<I: IntoIterator<Item = u32>>(frames: I) -> Self {
        let mut set = Self::default();
        frames.into_iter().for_each(|frame| set.insert(frame));
        set
    }
}

/// What a closed run knows about its frame. Tags must never be reused.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Packing {
    /// The time in the key of its entry: in [`Stage::Unpacked`] without a pack, else in
    /// [`Stage::Local`].
    #[prost(int64, optional, tag = "1")]
    pub queued_at: Option<i64>,
    /// The number of its pack; 0 if it has none.
    #[prost(uint64, tag = "2")]
    pub pack: u64,
    #[prost(uint32, tag = "3")]
    pub frame: u32,
    #[prost(uint64, tag = "4")]
    pub offset: u64,
    #[prost(uint64, tag = "5")]
    pub bytes: u64,
    /// The frame lacks the pending activities, so they stay in the state.
    #[prost(bool, tag = "6")]
    pub keeps_activities: bool,
    /// Archival was on when the run was packed.
    #[prost(bool, tag = "7")]
    pub is_archived: bool,
    /// The retention has ended, and waits for the pack. The run has no due item for it.
    #[prost(bool, tag = "8")]
    pub is_overdue: bool,
    /// A caller has deleted the run, and the deletion waits. The archive must not keep the run.
    #[prost(bool, tag = "9")]
    pub is_deleted: bool,
    /// Batches of the history may be only in the frame.
    #[prost(bool, tag = "10")]
    pub lacks_history: bool,
    /// Parts of the description are only in the frame.
    #[prost(bool, tag = "11")]
    pub lacks_details: bool,
    /// An unfinished recall has brought back the events before this one.
    #[prost(int64, tag = "12")]
    pub recalled_until: i64,
}

impl Run {
    /// Returns whether a reader of the history needs the run's frame.
    #[must_use]
    pub fn is_moved(&self) -> bool {
        self.packing().lacks_history
    }

    pub(crate) fn packing(&self) -> Packing {
        self.added.packing.as_deref().copied().unwrap_or_default()
    }

    pub(crate) fn packing_mut(&mut self) -> &mut Packing {
        self.added.packing.get_or_insert_default()
    }
}

/// An entry of [`Stage::Unpacked`] or [`Stage::Local`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedRun {
    pub run: RunRef,
    pub history_bytes: u64,
}

/// An object that a mutation has named.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackObject {
    pub name: String,
    /// The cluster that wrote it. No other cluster may delete it.
    pub cluster_id: String,
    /// When its pack stopped using it.
    pub retired_at: Option<Timestamp>,
    /// Readers that began before its retirement have time until then.
    pub readable_until: Timestamp,
}

/// Keeps the objects that were in use at `since` or later, because a backup names them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackHold {
    pub name: String,
    pub since: Timestamp,
    pub expires_at: Timestamp,
}

/// The queues of a namespace. Their keys hold the time from which a setting counts, and not the time
/// at which the work is due. So a changed setting holds at once for all entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Closed runs without a frame, by close time.
    Unpacked = 0,
    /// Runs with a frame whose records are still in the state, by close time.
    Local = 1,
    /// Packs whose object must be written again, by that time.
    Rewrite = 2,
    /// Packs with archived frames, by their last close time.
    Archived = 3,
}

impl Stage {
    fn writer(self, namespace: NamespaceNumber) -> KeyWriter {
        KeyWriter::new(INDEXES, 23)
            .byte(index_family::PACK_QUEUE)
            .u32(namespace.0)
            .byte(self as u8)
    }

    /// Key of the entry of a run or a pack with this number.
    pub(crate) fn key(self, namespace: NamespaceNumber, at: Timestamp, number: u64) -> Key {
        self.writer(namespace).i64(at.0).u64(number).done()
    }

    pub(crate) fn prefix(self, namespace: NamespaceNumber) -> Key {
        self.writer(namespace).done()
    }

    /// Reads the time from the key of an entry.
    pub(crate) fn time_of(key: &[u8]) -> Timestamp {
        let bytes = key.get(7..).and_then(<[u8]>::first_chunk).copied();
        Timestamp((u64::from_be_bytes(bytes.unwrap_or_default()) ^ (1 << 63)).cast_signed())
    }
}

/// The entries of all queues.
pub(crate) fn pack_queues_prefix() -> Key {
    Key::from_static(&[INDEXES, index_family::PACK_QUEUE])
}

/// Each close reads this key, so it lies among the settings, which are always in memory.
pub(crate) fn namespace_packs_key(namespace: NamespaceNumber) -> Key {
    KeyWriter::new(SYSTEM, 6).byte(33).u32(namespace.0).done()
}

pub(crate) fn pack_holds_key() -> Key {
    Key::from_static(&[SYSTEM, 34])
}

pub(crate) fn pack_key(namespace: NamespaceNumber, number: u64) -> Key {
    let writer = KeyWriter::new(INDEXES, 14).byte(index_family::PACK);
    writer.u32(namespace.0).u64(number).done()
}

/// The packs of all namespaces.
pub(crate) fn packs_prefix() -> Key {
    Key::from_static(&[INDEXES, index_family::PACK])
}

/// The empty name gives the prefix of all objects.
pub(crate) fn pack_object_key(name: &str) -> Key {
    let writer = KeyWriter::new(INDEXES, 2 + name.len()).byte(index_family::PACK_OBJECT);
    writer.raw(name.as_bytes()).done()
}

/// Key of a second copy of a retired object's record, by the time of its retirement.
pub(crate) fn retired_object_key(at: Timestamp, name: &str) -> Key {
    let writer = KeyWriter::new(INDEXES, 10 + name.len()).byte(index_family::RETIRED_OBJECT);
    writer.i64(at.0).raw(name.as_bytes()).done()
}
