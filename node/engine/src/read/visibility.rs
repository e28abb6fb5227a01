//! The lists of executions: their rows in order, and the filters for them.

mod archived;
mod attribute;
mod backward;
mod closed;
mod expression;
mod lexer;
mod like;
mod literal;
mod order;
mod parser;
mod range;
mod scan;
mod schedules;
mod search;
mod selection;
mod sort;
mod text;
mod totals;
mod value;
mod workers;

#[cfg(test)]
mod tests;

pub(crate) use attribute::NAMESPACE_DIVISION;
pub use attribute::{Attribute, PREDEFINED_ATTRIBUTES, SYSTEM_ATTRIBUTES, is_reserved};
pub use expression::Filter;
pub use order::{Order, SortPosition};
pub use parser::{Dialect, Statement};
pub use range::Slice;
pub use scan::Scan;
pub use schedules::ScheduleQueryError;
pub use sort::{SORT_ROWS_KEY, SORT_ROWS_MAX, Sort, SortedPage};
pub use totals::Total;
pub(crate) use value::{parse_duration, parse_duration_with_days, parse_time};
pub use workers::WorkerFilter;

use super::activity::{self, StoredActivityRun, activity_run};
use super::batch::{self, StoredBatchJob};
use super::describe;
use super::nexus_execution::{self, StoredNexusRun};
use super::schedule::{self, StoredSchedule, open_schedule};
use super::target::{StoredRun, run};
use crate::budget::Budget;
use crate::id::{ExecutionKind, NamespaceNumber};
use crate::proto::Proto;
use crate::reply::Fault;
use crate::tables::keys::{prefix_end, visibility_prefix};
use crate::tables::{Key, Record, Tables, VisibilityRow};
use crate::time::Timestamp;
use prost::Message;
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use steadfast_proto::temporal::activity::v1::ActivityExecutionListInfo;
use steadfast_proto::temporal::batch::v1::BatchOperationInfo;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;
use steadfast_proto::temporal::nexus::v1::NexusOperationExecutionListInfo;
use steadfast_proto::temporal::schedule::v1::ScheduleListEntry;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;

/// The steps in which a small record is found and decoded.
const RECORD_STEPS: u64 = 20;
/// Limits the rows that are read at once.
pub const SLICE_ROWS: usize = 512;

/// An error in a query, with Temporal's text after "invalid query: ".
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid query: {0}")]
pub struct QueryError(pub String);

/// A row of the list. The record of its run is loaded only when it is needed.
pub struct Candidate<'tables> {
    tables: &'tables dyn Tables,
    key: Key,
    record: Arc<Record>,
    run: OnceCell<Option<StoredExecution>>,
    /// The attributes of the type Text that conditions have read, by name.
    texts: RefCell<BTreeMap<String, text::Words>>,
    /// Counts the steps that this row has taken.
    work: Budget,
}

/// The record of a row's run.
enum StoredExecution {
    Workflow(StoredRun),
    Activity(StoredActivityRun),
    Schedule(StoredSchedule),
    BatchJob(StoredBatchJob),
    NexusOperation(StoredNexusRun),
}

impl StoredExecution {
    /// Returns the bytes of the parts that can be large.
    fn payload_bytes(&self) -> usize {
        match self {
            Self::Workflow(run) => run.memo.values().map(|payload| payload.data.len()).sum(),
            Self::Activity(run) => run
                .outcome
                .as_ref()
                .map_or(0, |outcome| outcome.encoded_len()),
            Self::Schedule(stored) => {
                stored.schedule().payload_bytes() + stored.progress().payload_bytes()
            }
            Self::NexusOperation(run) => run.payload_bytes(),
            Self::BatchJob(stored) => stored.job().request.encoded_len(),
        }
    }

    fn search_attribute(&self, name: &str) -> Option<&Proto<common::Payload>> {
        match self {
            Self::Workflow(run) => run.search_attributes.get(name),
            Self::Activity(run) => run.search_attributes.get(name),
            Self::Schedule(stored) => stored.schedule().search_attributes.get(name),
            Self::NexusOperation(run) => run.search_attributes.get(name),
            Self::BatchJob(_) => None,
        }
    }
}

impl std::fmt::Debug for Candidate<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Candidate")
            .field("record", &self.record)
            .finish_non_exhaustive()
    }
}

impl<'tables> Candidate<'tables> {
    fn new(tables: &'tables dyn Tables, key: Key, record: Arc<Record>) -> Result<Self, Fault> {
        if !matches!(*record, Record::Visibility(_)) {
            return Err(Fault::Decode(format!("a visibility key holds {record:?}")));
        }
        let run = OnceCell::new();
        Ok(Self {
            tables,
            key,
            record,
            run,
            texts: RefCell::default(),
            work: Budget::new(u64::MAX),
        })
    }
}

impl Candidate<'_> {
    #[must_use]
    pub fn row(&self) -> &VisibilityRow {
        let Record::Visibility(row) = &*self.record else {
            unreachable!("checked when it was made")
        };
        row
    }

    /// The row's key, which gives its place in the list.
    #[must_use]
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// The run's record; `None` while the run is being deleted.
    fn execution(&self) -> Result<Option<&StoredExecution>, Fault> {
        if self.run.get().is_none() {
            let reference = &self.row().run;
            let found = match reference.kind {
                ExecutionKind::Workflow => {
                    run(self.tables, reference)?.map(StoredExecution::Workflow)
                }
                ExecutionKind::Activity => {
                    activity_run(self.tables, reference)?.map(StoredExecution::Activity)
                }
                ExecutionKind::Schedule => {
                    open_schedule(self.tables, reference)?.map(StoredExecution::Schedule)
                }
                ExecutionKind::NexusOperation => nexus_execution::find(self.tables, reference)?
                    .map(StoredExecution::NexusOperation),
                ExecutionKind::BatchJob => {
                    batch::find(self.tables, reference)?.map(StoredExecution::BatchJob)
                }
            };
            let bytes = found.as_ref().map_or(0, StoredExecution::payload_bytes);
            self.work.spend(RECORD_STEPS + bytes as u64 / 256);
            let unused = self.run.set(found);
            assert!(unused.is_ok(), "the cell was empty");
        }
        Ok(self.run.get().and_then(Option::as_ref))
    }

    /// The record of a workflow's run; `None` while the run is being deleted.
    pub fn run(&self) -> Result<Option<&StoredRun>, Fault> {
        Ok(match self.execution()? {
            Some(StoredExecution::Workflow(run)) => Some(run),
            Some(
                StoredExecution::Activity(_)
                | StoredExecution::NexusOperation(_)
                | StoredExecution::Schedule(_)
                | StoredExecution::BatchJob(_),
            )
            | None => None,
        })
    }

    fn search_attribute(&self, name: &str) -> Result<Option<&Proto<common::Payload>>, Fault> {
        let execution = self.execution()?;
        let payload = execution.and_then(|execution| execution.search_attribute(name));
        // The caller parses the payload.
        self.work
            .spend(payload.map_or(0, |payload| payload.data.len() as u64 / 4));
        Ok(payload)
    }

    /// The entry of ListActivityExecutions; `None` for a workflow.
    pub fn activity_info(&self) -> Result<Option<ActivityExecutionListInfo>, Fault> {
        let Some(StoredExecution::Activity(run)) = self.execution()? else {
            return Ok(None);
        };
        let attempts = activity::attempts(self.tables, run)?;
        Ok(Some(activity::list_info(run, &attempts)))
    }

    /// The entry of ListNexusOperationExecutions; `None` for other executions.
    pub fn operation_info(&self) -> Result<Option<NexusOperationExecutionListInfo>, Fault> {
        let Some(StoredExecution::NexusOperation(run)) = self.execution()? else {
            return Ok(None);
        };
        Ok(Some(nexus_execution::list_info(run)))
    }

    /// The entry of ListSchedules; `None` for other executions.
    pub fn schedule_entry(&self, now: Timestamp) -> Result<Option<ScheduleListEntry>, Fault> {
        let Some(StoredExecution::Schedule(stored)) = self.execution()? else {
            return Ok(None);
        };
        schedule::list_entry(self.tables, stored, now, &self.work).map(Some)
    }

    /// The entry of ListBatchOperations; `None` for other executions.
    pub fn batch_info(&self) -> Result<Option<BatchOperationInfo>, Fault> {
        Ok(match self.execution()? {
            Some(StoredExecution::BatchJob(stored)) => Some(stored.info()),
            Some(
                StoredExecution::Workflow(_)
                | StoredExecution::Activity(_)
                | StoredExecution::NexusOperation(_)
                | StoredExecution::Schedule(_),
            )
            | None => None,
        })
    }

    /// Whether this is a paused schedule.
    fn is_paused_schedule(&self) -> Result<bool, Fault> {
        Ok(match self.execution()? {
            Some(StoredExecution::Schedule(stored)) => stored.progress().state.paused,
            Some(
                StoredExecution::Workflow(_)
                | StoredExecution::Activity(_)
                | StoredExecution::NexusOperation(_)
                | StoredExecution::BatchJob(_),
            )
            | None => false,
        })
    }

    /// The status as queries name it.
    #[must_use]
    pub fn status_name(&self) -> &'static str {
        status_name_of(self.row())
    }

    /// The entry of ListWorkflowExecutions; `None` when the run is being deleted.
    pub fn info(&self) -> Result<Option<WorkflowExecutionInfo>, Fault> {
        let Some(run) = self.run()? else {
            return Ok(None);
        };
        let mut info = describe::execution_info(self.tables, run)?;
        self.work
            .spend(run.added.parts_apart.values().sum::<u64>() / 256);
        let row = self.row();
        if let Some(closed_at) = row.closed_at {
            info.history_length = row.history_length;
            info.history_size_bytes = row.history_bytes;
            info.state_transition_count = row.state_transitions;
            info.execution_duration = Some(closed_at.since(row.execution_at).to_proto());
        }
        Ok(Some(info))
    }
}

/// Up to [`SLICE_ROWS`] executions of a kind after the one with key `after`, in listing order.
pub fn slice<'tables>(
    tables: &'tables dyn Tables,
    kind: ExecutionKind,
    namespace: NamespaceNumber,
    after: Option<&Key>,
) -> Result<Vec<Candidate<'tables>>, Fault> {
    let prefix = visibility_prefix(kind, namespace);
    let from = match after {
        Some(key) => {
            // The smallest key above `key`.
            let mut next = key.to_vec();
            next.push(0);
            // The key comes from a client, and may be of another list.
            Key::from(next).max(prefix.clone())
        }
        None => prefix.clone(),
    };
    tables
        .scan(&from, &prefix_end(&prefix), SLICE_ROWS, false)?
        .into_iter()
        .map(|(key, record)| Candidate::new(tables, key, record))
        .collect()
}

/// A Keyword value as a payload.
#[must_use]
pub fn keyword_payload(value: &str) -> common::Payload {
    let metadata = [("encoding", "json/plain"), ("type", "Keyword")]
        .map(|(name, value)| (name.to_owned(), bytes::Bytes::from_static(value.as_bytes())))
        .into();
    let mut data = String::with_capacity(value.len() + 2);
    data.push('"');
    for character in value.chars() {
        if matches!(character, '"' | '\\') {
            data.push('\\');
        }
        data.push(character);
    }
    data.push('"');
    common::Payload {
        metadata,
        data: data.into(),
        ..Default::default()
    }
}

/// The status of an execution as queries name it.
pub(crate) fn status_name_of(row: &VisibilityRow) -> &'static str {
    match row.run.kind {
        ExecutionKind::Workflow | ExecutionKind::Schedule | ExecutionKind::BatchJob => {
            status_name(row.status)
        }
        // Both have the same statuses.
        ExecutionKind::Activity | ExecutionKind::NexusOperation => {
            activity::status_name(row.status)
        }
    }
}

/// A workflow's status as queries name it.
#[must_use]
pub fn status_name(status: i32) -> &'static str {
    match WorkflowExecutionStatus::try_from(status) {
        Ok(WorkflowExecutionStatus::Running) => "Running",
        Ok(WorkflowExecutionStatus::Completed) => "Completed",
        Ok(WorkflowExecutionStatus::Failed) => "Failed",
        Ok(WorkflowExecutionStatus::Canceled) => "Canceled",
        Ok(WorkflowExecutionStatus::Terminated) => "Terminated",
        Ok(WorkflowExecutionStatus::ContinuedAsNew) => "ContinuedAsNew",
        Ok(WorkflowExecutionStatus::TimedOut) => "TimedOut",
        Ok(WorkflowExecutionStatus::Paused) => "Paused",
        Ok(WorkflowExecutionStatus::Unspecified) | Err(_) => "Unspecified",
    }
}
