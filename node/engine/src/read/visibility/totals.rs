//! Counts executions by type and status without reading the list.

use super::expression::{Condition, Filter};
use super::range::has_index;
use super::{Attribute, Candidate, status_name_of};
use crate::budget::Budget;
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::reply::Fault;
use crate::tables::keys::{execution_counts_prefix, prefix_end, type_and_status_of_count};
use crate::tables::{Key, Record, Shown, Tables, VisibilityRow, wrong_record};
use crate::time::Timestamp;
use std::sync::Arc;

/// A list with more types and statuses is counted row by row.
const TOTALS_MAX: usize = 10_000;
/// A filter that needs more steps for all types and statuses is counted row by row, in slices.
const STEPS_MAX: u64 = 400_000;

/// The number of executions with one status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Total {
    pub status: i32,
    pub status_name: &'static str,
    pub count: u64,
}

impl Filter {
    /// Returns the number of matching executions, in parts. Returns `None` if they must be counted
    /// row by row.
    pub fn totals(
        &self,
        tables: &dyn Tables,
        kind: ExecutionKind,
        namespace: NamespaceNumber,
    ) -> Result<Option<Vec<Total>>, Fault> {
        let condition = self.condition.as_ref();
        if !condition.is_none_or(Condition::needs_type_and_status_only) || !has_index(tables, kind)?
        {
            return Ok(None);
        }
        // The numbers do not say in which division an execution is.
        let by_division = self.group_by.as_ref().is_some_and(Attribute::is_division);
        if by_division && has_divisions(tables, kind, namespace)? {
            return Ok(None);
        }
        let (mut totals, budget) = (Vec::new(), Budget::new(STEPS_MAX));
        let lists = match self.hides_divisions() {
            true => &[Shown::Always][..],
            false => &[Shown::Always, Shown::InDivision],
        };
        for shown in lists {
            let prefix = execution_counts_prefix(kind, namespace, *shown);
            let counts = tables.scan(&prefix, &prefix_end(&prefix), TOTALS_MAX, false)?;
            if counts.len() == TOTALS_MAX {
                return Ok(None);
            }
            for (key, record) in counts {
                let Record::ExecutionCount(count) = *record else {
                    return Err(wrong_record(&record));
                };
                let row = row_of(kind, namespace, &key)?;
                let (status, status_name) = (row.status, status_name_of(&row));
                let row = Arc::new(Record::Visibility(row));
                let candidate = Candidate::new(tables, key, row)?;
                let is_selected = self.selects(&candidate)?;
                budget.spend(candidate.work.used());
                if budget.is_spent() {
                    return Ok(None);
                }
                if is_selected {
                    totals.push(Total {
                        status,
                        status_name,
                        count,
                    });
                }
            }
        }
        Ok(Some(totals))
    }

    /// Stops looking for hidden executions if the list has none. Each look reads the record of a run.
    pub fn skip_divisions(
        &mut self,
        tables: &dyn Tables,
        kind: ExecutionKind,
        namespace: NamespaceNumber,
    ) -> Result<(), Fault> {
        if has_index(tables, kind)? && !has_divisions(tables, kind, namespace)? {
            self.show_divisions();
        }
        Ok(())
    }
}

fn has_divisions(
    tables: &dyn Tables,
    kind: ExecutionKind,
    namespace: NamespaceNumber,
) -> Result<bool, Fault> {
    let hidden = execution_counts_prefix(kind, namespace, Shown::InDivision);
    let first = tables.scan(&hidden, &prefix_end(&hidden), 1, false)?;
    Ok(!first.is_empty())
}

/// Returns a row with the type and the status of a count.
fn row_of(
    kind: ExecutionKind,
    namespace: NamespaceNumber,
    key: &Key,
) -> Result<VisibilityRow, Fault> {
    let (workflow_type, status) = type_and_status_of_count(key)
        .ok_or_else(|| Fault::Decode("the key of a count has no meaning".to_owned()))?;
    Ok(VisibilityRow {
        run: RunRef {
            namespace,
            id: String::new(),
            number: 0,
            kind,
        },
        run_id: String::new(),
        workflow_type,
        task_queue: String::new(),
        status,
        started_at: Timestamp(0),
        execution_at: Timestamp(0),
        closed_at: None,
        history_length: 0,
        history_bytes: 0,
        state_transitions: 0,
        added: Default::default(),
    })
}

impl Condition {
    fn needs_type_and_status_only(&self) -> bool {
        match self {
            Self::And(terms) | Self::Or(terms) => {
                terms.iter().all(Self::needs_type_and_status_only)
            }
            Self::Not(condition) => condition.needs_type_and_status_only(),
            Self::Compare { attribute, .. }
            | Self::Between { attribute, .. }
            | Self::In { attribute, .. }
            | Self::StartsWith { attribute, .. }
            | Self::Like { attribute, .. }
            | Self::IsNull { attribute } => attribute.is_type() || attribute.is_status(),
        }
    }
}
