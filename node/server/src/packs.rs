//! The object store of a node, and the reads of runs that have moved to it. `leader/packs.rs` writes
//! the packs, and the engine keeps their records (decision 0030).
//!
//! Reading order: [`format`], `fetch` (parts of packs), `laid` (reads of moved runs), `recall`.

mod cache;
mod counted;
mod fetch;
pub mod format;
mod laid;
mod recall;

pub(crate) use fetch::{filter, frame, object, tail};
pub(crate) use laid::{Laid, read, whole};
pub(crate) use recall::recall;

use crate::readers::ReadError;
use crate::shard::{Core, Shard, Unavailable};
use crate::sizes::Sizes;
use crate::telemetry::{Counter, Page};
use counted::{Counted, Requests};
use serde_json::Value;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use steadfast_engine::Fault;
use steadfast_engine::packs::FRAMES_MAX;
use steadfast_objects::{Store, StoreError};
use tokio::sync::{Notify, Semaphore};

/// The end of a sentence about a setting.
pub(crate) const NEEDS_STORE: &str =
    "needs an object store; start each node with --object-store URL";
/// The keys of the dynamic configuration that have no effect without a store.
const KEYS: [&str; 3] = [
    "steadfast.historyLocalRetention",
    "steadfast.archiveRetention",
    "steadfast.packInterval",
];
/// A pack of this size has more than 1,000 small runs.
const PACK_BYTES_MIN: usize = 4 << 20;
/// Larger packs would save no money, and each deletion writes a whole pack again.
const PACK_BYTES_MAX: usize = 32 << 20;

/// The sizes and times of the work on packs. A simulation lowers them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PackSizes {
    /// A pack ends with the run that fills these bytes.
    pub pack_bytes: usize,
    /// Limits the runs of a pack.
    pub pack_runs: usize,
    /// Limits the cache of what was read, and also the reads in progress.
    pub cache_bytes: usize,
    /// An object that no mutation has named is deleted at this age.
    pub unnamed_age: Duration,
    /// The pause between two searches for such objects.
    pub sweep_every: Duration,
}

impl PackSizes {
    /// Returns the sizes for a node's memory budget.
    #[must_use]
    pub fn of(sizes: &Sizes) -> Self {
        Self {
            pack_bytes: sizes.pack_bytes().clamp(PACK_BYTES_MIN, PACK_BYTES_MAX),
            pack_runs: FRAMES_MAX,
            cache_bytes: sizes.pack_bytes(),
            unnamed_age: Duration::from_secs(24 * 3_600),
            sweep_every: Duration::from_secs(6 * 3_600),
        }
    }
}

/// Why a part of a pack was not read, or why work on packs has stopped.
#[derive(Debug, thiserror::Error)]
pub(crate) enum PackError {
    #[error("the workflow execution was deleted meanwhile")]
    Gone,
    /// A later attempt can succeed.
    #[error("{0}")]
    Unavailable(String),
    /// The object is damaged or missing.
    #[error("{0}")]
    Lost(String),
    #[error(transparent)]
    Read(#[from] ReadError),
}

impl From<Fault> for PackError {
    fn from(fault: Fault) -> Self {
        Self::Read(fault.into())
    }
}

impl From<Unavailable> for PackError {
    fn from(unavailable: Unavailable) -> Self {
        Self::Read(unavailable.into())
    }
}

impl From<format::Damage> for PackError {
    fn from(damage: format::Damage) -> Self {
        Self::Lost(damage.to_string())
    }
}

impl From<StoreError> for PackError {
    fn from(error: StoreError) -> Self {
        match error {
            StoreError::NotFound(_) => Self::Lost("it does not exist".to_owned()),
            StoreError::TooShort(_) => Self::Lost("it is too short".to_owned()),
            StoreError::Damaged(why) => Self::Lost(why),
            StoreError::Exists(_) | StoreError::Refused(_) | StoreError::Unavailable(_) => {
                Self::Unavailable(format!("the object store is not available: {error}"))
            }
        }
    }
}

/// What each node has, with or without a store.
#[derive(Debug, Default)]
pub(crate) struct Packs {
    attached: OnceLock<Attached>,
    /// Wakes the leader's loop that looks for work.
    pub(crate) woken: Notify,
    requests: Arc<Requests>,
    losses: Counter,
    pub(crate) written: Counter,
    pub(crate) packed_runs: Counter,
    pub(crate) rewritten: Counter,
    recalled_runs: Counter,
}

/// What a node with a store has.
#[derive(Debug)]
pub(crate) struct Attached {
    pub(crate) store: Counted,
    pub(crate) sizes: PackSizes,
    pub(crate) reads: fetch::Reads,
    recalls: Semaphore,
}

impl Packs {
    pub(crate) fn attached(&self) -> Result<&Attached, PackError> {
        let lacking = || PackError::Unavailable(format!("a moved history {NEEDS_STORE}"));
        self.attached.get().ok_or_else(lacking)
    }

    pub(crate) fn render(&self, page: &mut Page) {
        self.requests.render(page);
        page.counter("object_losses_total", self.losses.get());
        page.counter("packs_written_total", self.written.get());
        page.counter("packed_runs_total", self.packed_runs.get());
        page.counter("packs_rewritten_total", self.rewritten.get());
        page.counter("recalled_runs_total", self.recalled_runs.get());
    }
}

/// Gives a node its store.
///
/// # Panics
/// If the node has one already.
pub fn attach(shard: &Shard, store: Arc<dyn Store>, sizes: PackSizes) {
    let packs = shard.core.packs();
    let attached = Attached {
        store: Counted::new(store, packs.requests.clone()),
        sizes,
        reads: fetch::Reads::new(sizes.cache_bytes),
        recalls: Semaphore::new(recall::AT_ONCE),
    };
    let is_first = packs.attached.set(attached).is_ok();
    assert!(is_first, "a node has one object store");
    packs.woken.notify_one();
}

/// Returns the URL of this node's store, if it has one.
pub(crate) fn store_url(core: &Core) -> Option<&str> {
    Some(core.packs().attached.get()?.store.url())
}

/// Returns why a node without a store cannot follow a value of the dynamic configuration.
#[must_use]
pub fn refusal_without_store(key: &str, json: &str) -> Option<String> {
    let key = KEYS.iter().find(|known| known.eq_ignore_ascii_case(key))?;
    let is_off = |value: &Value| matches!(value.as_str(), Some("never" | "forever"));
    // The engine refuses what is not JSON.
    let value: Value = serde_json::from_str(json).ok()?;
    let is_all_off = match &value {
        Value::Array(entries) => entries.iter().all(|entry| is_off(&entry["value"])),
        plain => is_off(plain),
    };
    (!is_all_off).then(|| format!("{key} {NEEDS_STORE}"))
}

/// As [`refusal_without_store`], unless this node has a store.
pub(crate) fn find_obstacle(shard: &Shard, key: &str, json: &str) -> Option<String> {
    refusal_without_store(key, json).filter(|_| store_url(&shard.core).is_none())
}
