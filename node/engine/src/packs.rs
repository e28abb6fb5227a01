//! Closed runs in an object store. The engine keeps the records; the shell writes and reads objects.
//!
//! | stage of a run | in the state | what ends the stage |
//! |---|---|---|
//! | unpacked | all | the leader writes a pack with its [`Frame`], and proposes [`PackStep::Record`] |
//! | local | all, and a pointer | [`PackStep::Tidy`], after the local retention |
//! | moved | what lists and repeated calls need, and the pointer | the retention |
//! | archived | one bit in the record of its pack | the archive's retention |
//!
//! `apply` never reads the store. A mutation that needs a moved history is refused with
//! [`Refusal::Moved`], and a read fails with [`Fault::Moved`](crate::Fault::Moved). The shell then
//! fetches the frame. It proposes a [`PackStep::Recall`], or reads through an [`Overlay`].

mod erasing;
mod frame;
mod moving;
mod objects;
mod overlay;
mod queue;
mod read;
mod recall;
mod recording;
mod retention;
mod settings;
mod tidying;

pub use crate::tables::{FrameSet, Pack, PackFile, PackHold};
pub(crate) use erasing::drop_namespace;
pub use frame::Frame;
pub use objects::{HOLDS_MAX, Retired, deletable, holds, is_named, sample_in_use};
pub use overlay::Overlay;
pub(crate) use queue::{queue_closed, queue_imported};
pub(crate) use read::state;
pub use read::{Location, Work, locate, pack, packs_below, work};
pub(crate) use recall::{require_local, require_local_chain};
pub use recording::{NewPack, PackedRun, record_steps};
pub(crate) use retention::{
    Removal, continue_retention, delays_expiry, forget, note_removal, resume_retention,
};
pub(crate) use settings::{Configured, PackKey};
pub use settings::{Settings, settings};

use crate::id::{NamespaceNumber, RunRef};
use crate::reply::{Refusal, Reply, Stop};
use crate::tables::{HistoryBatch, WriteSet};
use crate::time::{Span, Timestamp};
use serde::{Deserialize, Serialize};

/// Limits the frames of a pack. Its record has two bits for each.
pub const FRAMES_MAX: usize = 8_192;
/// A pack is full with this many bytes of history. A rewrite reads and writes all of them.
pub const PACK_BYTES: u64 = 32 * 1024 * 1024;
/// Limits the runs, batches or objects that one step names or works on.
pub const SLICE_MAX: usize = 256;

/// A change of packs. The order of the variants is part of the stored format: append only.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum PackStep {
    /// Does a slice of the work that needs no store. Replies whether there is more.
    Tidy(NamespaceNumber),
    /// Records the next frames of a pack that is in the store. See [`record_steps`].
    Record {
        pack: NewPack,
        frames: Vec<PackedRun>,
    },
    /// Moves runs whose frames cannot be made to the end of their queue.
    Postpone(Vec<RunRef>),
    /// Gives a pack the object `to`, which has the frames `kept` at their old offsets.
    Switch {
        namespace: NamespaceNumber,
        number: u64,
        from: String,
        to: PackFile,
        kept: FrameSet,
    },
    /// Lets the rewrites of other packs go before that of an object that cannot be read.
    DelayRewrite {
        namespace: NamespaceNumber,
        number: u64,
    },
    /// Forgets retired objects.
    Deleted(Vec<String>),
    /// Brings back the next batches of a moved history. See [`Frame::recall_steps`].
    Recall {
        run: RunRef,
        /// Each batch with the id of its first event.
        batches: Vec<(i64, HistoryBatch)>,
    },
    /// A caller deletes a run that is only in the archive.
    DeleteArchived {
        namespace: NamespaceNumber,
        number: u64,
        frame: u32,
    },
    /// Sets a [`PackHold`]. A lifetime of zero removes it.
    Keep {
        name: String,
        since: Timestamp,
        lifetime: Span,
    },
}

impl PackStep {
    pub(crate) fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        match self {
            Self::Tidy(namespace) => {
                let more = tidying::tidy(set, *namespace)?;
                return Ok(Reply::Deleting { more });
            }
            Self::Record { pack, frames } => recording::record(set, pack, slice(frames)?)?,
            Self::Postpone(runs) => queue::postpone(set, slice(runs)?)?,
            Self::Switch {
                namespace,
                number,
                from,
                to,
                kept,
            } => erasing::switch(set, (*namespace, *number), from, to, kept)?,
            Self::DelayRewrite { namespace, number } => erasing::delay(set, *namespace, *number)?,
            Self::Deleted(names) => objects::forget(set, slice(names)?)?,
            Self::Recall { run, batches } => recall::recall(set, run, slice(batches)?)?,
            Self::DeleteArchived {
                namespace,
                number,
                frame,
            } => erasing::delete_archived(set, *namespace, *number, *frame)?,
            Self::Keep {
                name,
                since,
                lifetime,
            } => objects::keep(set, name, *since, *lifetime)?,
        }
        Ok(Reply::Done)
    }
}

fn slice<T>(items: &[T]) -> Result<&[T], Refusal> {
    if items.len() > SLICE_MAX {
        let text = format!("a step of a pack takes at most {SLICE_MAX} items");
        return Err(Refusal::InvalidArgument(text));
    }
    Ok(items)
}

/// Refuses a step that the leader prepared from a state that has changed since.
fn outdated(text: &str) -> Stop {
    Refusal::FailedPrecondition(text.to_owned()).into()
}
