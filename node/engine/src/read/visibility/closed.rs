//! Filters for runs that have closed while a batch job ran.

use super::{Candidate, Filter, QueryError, Statement};
use crate::id::ExecutionKind;
use crate::reply::Fault;
use crate::tables::{Namespace, Record, VisibilityRow};
use crate::time::Timestamp;
use std::sync::Arc;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;

impl Filter {
    /// Selects all runs of workflows that have closed at this time or later.
    pub(crate) fn closed_since(namespace: &Namespace, at: Timestamp) -> Result<Self, QueryError> {
        let statement = Statement::parse(&format!("CloseTime >= {}", at.0))?;
        let mut filter = Self::new(ExecutionKind::Workflow, namespace, &statement)?;
        filter.show_divisions();
        Ok(filter)
    }

    /// Returns whether a closed run was a result of the query just before it closed.
    pub(crate) fn matched_while_open(&self, closed: &Candidate<'_>) -> Result<bool, Fault> {
        let row = Record::Visibility(VisibilityRow {
            status: WorkflowExecutionStatus::Running.into(),
            closed_at: None,
            ..closed.row().clone()
        });
        let open = Candidate::new(closed.tables, closed.key.clone(), Arc::new(row))?;
        let matched = self.matches(&open)?;
        closed.work.spend(open.work.used());
        Ok(matched)
    }
}
