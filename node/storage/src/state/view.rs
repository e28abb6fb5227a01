//! A consistent view of the state at one position.

use super::fault::{StateError, StateFault};
use super::fronts::Fronts;
use super::headed_key::Sought;
use super::overlay::{Current, Overlay, decode, is_resident};
use super::record::{Key, Record, key_after};
use super::stored_scan::StoredScan;
use super::table::Reading;
use super::table_cursor::Scan;
use crate::Position;
use std::iter::Peekable;
use std::ops::Bound;
use std::sync::Arc;

/// A scan reports a gap after this many deleted records before its first live record. A scan that
/// meets this many in a row also looks for a known gap to jump over.
const GAP_MIN_DELETED: usize = 8;

/// The state at the position at which the view was taken. Later changes do not affect the view.
/// Cheap to take and to clone. Callers should drop a view soon, because it keeps overlays in memory
/// and files on disk.
pub struct View<R> {
    state: Arc<Current<R>>,
    fronts: Arc<Fronts>,
}

impl<R> Clone for View<R> {
    fn clone(&self) -> Self {
        Self {
            state: self.state.clone(),
            fronts: self.fronts.clone(),
        }
    }
}

impl<R> std::fmt::Debug for View<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("View")
            .field("applied", &self.state.applied)
            .finish_non_exhaustive()
    }
}

/// The live records that a scan has found.
struct Found<R> {
    limit: usize,
    keys: Vec<Key>,
    /// `None` for a scan of keys.
    values: Option<Vec<Arc<R>>>,
}

impl<R: Record> View<R> {
    pub(crate) fn of(current: &Arc<Current<R>>, fronts: &Arc<Fronts>) -> Self {
        Self {
            state: current.clone(),
            fronts: fronts.clone(),
        }
    }

    /// Returns the last applied entry that the view contains, or `None` when nothing was applied
    /// yet.
    #[must_use]
    pub fn position(&self) -> Option<Position> {
        self.state.applied
    }

    /// Returns the record of a key. May read from disk.
    ///
    /// # Errors
    /// [`StateFault`] when storage is broken.
    pub fn get(&self, key: &[u8]) -> Result<Option<Arc<R>>, StateFault> {
        if is_resident::<R>(key) {
            return Ok(self.state.residents.get(&Sought::new(key)).cloned());
        }
        if let Some(value) = self.newest_change(key) {
            return Ok(value.clone());
        }
        let value = self
            .state
            .stored
            .get(key)
            .map_err(|error| self.report(error))?;
        value.map(|value| decode(key, &value)).transpose()
    }

    /// Returns up to `limit` records of a range, in ascending order, or in descending order when
    /// `reverse` is set. May read from disk.
    ///
    /// # Errors
    /// [`StateFault`] when storage is broken.
    pub fn scan(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<(Key, Arc<R>)>, StateFault> {
        let found = self.find(scan_of(from, to, reverse), limit, Some(Vec::new()))?;
        let values = found.values.unwrap_or_default();
        Ok(found.keys.into_iter().zip(values).collect())
    }

    /// Returns the keys of the same records as [`View::scan`]. Reads no large value.
    ///
    /// # Errors
    /// [`StateFault`] when storage is broken.
    pub fn keys(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        limit: usize,
        reverse: bool,
    ) -> Result<Vec<Key>, StateFault> {
        Ok(self.find(scan_of(from, to, reverse), limit, None)?.keys)
    }

    fn find(
        &self,
        scan: Scan,
        limit: usize,
        values: Option<Vec<Arc<R>>>,
    ) -> Result<Found<R>, StateFault> {
        let keys = Vec::new();
        let mut found = Found {
            limit,
            keys,
            values,
        };
        if scan.reverse {
            self.walk(scan, &mut found)?;
            return Ok(found);
        }
        // Jumps over known gaps. Each jump ends at a later key, so the loop ends.
        let known_end = self.state.gaps.end_of(&scan.from);
        let mut next = Some(known_end.map_or(&scan.from[..], |end| end).to_vec());
        let mut dead = 0;
        // The first record of a queue ends a gap, and is mostly new. Then no file has to be read.
        if let Some(first) = known_end.filter(|end| limit == 1 && scan.ends_after(end))
            && let Some(Some(record)) = self.newest_change(first)
        {
            found.keys.push(first.clone());
            found
                .values
                .iter_mut()
                .for_each(|all| all.push(record.clone()));
            return Ok(found);
        }
        while let Some(from) = next {
            let to = scan.to.clone();
            let walked = self.walk(Scan { from, to, ..scan }, &mut found)?;
            dead += walked.dead_before_first;
            next = walked.at_gap;
        }
        // Callers often ask whether a range is empty, mostly for queues. So an empty result is
        // worth remembering. Not so within a group: the filters answer there, and a gap for each
        // new group would push out those of the queues.
        let nothing = limit == 1
            && found.keys.is_empty()
            && (self.state.stored.grouping)(&scan.from).is_none();
        if dead >= GAP_MIN_DELETED || nothing && known_end.is_none() {
            let first = found.keys.first().cloned();
            if let Some(gap_end) = first.or(scan.to.map(Key::from)) {
                self.state
                    .learned
                    .report_gap(self.state.merges, scan.from.into(), gap_end);
            }
        }
        Ok(found)
    }

    /// Adds the records of a range to `found` until it is full. An ascending walk also stops at a
    /// run of deleted records in a known gap.
    fn walk(&self, scan: Scan, found: &mut Found<R>) -> Result<WalkResult, StateFault> {
        let mut walked = WalkResult::default();
        // Ordered maps panic when the start of a range lies after its end.
        if scan.is_empty() {
            return Ok(walked);
        }
        let in_range = |overlay| overlay_iter(overlay, &scan).peekable();
        let mut overlays: Vec<Peekable<OverlayIter<'_, R>>> =
            self.overlays().map(in_range).collect();
        let (generation, limit) = (self.state.generation, found.limit);
        let mut stored = StoredScan::new(
            &self.state.stored,
            &self.fronts,
            generation,
            scan.clone(),
            limit,
        );
        let (mut dead, mut dead_run) = (0, 0);
        while found.keys.len() < limit && walked.at_gap.is_none() {
            stored.fill().map_err(|error| self.report(error))?;
            let heads = overlays.iter_mut().filter_map(|overlay| overlay.peek());
            let first = |a, b| if scan.precedes(b, a) { b } else { a };
            let head = heads.map(|(key, _)| &key[..]).reduce(first);
            let heads = head.into_iter().chain(stored.key().map(|(key, _)| key));
            // A copy, because a slice would keep its whole page in memory.
            let Some(key) = heads.reduce(first).map(Key::copy_from_slice) else {
                break;
            };
            if self.take(&key, &mut overlays, &mut stored, &mut found.values)? {
                found.keys.push(key);
                dead_run = 0;
                continue;
            }
            (dead, dead_run) = (dead + 1, dead_run + 1);
            walked.dead_before_first += usize::from(found.keys.is_empty());
            // A jump asks each layer again, which is not worth it for a few records.
            if !scan.reverse && dead_run >= GAP_MIN_DELETED {
                walked.at_gap = self.state.gaps.end_of(&key).map(|end| end.to_vec());
            }
        }
        self.state.learned.add_dead_passed(dead);
        Ok(walked)
    }

    /// Moves all sources past a key. The newest that has the key decides. Returns whether its record
    /// is live.
    fn take(
        &self,
        key: &Key,
        overlays: &mut [Peekable<OverlayIter<'_, R>>],
        stored: &mut StoredScan<'_>,
        values: &mut Option<Vec<Arc<R>>>,
    ) -> Result<bool, StateFault> {
        let mut newest = None;
        for overlay in overlays {
            let change = overlay.next_if(|(found, _)| *found == key);
            newest = newest.or(change.map(|(_, value)| value));
        }
        let at_rest = stored.key().filter(|(found, _)| found == key);
        let (is_stored, is_live) = (at_rest.is_some(), at_rest.is_some_and(|(_, live)| live));
        if let Some(values) = values {
            match newest {
                Some(value) => values.extend(value.clone()),
                None if is_live => {
                    let missing = || StateFault::Unreadable(format!("{key:02x?} has no value"));
                    let value = stored.read_value().map_err(|error| self.report(error))?;
                    values.push(decode(key, &value.ok_or_else(missing)?)?);
                }
                None => {}
            }
        }
        if is_stored {
            stored.pass();
        }
        Ok(newest.map_or(is_live, Option::is_some))
    }

    /// Returns the newest change of a key in the overlays.
    fn newest_change(&self, key: &[u8]) -> Option<&Option<Arc<R>>> {
        let key = Sought::new(key);
        self.overlays().find_map(|overlay| overlay.get(&key))
    }

    /// Returns the overlays, newest first.
    fn overlays(&self) -> impl Iterator<Item = &Overlay<R>> {
        std::iter::once(&self.state.active)
            .chain(self.state.frozen.iter().map(|frozen| &frozen.records))
    }

    fn report(&self, error: StateError) -> StateFault {
        self.state.stored.cache.report(error)
    }
}

/// The result of a walk.
#[derive(Debug, Default)]
struct WalkResult {
    /// Number of deleted records before the first live one.
    dead_before_first: usize,
    /// The end of the known gap in which the walk has stopped.
    at_gap: Option<Vec<u8>>,
}

type OverlayIter<'a, R> = Box<dyn Iterator<Item = (&'a Key, &'a Option<Arc<R>>)> + 'a>;

fn overlay_iter<'a, R>(overlay: &'a Overlay<R>, scan: &Scan) -> OverlayIter<'a, R> {
    let from = Bound::Included(Sought::new(&scan.from));
    let to = scan.to.as_deref().map(Sought::new);
    let to = to.map_or(Bound::Unbounded, Bound::Excluded);
    let range = overlay.range::<_, Sought<'_>>((from, to));
    let range = range.map(|(key, value)| (&key.bytes, value));
    if scan.reverse {
        Box::new(range.rev())
    } else {
        Box::new(range)
    }
}

fn scan_of(from: Bound<&[u8]>, to: Bound<&[u8]>, reverse: bool) -> Scan {
    Scan {
        from: match from {
            Bound::Included(key) => key.to_vec(),
            Bound::Excluded(key) => key_after(key),
            Bound::Unbounded => Vec::new(),
        },
        to: match to {
            Bound::Included(key) => Some(key_after(key)),
            Bound::Excluded(key) => Some(key.to_vec()),
            Bound::Unbounded => None,
        },
        reverse,
        filter_hash: None,
        reading: Reading::Cached,
    }
}
