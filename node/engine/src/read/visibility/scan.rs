//! Goes through the rows that match a filter, in pieces whose work is counted.

use super::parser::Direction;
use super::selection::Selection;
use super::{Candidate, Filter, SLICE_ROWS, Slice};
use crate::budget::{Budget, SLICE_STEPS};
use crate::id::{ExecutionKind, NamespaceNumber};
use crate::reply::Fault;
use crate::tables::{Key, Record, Tables};
use std::collections::VecDeque;
use std::sync::Arc;

/// The steps in which a row is read.
const ROW_STEPS: u64 = 8;

/// A search through one list. It borrows no view, so it can pause after each row.
#[derive(Debug)]
pub struct Scan {
    filter: Filter,
    kind: ExecutionKind,
    namespace: NamespaceNumber,
    only_open: bool,
    /// Rows that are read, but not checked yet.
    rows: VecDeque<(Key, Arc<Record>)>,
    /// The list is read up to this key.
    after: Option<Key>,
    is_read: bool,
    /// The number of rows to read next.
    limit: usize,
}

impl Scan {
    /// Begins after the row with the key `after`.
    #[must_use]
    pub fn new(
        filter: Filter,
        kind: ExecutionKind,
        namespace: NamespaceNumber,
        after: Option<Key>,
    ) -> Self {
        Self {
            filter,
            kind,
            namespace,
            only_open: false,
            rows: VecDeque::new(),
            after,
            is_read: false,
            limit: SLICE_ROWS,
        }
    }

    /// Reads only this many rows at first, because the caller may need no more.
    #[must_use]
    pub fn expecting(mut self, rows: usize) -> Self {
        self.limit = rows.clamp(1, SLICE_ROWS);
        self
    }

    /// Meets the open executions by start time, and the closed ones by close time, in this direction.
    pub(super) fn by_time(mut self, direction: Direction) -> Self {
        self.filter.route.direction = direction;
        self
    }

    /// Lets the next read skip the rows that are not in all selections.
    pub(super) fn narrow(&mut self, within: impl FnOnce() -> Vec<Selection>) {
        if self.rows.is_empty() {
            self.filter.route.within = within();
        }
    }

    /// Ends at the first closed execution. Open executions come first.
    pub(crate) fn stop_at_closed(&mut self) {
        self.only_open = true;
    }

    #[must_use]
    pub fn is_at_end(&self) -> bool {
        self.is_read && self.rows.is_empty()
    }

    /// Reads the next rows, or checks one row and visits it if it matches.
    pub fn advance(
        &mut self,
        tables: &dyn Tables,
        budget: &Budget,
        visit: impl FnOnce(&Candidate<'_>) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let Some((key, record)) = self.rows.pop_front() else {
            return self.read(tables, budget);
        };
        let candidate = Candidate::new(tables, key, record)?;
        if self.only_open && candidate.row().closed_at.is_some() {
            self.rows.clear();
            self.is_read = true;
        } else if self.filter.matches(&candidate)? {
            visit(&candidate)?;
        }
        budget.spend(candidate.work.used());
        Ok(())
    }

    fn read(&mut self, tables: &dyn Tables, budget: &Budget) -> Result<(), Fault> {
        if self.is_read {
            return Ok(());
        }
        let (filter, after) = (&self.filter, self.after.as_ref());
        let Slice { rows, searched } =
            filter.slice(tables, self.kind, self.namespace, after, self.limit)?;
        budget.spend(ROW_STEPS * rows.len() as u64);
        if searched.is_some() && rows.len() < self.limit {
            // The walk through the index has stopped at its own limit of work.
            budget.spend(SLICE_STEPS);
        }
        self.rows = rows.into_iter().map(|row| (row.key, row.record)).collect();
        self.is_read = searched.is_none();
        self.after = searched;
        // A filter that the index does not cover selects few of the rows.
        self.limit = match self.filter.route.within.is_empty() {
            true => SLICE_ROWS,
            // A sort narrows the search before each read, so small reads let it skip more.
            false => (2 * self.limit).min(SLICE_ROWS),
        };
        Ok(())
    }
}
