//! Walks through selected parts of a list, from its end to its beginning.

use super::search::{FIRST_SCAN, Found, steps_of};
use super::selection::Selection;
use super::{Candidate, SLICE_ROWS};
use crate::reply::Fault;
use crate::tables::keys::{postings_prefix, row_of_posting};
use crate::tables::{Key, Record, SortKey, Tables};
use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

/// Returns the last rows before a sort key that can be in all selections, at most `limit`.
pub(super) fn search<'tables>(
    tables: &'tables dyn Tables,
    list: &Key,
    selections: &[Selection],
    mut before: SortKey,
    limit: usize,
) -> Result<Found<'tables>, Fault> {
    let walks = selections.iter().map(|it| Walk::new(list, it));
    let mut walks: Vec<Walk> = walks.collect();
    let mut reader = Reader::new(list.clone(), SortKey::FIRST..SortKey::END, SortKey::of);
    let mut rows = Vec::new();
    for _ in 0..steps_of(selections).min(limit) {
        let mut end = Some(before);
        for walk in &mut walks {
            let Some(reached) = &end else { break };
            end = walk.seek(tables, reached)?;
        }
        let last = end.map(|end| reader.last_before(tables, &end));
        let Some((key, row)) = last.transpose()?.flatten() else {
            let searched = None;
            return Ok(Found { rows, searched });
        };
        rows.push(Candidate::new(tables, key.under(list), row.clone())?);
        before = key.clone();
    }
    let searched = Some(before);
    Ok(Found { rows, searched })
}

/// A walk through one selection.
enum Walk {
    Range(Range<SortKey>),
    Tagged(Reader),
    Any(Vec<Walk>),
}

impl Walk {
    fn new(list: &Key, selection: &Selection) -> Self {
        match selection {
            Selection::Range(range) => Self::Range(range.clone()),
            Selection::Tagged(tag, range) => {
                let prefix = postings_prefix(*tag, list);
                Self::Tagged(Reader::new(prefix, range.clone(), row_of_posting))
            }
            Selection::Any(parts) => {
                Self::Any(parts.iter().map(|part| Self::new(list, part)).collect())
            }
        }
    }

    /// Returns where the selected rows before `before` end; `None` if there are none.
    fn seek(&mut self, tables: &dyn Tables, before: &SortKey) -> Result<Option<SortKey>, Fault> {
        match self {
            Self::Range(range) => {
                let end = before.min(&range.end);
                Ok((range.start < *end).then(|| end.clone()))
            }
            Self::Tagged(postings) => {
                let last = postings.last_before(tables, before)?;
                Ok(last.map(|(key, _)| key.successor()))
            }
            Self::Any(walks) => walks
                .iter_mut()
                .try_fold(None, |end, walk| Ok(end.max(walk.seek(tables, before)?))),
        }
    }
}

/// Reads the rows of a list, or the postings of a tag, backward.
struct Reader {
    prefix: Key,
    range: Range<SortKey>,
    sort_key_of: fn(&Key) -> SortKey,
    /// The records of the last scan that are still ahead.
    read: VecDeque<(SortKey, Arc<Record>)>,
    /// Whether no records follow those in `read`.
    at_end: bool,
    scan: usize,
    /// How often the search has come here since the last scan.
    seeks: usize,
}

impl Reader {
    fn new(prefix: Key, range: Range<SortKey>, sort_key_of: fn(&Key) -> SortKey) -> Self {
        Self {
            prefix,
            range,
            sort_key_of,
            read: VecDeque::new(),
            at_end: false,
            scan: FIRST_SCAN,
            seeks: 0,
        }
    }

    fn last_before(
        &mut self,
        tables: &dyn Tables,
        before: &SortKey,
    ) -> Result<Option<&(SortKey, Arc<Record>)>, Fault> {
        let passed = self.read.partition_point(|(key, _)| key >= before);
        self.read.drain(..passed);
        let end = before.min(&self.range.end);
        if self.read.is_empty() && !self.at_end && self.range.start < *end {
            let needs_more = 2 * self.seeks > self.scan;
            self.scan = match needs_more {
                true => (2 * self.scan).min(SLICE_ROWS),
                false => FIRST_SCAN,
            };
            self.seeks = 0;
            let [from, end] = [&self.range.start, end].map(|key| key.under(&self.prefix));
            let found = tables.scan(&from, &end, self.scan, true)?;
            self.at_end = found.len() < self.scan;
            let with_sort_key = |(key, record)| ((self.sort_key_of)(&key), record);
            self.read = found.into_iter().map(with_sort_key).collect();
        }
        self.seeks += 1;
        Ok(self.read.front())
    }
}
