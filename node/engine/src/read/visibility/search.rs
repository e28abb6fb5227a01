//! Walks through selected parts of a list, in the order of the list.

use super::selection::Selection;
use super::{Candidate, SLICE_ROWS};
use crate::reply::Fault;
use crate::tables::keys::{postings_prefix, prefix_end, row_of_posting};
use crate::tables::{Key, Record, SortKey, Tables, Tag};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Limits the steps of one slice that find no row.
const STEPS_MAX: usize = 4_096;
/// Limits the steps of one slice times the parts of the selections. Each step moves all parts.
const SEEKS_MAX: usize = 500_000;
/// A slice has at least this many steps, so that it gets past a row.
const STEPS_MIN: usize = 64;
/// The number of records that the first scan of a part reads. A further scan reads twice as many if
/// the search needed most of the last ones.
pub(super) const FIRST_SCAN: usize = 8;
/// The list is read in order, and not row by row, while this share of its rows is selected.
const DENSE_SHARE: usize = 8;

/// The next rows of a search.
#[derive(Debug)]
pub(super) struct Found<'tables> {
    pub(super) rows: Vec<Candidate<'tables>>,
    /// All rows up to this key are searched. `None` at the end of the list.
    pub(super) searched: Option<SortKey>,
}

/// Returns the next rows that are in all selections, from a sort key on, at most `limit`.
pub(super) fn search<'tables>(
    tables: &'tables dyn Tables,
    list: &Key,
    selections: &[Selection],
    from: SortKey,
    limit: usize,
) -> Result<Found<'tables>, Fault> {
    let walks = selections
        .iter()
        .map(|selection| Walk::new(tables, list, selection));
    let mut walks: Vec<Walk<'_>> = walks.collect();
    let mut list = ListReader::new(tables, list);
    let mut rows = Vec::new();
    let (mut searched, mut next) = (from.clone(), from);
    for _ in 0..steps_of(selections) {
        if rows.len() == limit {
            break;
        }
        let Some(reached) = advance(&mut walks, &next)? else {
            let searched = None;
            return Ok(Found { rows, searched });
        };
        let Some(Place { key, row }) = list.row_at(&next, reached)? else {
            let searched = None;
            return Ok(Found { rows, searched });
        };
        if let Some(row) = row {
            rows.push(Candidate::new(tables, list.key(&key), row)?);
            next = key.successor();
            searched = key;
        } else {
            searched = std::mem::replace(&mut next, key);
        }
    }
    let searched = Some(searched);
    Ok(Found { rows, searched })
}

/// Returns the most steps that one slice takes through these selections.
pub(super) fn steps_of(selections: &[Selection]) -> usize {
    let parts: usize = selections.iter().map(Selection::parts).sum();
    (SEEKS_MAX / parts.max(1)).clamp(STEPS_MIN, STEPS_MAX)
}

/// A place that a walk has reached.
struct Reached {
    key: SortKey,
    /// Whether a row with this key exists. Otherwise only the list can tell.
    is_row: bool,
}

/// Moves all walks forward to `from` or later. Returns the last place that a walk has reached, or
/// `None` if a walk is at its end.
fn advance(walks: &mut [Walk<'_>], from: &SortKey) -> Result<Option<Reached>, Fault> {
    let mut last = Reached {
        key: from.clone(),
        is_row: false,
    };
    for walk in walks {
        let Some(reached) = walk.seek(&last.key)? else {
            return Ok(None);
        };
        last.is_row = reached.is_row || last.is_row && reached.key == last.key;
        last.key = reached.key;
    }
    Ok(Some(last))
}

/// A walk through one selection.
enum Walk<'tables> {
    Range(Range<SortKey>),
    Tagged(PostingReader<'tables>),
    Any(Vec<Walk<'tables>>),
}

impl<'tables> Walk<'tables> {
    fn new(tables: &'tables dyn Tables, list: &Key, selection: &Selection) -> Self {
        match selection {
            Selection::Range(range) => Self::Range(range.clone()),
            Selection::Tagged(tag, range) => {
                Self::Tagged(PostingReader::new(tables, list, *tag, range.clone()))
            }
            Selection::Any(parts) => {
                let walks = parts.iter().map(|part| Self::new(tables, list, part));
                Self::Any(walks.collect())
            }
        }
    }

    /// Returns the first place at `from` or later; `None` at the end.
    fn seek(&mut self, from: &SortKey) -> Result<Option<Reached>, Fault> {
        match self {
            Self::Range(range) => {
                let key = from.max(&range.start).clone();
                let is_row = false;
                Ok((key < range.end).then_some(Reached { key, is_row }))
            }
            Self::Tagged(postings) => {
                let is_row = true;
                let key = postings.seek(from)?;
                Ok(key.map(|key| Reached { key, is_row }))
            }
            Self::Any(walks) => {
                let mut first: Option<Reached> = None;
                for walk in walks {
                    let Some(reached) = walk.seek(from)? else {
                        continue;
                    };
                    match &mut first {
                        Some(first) if first.key < reached.key => {}
                        Some(first) if first.key == reached.key => first.is_row |= reached.is_row,
                        Some(_) | None => first = Some(reached),
                    }
                }
                Ok(first)
            }
        }
    }
}

/// Reads the postings of a tag in order.
struct PostingReader<'tables> {
    tables: &'tables dyn Tables,
    prefix: Key,
    range: Range<SortKey>,
    /// The postings of the last scan that are still ahead.
    read: VecDeque<SortKey>,
    /// Whether no postings follow those in `read`.
    at_end: bool,
    scan: usize,
    /// How often the search has come here since the last scan.
    seeks: usize,
}

impl<'tables> PostingReader<'tables> {
    fn new(tables: &'tables dyn Tables, list: &Key, tag: Tag, range: Range<SortKey>) -> Self {
        Self {
            tables,
            prefix: postings_prefix(tag, list),
            range,
            read: VecDeque::new(),
            at_end: false,
            scan: FIRST_SCAN,
            seeks: 0,
        }
    }

    fn seek(&mut self, from: &SortKey) -> Result<Option<SortKey>, Fault> {
        let passed = self.read.partition_point(|key| key < from);
        self.read.drain(..passed);
        if self.read.is_empty() && !self.at_end {
            let needs_more = 2 * self.seeks > self.scan;
            self.scan = if needs_more {
                (2 * self.scan).min(SLICE_ROWS)
            } else {
                FIRST_SCAN
            };
            self.seeks = 0;
            let from = from.max(&self.range.start).under(&self.prefix);
            let end = self.range.end.under(&self.prefix);
            if from < end {
                let found = self.tables.scan(&from, &end, self.scan, false)?;
                self.at_end = found.len() < self.scan;
                self.read = found.iter().map(|(key, _)| row_of_posting(key)).collect();
            } else {
                self.at_end = true;
            }
        }
        self.seeks += 1;
        Ok(self.read.front().cloned())
    }
}

/// A place in the list.
struct Place {
    key: SortKey,
    /// The row, if it is in all selections.
    row: Option<Arc<Record>>,
}

/// Reads the rows of the list.
struct ListReader<'tables> {
    tables: &'tables dyn Tables,
    prefix: Key,
    /// The rows of the last scan that are still ahead, and the end of the scanned range.
    read: VecDeque<(SortKey, Arc<Record>)>,
    read_until: SortKey,
    scan: usize,
    /// How many rows of the last scan were wanted.
    wanted: usize,
}

impl<'tables> ListReader<'tables> {
    fn new(tables: &'tables dyn Tables, prefix: &Key) -> Self {
        Self {
            tables,
            prefix: prefix.clone(),
            read: VecDeque::new(),
            read_until: SortKey::FIRST,
            scan: FIRST_SCAN,
            wanted: FIRST_SCAN,
        }
    }

    fn key(&self, key: &SortKey) -> Key {
        key.under(&self.prefix)
    }

    /// Returns the row at `next` if all walks have stopped there. Otherwise returns the next place to
    /// look at. Returns `None` at the end of the list.
    fn row_at(&mut self, next: &SortKey, reached: Reached) -> Result<Option<Place>, Fault> {
        if reached.key > *next {
            let (key, row) = (reached.key, None);
            return Ok(Some(Place { key, row }));
        }
        if reached.is_row {
            let row = self.get(next)?;
            let key = match row {
                Some(_) => next.clone(),
                None => next.successor(),
            };
            return Ok(Some(Place { key, row }));
        }
        Ok(self.first_from(next)?.map(|(key, row)| {
            let row = (key == *next).then_some(row);
            Place { key, row }
        }))
    }

    /// Returns the row with this sort key.
    fn get(&mut self, key: &SortKey) -> Result<Option<Arc<Record>>, Fault> {
        // A scan reads a row faster than a search for its key, but reads rows that nobody wants.
        if *key >= self.read_until && self.wanted * DENSE_SHARE < self.scan {
            return self.tables.get(&self.key(key));
        }
        let first = self.first_from(key)?;
        Ok(first.filter(|(found, _)| found == key).map(|(_, row)| row))
    }

    /// Returns the first row at `from` or later.
    fn first_from(&mut self, from: &SortKey) -> Result<Option<(SortKey, Arc<Record>)>, Fault> {
        let passed = self.read.partition_point(|(key, _)| key < from);
        self.read.drain(..passed);
        if self.read.is_empty() && *from >= self.read_until {
            self.read(from)?;
        }
        self.wanted += 1;
        Ok(self.read.front().cloned())
    }

    fn read(&mut self, from: &SortKey) -> Result<(), Fault> {
        self.scan = (2 * self.scan).min(SLICE_ROWS);
        self.wanted = 0;
        let end = prefix_end(&self.prefix);
        let found = self.tables.scan(&self.key(from), &end, self.scan, false)?;
        self.read_until = match found.last() {
            Some((last, _)) if found.len() == self.scan => SortKey::of(last).successor(),
            Some(_) | None => SortKey::END,
        };
        let rows = found.into_iter();
        self.read = rows.map(|(key, row)| (SortKey::of(&key), row)).collect();
        Ok(())
    }
}
