//! Finds one page of a sorted list, in pieces whose work is counted.
//!
//! The search keeps the best rows that it has seen. If the order begins with the start time or the
//! close time, the worst of them tells which parts of the list it can skip.

use super::order::{Order, SortPosition};
use super::{Candidate, Filter, QueryError, Scan};
use crate::budget::Budget;
use crate::id::{ExecutionKind, NamespaceNumber};
use crate::reply::Fault;
use crate::tables::{Key, Record, Tables};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The key of the dynamic configuration that limits the rows of a sort.
pub const SORT_ROWS_KEY: &str = "steadfast.sortRowsMax";
/// Its default. Each page reads all these rows.
pub const SORT_ROWS_MAX: u64 = 250_000;

/// Which page of a sorted list is wanted.
#[derive(Debug)]
pub struct SortedPage {
    pub order: Order,
    /// The last row of the page before.
    pub after: Option<SortPosition>,
    pub rows: usize,
    /// The value of [`SORT_ROWS_KEY`].
    pub selected_max: u64,
}

/// The search for one page. It borrows no view, but needs the same state in each step.
#[derive(Debug)]
pub struct Sort {
    scan: Scan,
    page: SortedPage,
    /// The best rows so far. They are visited when the scan has ended.
    best: BTreeMap<SortPosition, (Key, Arc<Record>)>,
    /// Whether `best` has been full.
    is_full: bool,
    selected: u64,
}

impl Sort {
    pub fn new(
        tables: &dyn Tables,
        mut filter: Filter,
        kind: ExecutionKind,
        namespace: NamespaceNumber,
        page: SortedPage,
    ) -> Result<Self, Fault> {
        let totals = match page.order.is_by_time() {
            true => None,
            false => filter.totals(tables, kind, namespace)?,
        };
        // The stored counts can refuse a sort before it reads a row.
        let known: u64 = totals.iter().flatten().map(|total| total.count).sum();
        let selected = if known > page.selected_max { known } else { 0 };
        filter.skip_divisions(tables, kind, namespace)?;
        let mut scan = Scan::new(filter, kind, namespace, None);
        if page.order.is_by_time() {
            scan = scan.expecting(page.rows).by_time(page.order.direction());
        }
        Ok(Self {
            scan,
            page,
            best: BTreeMap::new(),
            is_full: false,
            selected,
        })
    }

    #[must_use]
    pub fn is_at_end(&self) -> bool {
        self.is_too_large() || self.scan.is_at_end() && self.best.is_empty()
    }

    fn is_too_large(&self) -> bool {
        self.selected > self.page.selected_max
    }

    /// Returns whether rows may follow those of the page.
    ///
    /// # Errors
    /// [`QueryError`] if the filter selects too many rows. No row was visited then.
    pub fn has_more(&self) -> Result<bool, QueryError> {
        if self.is_too_large() {
            let most = self.page.selected_max;
            return Err(QueryError(format!(
                "'ORDER BY' would sort more than {most} executions, which is the limit \
                 {SORT_ROWS_KEY}; narrow the filter, for example by WorkflowType, ExecutionStatus \
                 or a range of StartTime, or sort only by StartTime or CloseTime"
            )));
        }
        Ok(self.is_full)
    }

    /// Takes one step of the search. After the search, visits the next row of the page.
    pub fn advance(
        &mut self,
        tables: &dyn Tables,
        budget: &Budget,
        visit: impl FnOnce(&Candidate<'_>, SortPosition) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        if self.is_too_large() {
            return Ok(());
        }
        if !self.scan.is_at_end() {
            return self.search(tables, budget);
        }
        if let Some((position, (key, record))) = self.best.pop_first() {
            let candidate = Candidate::new(tables, key, record)?;
            visit(&candidate, position)?;
            budget.spend(candidate.work.used());
        }
        Ok(())
    }

    fn search(&mut self, tables: &dyn Tables, budget: &Budget) -> Result<(), Fault> {
        let (order, after) = (&self.page.order, self.page.after.as_ref());
        let worst = self.best.keys().next_back().filter(|_| self.is_full);
        self.scan.narrow(|| order.between(after, worst));
        let mut entered = None;
        self.scan.advance(tables, budget, |candidate| {
            self.selected += u64::from(order.always_reads(candidate));
            let position = order.position(candidate)?;
            if after.is_none_or(|after| position > *after)
                && worst.is_none_or(|worst| position < *worst)
            {
                entered = Some((position, (candidate.key.clone(), candidate.record.clone())));
            }
            Ok(())
        })?;
        self.best.extend(entered);
        if self.best.len() > self.page.rows {
            self.best.pop_last();
        }
        self.is_full = self.best.len() == self.page.rows;
        Ok(())
    }
}
