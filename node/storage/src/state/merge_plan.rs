//! Decides which layers to merge, by their sizes and by the room on the disk.
//!
//! Small merges join the newest layers, about four of like size, so that reads ask few layers. Only
//! a merge of all layers into a new base frees the space of deleted records.

use super::manifest::{Layer, Manifest};
use super::options::StateOptions;
use super::room::{Reserve, Room};
use crate::format::Format;
use std::ops::Range;

/// A small merge rewrites at most this share of the state, so that backups and peers can keep most
/// of their files between two new bases.
const SMALL_MERGE_DIVISOR: u64 = 12;
/// On a nearly full disk, a new base is due for this share of dead bytes. Less is not worth the work.
const TIGHT_DEAD_DIVISOR: u64 = 32;
/// A new base is behind when the layers above it have grown to this share of the state.
const BEHIND_DIVISOR: u64 = 8;
/// A merge writes about this many files for the whole state, as far as their size allows.
const FILES_OF_STATE: u64 = 256;
/// Files have at most this many times [`StateOptions::file_bytes`].
const FILE_GROWTH_MAX: u64 = 32;
/// Files grow further where the state would have more of them, because the manifest lists all.
const FILES_MAX: u64 = 4_096;
/// Limits the marks between two attempts of work that runs out of room.
const PAUSE_MARKS_MAX: u64 = 64;

/// A merge that has room.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct MergePlan {
    /// The places of the layers in the manifest.
    pub(crate) inputs: Range<usize>,
    pub(crate) reserve: Reserve,
}

/// What the planner must know besides the manifest.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Situation {
    /// The layers before this place belong to merges that are writing a file.
    pub(crate) busy_layers: usize,
    pub(crate) room: Room,
    /// Whether a transfer keeps replaced files on disk, so that a merge frees nothing.
    pub(crate) files_are_pinned: bool,
}

/// Plans merges, and remembers those that found no room.
#[derive(Debug, Default)]
pub(crate) struct MergePlanner {
    /// Bytes that the disk lacks for a merge that is due, or 0.
    pub(crate) lacking_bytes: u64,
    /// The mark at which work last ran out of room.
    gave_up_at: Option<u64>,
    /// A new base waits this many marks after that.
    pause_marks: u64,
}

/// A merge that is due, with the bytes that it needs and the marks that it waits after a failure.
type Candidate = (MergePlan, u64, u64);

impl MergePlanner {
    /// Notes that work ran out of room. The pause doubles, because the estimate may stay wrong.
    pub(crate) fn give_up(&mut self, mark: u64) {
        self.gave_up_at = Some(mark);
        self.pause_marks = (2 * self.pause_marks).clamp(1, PAUSE_MARKS_MAX);
    }

    /// Returns the merge to begin or to continue. It takes only layers after the busy ones.
    pub(crate) fn next(
        &mut self,
        manifest: &Manifest,
        options: &StateOptions,
        situation: Situation,
    ) -> Option<MergePlan> {
        let lacked = std::mem::take(&mut self.lacking_bytes) > 0;
        let mut chosen = None;
        for (mut plan, bytes, pause) in self.candidates(manifest, options, situation) {
            let continues = !manifest.layers[plan.inputs.start].floor.is_empty();
            if continues && situation.files_are_pinned {
                plan.reserve = Reserve::ToServe;
            }
            let pauses = self.gave_up_at.is_some_and(|at| manifest.mark < at + pause);
            let lacking = bytes.saturating_sub(situation.room.beyond(plan.reserve));
            if lacking == 0 && !pauses {
                chosen = Some(plan);
                break;
            }
            self.lacking_bytes = self.lacking_bytes.max(lacking).max(1);
        }
        if self.lacking_bytes > 0 && !lacked {
            tracing::warn!(
                lacking_bytes = self.lacking_bytes,
                "the disk has no room to merge the state files, so deleted data keeps its space; \
                 free some space or enlarge the disk"
            );
        }
        chosen
    }

    /// Returns the merges that are due, the most urgent first.
    fn candidates(
        &self,
        manifest: &Manifest,
        options: &StateOptions,
        situation: Situation,
    ) -> Vec<Candidate> {
        let busy = situation.busy_layers;
        let layers = &manifest.layers;
        let unfinished = manifest.unfinished_merge();
        let unfinished = unfinished.filter(|inputs| inputs.start >= busy);
        let first_free = unfinished.as_ref().map_or(busy, |inputs| inputs.end);
        let mut due = Vec::new();
        let mut add = |inputs: Range<usize>, reserve, bytes: u64, pause| {
            let bytes = bytes.min(bytes_in_pieces(manifest, &layers[inputs.clone()], options));
            due.push((MergePlan { inputs, reserve }, bytes.max(1), pause));
        };
        let base = due_base(manifest, options, situation.room);
        if let Some((bytes, reserve)) = base.filter(|_| first_free == 0) {
            add(0..layers.len(), reserve, bytes, self.pause_marks);
            // A delta is one large file, and a merge needs room for a file of each layer. So if
            // deleted data waits for room, fewer layers go first, and come out in small files.
            if reserve == Reserve::ToRun && manifest.format == Format::Four {
                for first in 1..layers.len() - 1 {
                    let bytes = layers[first..].iter().map(Layer::file_bytes).sum();
                    add(first..layers.len(), reserve, bytes, 1);
                }
            }
        }
        let reserve = match is_crowded(manifest, options) {
            true => Reserve::ToRun,
            false => Reserve::ToServe,
        };
        for (first, bytes) in due_small(manifest, options, first_free.max(1)) {
            add(first..layers.len(), reserve, bytes, 1);
        }
        if let Some(inputs) = unfinished {
            // Its end frees the space that it has taken.
            let left = layers[inputs.clone()].iter().map(Layer::file_bytes).sum();
            let bytes = file_bytes(manifest, options).min(left);
            add(inputs, Reserve::ToRun, bytes, 1);
        }
        due
    }
}

/// Returns whether merges must go before new deltas: there are too many layers, or they outgrow a
/// new base that is being written. `oldest` is the oldest merge that is writing a file.
pub(crate) fn is_behind(
    manifest: &Manifest,
    options: &StateOptions,
    oldest: Option<&MergePlan>,
) -> bool {
    let layers = &manifest.layers;
    let inputs = layers.iter().skip(1);
    let in_base = match oldest.filter(|plan| plan.inputs.start == 0) {
        Some(first_file) => first_file.inputs.end,
        None => 1 + inputs.take_while(|layer| !layer.floor.is_empty()).count(),
    };
    let newer: u64 = layers.iter().skip(in_base).map(Layer::file_bytes).sum();
    let most = (manifest.file_bytes() / BEHIND_DIVISOR).max(options.merge_min_bytes);
    in_base > 1 && newer > most || is_crowded(manifest, options)
}

/// Returns whether reads must ask too many layers.
fn is_crowded(manifest: &Manifest, options: &StateOptions) -> bool {
    let (layers, most) = (manifest.layers.len(), options.merge_max_deltas.max(4));
    // A new base of a large state takes hours, and the usual layers grow beside it meanwhile.
    let is_input = |layer: &&Layer| !layer.floor.is_empty();
    let merging = manifest.layers.iter().filter(is_input).count();
    layers - merging.min(most) > most
}

/// Returns the size at which a merge ends a file.
pub(crate) fn file_bytes(manifest: &Manifest, options: &StateOptions) -> u64 {
    let (all, least) = (manifest.file_bytes(), options.file_bytes.max(1));
    match manifest.format {
        Format::Three => u64::MAX,
        Format::Four => (all / FILES_OF_STATE)
            .clamp(least, least.saturating_mul(FILE_GROWTH_MAX))
            .max(all / FILES_MAX),
    }
}

/// Returns the most bytes that a merge holds twice: one file of each input, and the file it writes.
fn bytes_in_pieces(manifest: &Manifest, inputs: &[Layer], options: &StateOptions) -> u64 {
    let largest = |layer: &Layer| layer.files.iter().map(|file| file.entry.len).max();
    let inputs = inputs.iter().filter_map(largest);
    inputs.fold(file_bytes(manifest, options), u64::saturating_add)
}

/// Returns the expected bytes of a new base and the space that it must leave, if one is due.
fn due_base(manifest: &Manifest, options: &StateOptions, room: Room) -> Option<(u64, Reserve)> {
    let [base, _, ..] = &manifest.layers[..] else {
        return None;
    };
    let (base, all, live) = (
        base.file_bytes(),
        manifest.file_bytes(),
        manifest.live_bytes,
    );
    let records: u64 = manifest.layers.iter().map(Layer::record_bytes).sum();
    let has_grown = all - base > (base / 2).max(options.merge_min_bytes);
    let dead = records.saturating_sub(live);
    let has_died = dead > live / 4 + options.merge_min_bytes;
    let has_old_files = manifest
        .layer_files()
        .any(|file| file.format < manifest.format);
    let kept = u128::from(all) * u128::from(live + live / 16) / u128::from(records.max(1));
    let expected = u64::try_from(kept).map_or(all, |kept| kept.min(all));
    // A nearly full disk would refuse work long before a fifth of the records is dead.
    let freed = u128::from(all) * u128::from(dead) / u128::from(records.max(1));
    let is_tight = manifest.format == Format::Four
        && dead > live / TIGHT_DEAD_DIVISOR + options.merge_min_bytes
        && freed > room.beyond(Reserve::ToServe).into();
    // Only a new base frees the space of deleted records, so a full disk must not prevent it.
    let reserve = match is_tight || expected <= all / 4 * 3 {
        true => Reserve::ToRun,
        false => Reserve::ToServe,
    };
    (has_grown || has_died || is_tight || has_old_files).then_some((expected, reserve))
}

/// Returns the places from which the newest layers should be merged, the oldest first, each with the
/// bytes of these layers.
fn due_small(manifest: &Manifest, options: &StateOptions, first_free: usize) -> Vec<(usize, u64)> {
    let is_crowded = is_crowded(manifest, options);
    let most = (manifest.file_bytes() / SMALL_MERGE_DIVISOR).max(options.merge_min_bytes);
    // Tiny layers count as equal, so that an idle cluster has few.
    let least = options.merge_min_bytes / 64;
    let (mut due, mut bytes, mut newer) = (Vec::new(), 0, 0);
    for (at, layer) in manifest.layers.iter().enumerate().skip(first_free).rev() {
        let size = layer.file_bytes().max(least);
        bytes += layer.file_bytes();
        let is_due = match is_crowded {
            true => size <= 2 * newer || at + 2 == manifest.layers.len(),
            false => 5 * size <= 2 * newer && bytes <= most,
        };
        if is_due {
            due.push((at, bytes));
        }
        newer += size;
    }
    due.reverse();
    due
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_grow_beyond_their_usual_limit_before_there_are_too_many() {
        let options = StateOptions::new(|_| None);
        let largest = options.file_bytes * FILE_GROWTH_MAX;
        let size = |files| file_bytes(&Manifest::of_marks(1, files * largest), &options);
        assert_eq!(size(FILES_MAX), largest);
        assert!(size(FILES_MAX + 1) > largest);
    }
}
