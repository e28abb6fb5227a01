//! Says how much of the disk is free, and how much of that background work may take.

use super::record::Record;
use super::shared::Shared;
use crate::disk::Space;

/// The disk counts as empty when less than an eighth of the limit for [`FreeSpace::low`] is free.
const EMPTY_DIVISOR: u64 = 8;

/// Free space on the device that holds the state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FreeSpace {
    /// Free and total bytes of the device.
    pub space: Space,
    /// Whether the free space that the overlays will leave is below both
    /// [`StateOptions::min_free_bytes`] and 5 % of the device. The node should then refuse work that needs more space.
    pub low: bool,
    /// Whether it is below half of that limit. The node should then only take work that frees space.
    pub full: bool,
    /// Whether free space is below an eighth of that limit. The log and the next delta file soon
    /// need the rest, so the node should stop while it can still do so cleanly.
    pub empty: bool,
}

/// The free space that a piece of work must leave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reserve {
    /// The node still accepts new work.
    ToServe,
    /// The node may refuse new work, but does not stop. For work that frees space or cannot wait.
    ToRun,
}

/// A measurement of the disk.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Room {
    space: Space,
    low_bytes: u64,
    /// Each change in an overlay needs room a second time, in a delta file.
    overlay_bytes: u64,
}

impl Room {
    pub(crate) fn new(space: Space, min_free_bytes: u64, overlay_bytes: u64) -> Self {
        Self {
            space,
            low_bytes: min_free_bytes.min(space.total / 20),
            overlay_bytes,
        }
    }

    pub(crate) fn of<R: Record>(space: Space, shared: &Shared<R>) -> Self {
        let overlay_bytes = shared.current().bytes() as u64;
        Self::new(space, shared.options.min_free_bytes, overlay_bytes)
    }

    /// A disk that does not report its space counts as unlimited, so that merges still run.
    pub(crate) fn measure<R: Record>(shared: &Shared<R>) -> Self {
        let unknown = Space {
            free: u64::MAX,
            total: u64::MAX,
        };
        let space = shared.disk.space(&shared.dir).unwrap_or(unknown);
        Self::of(space, shared)
    }

    pub(crate) fn free_space(self) -> FreeSpace {
        FreeSpace {
            space: self.space,
            low: self.space.free <= self.low_bytes + self.overlay_bytes,
            full: self.space.free <= self.low_bytes / 2 + self.overlay_bytes,
            empty: self.space.free <= self.low_bytes / EMPTY_DIVISOR,
        }
    }

    /// Returns the free bytes beyond a reserve. Each reserve has a margin for the next deltas, except
    /// on a full disk: workers wait then, and only a merge can end that.
    pub(crate) fn beyond(self, reserve: Reserve) -> u64 {
        let (limit, margin) = match reserve {
            Reserve::ToServe => (self.low_bytes, self.low_bytes / 4),
            Reserve::ToRun if self.free_space().full => (self.low_bytes / EMPTY_DIVISOR, 0),
            Reserve::ToRun => (self.low_bytes / EMPTY_DIVISOR, self.low_bytes / 4),
        };
        let kept = limit + self.overlay_bytes.max(margin);
        self.space.free.saturating_sub(kept)
    }
}
