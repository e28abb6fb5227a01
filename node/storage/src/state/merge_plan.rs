//! Decides which files to merge, by their sizes and by the room on the disk.
//!
//! A merge needs room for its whole result beside its inputs. While a new base has no room, merges of
//! the newest deltas keep the number of files small.

use super::manifest::{FileEntry, Manifest};
use super::options::StateOptions;
use super::room::{Reserve, Room};

/// Limits the deltas that a merge has open, unless [`StateOptions::merge_max_deltas`] is higher.
const OPEN_DELTAS_MAX: usize = 64;
/// Limits the marks between two attempts of work that runs out of room.
const PAUSE_MARKS_MAX: u64 = 64;

/// A merge that has room.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct MergePlan {
    /// The number of oldest files to leave out. With 0, the result is a new base.
    pub(crate) skipped: usize,
    pub(crate) reserve: Reserve,
}

/// Plans merges, and remembers those that found no room.
#[derive(Debug, Default)]
pub(crate) struct MergePlanner {
    /// Bytes that the disk lacks for a merge that is due, or 0.
    pub(crate) lacking_bytes: u64,
    /// The mark at which work last ran out of room.
    gave_up_at: Option<u64>,
    /// A new base or index waits this many marks after that.
    pause_marks: u64,
}

impl MergePlanner {
    /// Notes that work ran out of room. The pause doubles, because the estimate may stay wrong.
    pub(crate) fn give_up(&mut self, mark: u64) {
        self.gave_up_at = Some(mark);
        self.pause_marks = (2 * self.pause_marks).clamp(1, PAUSE_MARKS_MAX);
    }

    /// Returns whether work on the whole state must wait, because earlier work ran out of room.
    pub(crate) fn pauses(&self, mark: u64) -> bool {
        self.gave_up_at
            .is_some_and(|at| mark < at + self.pause_marks)
    }

    /// Returns the merge that is due and has room.
    pub(crate) fn next(
        &mut self,
        manifest: &Manifest,
        live_bytes: Option<u64>,
        options: &StateOptions,
        room: Room,
    ) -> Option<MergePlan> {
        let deltas = &manifest.deltas;
        let open_max = OPEN_DELTAS_MAX.max(options.merge_max_deltas);
        let lacked = std::mem::take(&mut self.lacking_bytes) > 0;
        let mut plan = None;
        if let Some((bytes, reserve)) = due_base(manifest, live_bytes, options) {
            let lacking = bytes.saturating_sub(room.beyond(reserve));
            self.lacking_bytes = lacking.max(u64::from(self.pauses(manifest.mark)));
            if self.lacking_bytes == 0 && deltas.len() <= open_max {
                return Some(MergePlan {
                    skipped: 0,
                    reserve,
                });
            }
        }
        if deltas.len() >= options.merge_max_deltas.max(4) && self.gave_up_at != Some(manifest.mark)
        {
            let due = &deltas[deltas.len() - count_small(deltas).min(open_max)..];
            plan = [Reserve::ToServe, Reserve::ToRun]
                .into_iter()
                .find_map(|reserve| {
                    let count = count_fitting(due, room.beyond(reserve));
                    let skipped = manifest.files().count() - count;
                    (count >= 2).then_some(MergePlan { skipped, reserve })
                });
            if plan.is_none() {
                let lacking = bytes_of(due).saturating_sub(room.beyond(Reserve::ToRun));
                self.lacking_bytes = self.lacking_bytes.max(lacking);
            }
        }
        if self.lacking_bytes > 0 && !lacked {
            tracing::warn!(
                lacking_bytes = self.lacking_bytes,
                "the disk has no room to merge the state files, so deleted data keeps its space; \
                 free some space or enlarge the disk"
            );
        }
        plan
    }
}

fn bytes_of(files: &[FileEntry]) -> u64 {
    files.iter().map(|file| file.len).sum()
}

/// Returns the expected bytes of a new base and the space that it must leave, if one is due.
fn due_base(
    manifest: &Manifest,
    live_bytes: Option<u64>,
    options: &StateOptions,
) -> Option<(u64, Reserve)> {
    let (base, deltas) = (
        bytes_of(manifest.base.as_slice()),
        bytes_of(&manifest.deltas),
    );
    let all = base + deltas;
    // After a large deletion, the base has mostly deleted records, although the deltas are small.
    let is_mostly_dead =
        deltas > 0 && live_bytes.is_some_and(|live| all > 2 * live + options.merge_min_bytes);
    let is_due = is_mostly_dead || deltas > (base / 2).max(options.merge_min_bytes);
    // A file adds nine bytes to each record, which is about 3 % of a workflow's records.
    let expected = live_bytes.map_or(all, |live| all.min(live + live / 16));
    // Only a new base frees the space of deleted records, so a full disk must not prevent it.
    let frees_much = expected <= all / 4 * 3;
    let reserve = if frees_much {
        Reserve::ToRun
    } else {
        Reserve::ToServe
    };
    is_due.then_some((expected.max(1), reserve))
}

/// Counts the newest deltas up to a much larger one. So each byte is rewritten only a few times.
fn count_small(deltas: &[FileEntry]) -> usize {
    let (mut count, mut sum) = (0, 0);
    for delta in deltas.iter().rev() {
        if count > deltas.len() / 2 && delta.len > 2 * sum {
            break;
        }
        sum += delta.len;
        count += 1;
    }
    count
}

/// Counts the newest deltas that together have fewer than `bytes`.
fn count_fitting(deltas: &[FileEntry], bytes: u64) -> usize {
    let mut sum = 0;
    let fitting = deltas.iter().rev().take_while(|delta| {
        sum += delta.len;
        sum < bytes
    });
    fitting.count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::Space;

    #[test]
    fn more_deltas_than_a_merge_may_open_are_merged_in_steps() {
        let skipped = |count: usize| {
            let delta = FileEntry {
                name: String::new(),
                len: 1 << 20,
                checksum: 0,
                mark: 0,
            };
            let manifest = Manifest {
                deltas: vec![delta; count],
                ..Manifest::default()
            };
            let room = Room::new(
                Space {
                    free: 1 << 40,
                    total: 1 << 40,
                },
                0,
            );
            let options = StateOptions::new(<[u8]>::len);
            MergePlanner::default()
                .next(&manifest, None, &options, room)
                .unwrap()
                .skipped
        };
        assert_eq!(skipped(OPEN_DELTAS_MAX), 0);
        assert_eq!(skipped(OPEN_DELTAS_MAX + 1), 1);
    }
}
