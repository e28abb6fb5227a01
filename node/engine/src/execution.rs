//! One run, loaded for a change. All events, due times and tasks of a run are written here.
//!
//! A mutation loads an [`Execution`], changes it, and ends with [`Execution::finish`], which writes the
//! run's record, this transaction's history batch and the run's row in the list, and dispatches the
//! workflow task. Without `finish`, the run's record and history stay unchanged.

pub(crate) mod activity;
mod batches;
mod buffer;
mod callbacks;
pub(crate) mod child;
pub(crate) mod external;
pub(crate) mod nexus;
mod outbox;

mod close;
mod external_payloads;
mod find;
pub(crate) mod imported;
mod limits;
mod links;
mod next_run;
mod open;
mod own_search_attributes;
mod pause;
mod place;
mod requests;
mod reset;
mod reset_points;
pub(crate) mod update;
mod versioning;
pub(crate) mod workflow_task;

pub(crate) use outbox::send;

pub use close::Closing;
pub use find::namespace_of;
pub(crate) use find::{find_namespace, namespace_by_number};
pub(crate) use next_run::Continuation;
pub use next_run::NextRun;
pub use open::Opening;
pub(crate) use open::{new_run_id, start_timeouts};
pub(crate) use own_search_attributes::{REPORTED_PROBLEMS, is_set_by_server};
pub use pause::NOT_PAUSED;
pub(crate) use reset::{Fork, ReapplyFilter};
pub use reset_points::reset_points;
pub use update::{ACCEPTED_UPDATE_COMPLETED_WORKFLOW, ReappliedUpdate, updates_to_reapply};
pub(crate) use update::{AnswerError, closed_update_failure};
pub use workflow_task::{DEFAULT_TASK_TIMEOUT, TASK_TIMEOUT_MAX, TaskFailure};
pub(crate) use workflow_task::{HISTORY_SERVICE, INLINE_REQUEST_ID, poll_request_id};

use crate::effect::{AssignedTask, Effect};
use crate::event::{Attributes, NewEvent};
use crate::id::{QueueKey, RunRef, TaskKind};
use crate::limits::NamespaceLimits;
use crate::owner::Owner;
use crate::reply::Fault;
use crate::tables::{
    DueKind, Record, Run, VisibilityRow, WorkflowTaskKind, WorkflowTaskPhase, WriteSet, keys,
};
use crate::task_queue;
use crate::time::Timestamp;
use crate::visibility;
use prost::Message;
use std::sync::Arc;
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::history::v1::HistoryEvent;

/// One run and the mutation's write set.
#[derive(Debug)]
pub struct Execution<'set, 'tables> {
    /// The mutation's view of the state.
    pub set: &'set mut WriteSet<'tables>,
    /// The run's record; written back by [`Execution::finish`].
    pub run: Box<Run>,
    /// The limits of the run's namespace.
    pub(crate) limits: Arc<NamespaceLimits>,
    batch: Vec<HistoryEvent>,
    is_new: bool,
    /// The status that the run's row in the list shows.
    listed_status: i32,
    /// A workflow task was scheduled here and still needs a queue or a poller.
    dispatch: bool,
    task_ended: bool,
    buffered_here: bool,
    /// `None` until a command looks into the buffer.
    buffer_index: Option<buffer::BufferIndex>,
    closed_here: bool,
    /// Only updates and speculative tasks changed. Then a speculative task stays speculative, and
    /// without a new event no state transition is counted.
    leaves_no_trace: bool,
    /// A reset ends this run, and the new run takes over its children.
    pub(crate) leaves_children: bool,
    /// A reset ends this run, and the new run reports to the parent.
    pub(crate) leaves_parent: bool,
    /// A reset ends this run, and the new run reports to the schedule.
    pub(crate) leaves_schedule: bool,
    /// A reset ends this run, and then decides which of its callbacks are called.
    pub(crate) leaves_callbacks: bool,
    /// The next run of the chain has the callbacks that wait for the workflow's end.
    passes_callbacks_on: bool,
    /// The number of paused activities of each type, once a change under older rules has counted
    /// them. One workflow task can cancel thousands.
    paused_types: Option<std::collections::BTreeMap<String, u32>>,
}

impl<'set, 'tables> Execution<'set, 'tables> {
    /// Loads a run for a change; `None` when the run does not exist.
    pub fn load(set: &'set mut WriteSet<'tables>, run: &RunRef) -> Result<Option<Self>, Fault> {
        set.run(run)?.map(|run| Self::new(set, run)).transpose()
    }

    fn new(set: &'set mut WriteSet<'tables>, run: Box<Run>) -> Result<Self, Fault> {
        set.begin_change(&run.run);
        let limits = Arc::clone(set.limits_by_number(run.run.namespace)?);
        let (batch, is_new) = (Vec::new(), false);
        let (dispatch, task_ended, buffered_here, closed_here) = (false, false, false, false);
        let (leaves_no_trace, leaves_children) = (false, false);
        let (leaves_parent, leaves_schedule) = (false, false);
        Ok(Self {
            set,
            listed_status: run.status,
            run,
            limits,
            batch,
            is_new,
            dispatch,
            task_ended,
            buffered_here,
            buffer_index: None,
            closed_here,
            leaves_no_trace,
            leaves_children,
            leaves_parent,
            leaves_schedule,
            leaves_callbacks: false,
            passes_callbacks_on: false,
            paused_types: None,
        })
    }

    /// Whether the run has not closed.
    #[must_use]
    pub fn is_open(&self) -> bool {
        self.run.close.is_none()
    }

    /// Whether a worker has the workflow task: then most events are buffered.
    #[must_use]
    pub fn has_started_workflow_task(&self) -> bool {
        self.run
            .workflow_task
            .as_ref()
            .is_some_and(|task| matches!(task.phase, WorkflowTaskPhase::Started { .. }))
    }

    /// Adds an event to this transaction's batch and returns its id. For events that are never
    /// buffered: workflow task events, start and close events, and events of commands.
    pub fn add_event(&mut self, event: impl Into<NewEvent>) -> i64 {
        let now = self.set.now;
        self.add_event_at(event, now)
    }

    /// Adds an event with its own time, for a start that is written only when its end is known.
    pub(crate) fn add_event_at(&mut self, event: impl Into<NewEvent>, at: Timestamp) -> i64 {
        self.make_speculative_ordinary();
        let event_id = self.run.next_event_id;
        self.run.next_event_id += 1;
        self.batch.push(event.into().into_event(event_id, at));
        event_id
    }

    /// Adds an event that the workflow's code did not cause. While a worker has the workflow task, the
    /// event is buffered and has no id (`None`). It gets its id when that task ends. A started event id
    /// of 0 in the event is filled in then, too.
    pub fn add_or_buffer(&mut self, event: impl Into<NewEvent>) -> Result<Option<i64>, Fault> {
        if self.has_started_workflow_task() {
            self.buffer(event.into());
            return Ok(None);
        }
        Ok(Some(self.add_event(event)))
    }

    /// Declares that only updates and speculative tasks change: a speculative task stays speculative.
    pub(crate) fn leave_no_trace(&mut self) {
        self.leaves_no_trace = true;
    }

    /// The id that the next event gets.
    #[must_use]
    pub fn next_event_id(&self) -> i64 {
        self.run.next_event_id
    }

    /// Encoded bytes of the history, this transaction's events included.
    #[must_use]
    pub fn history_bytes(&self) -> i64 {
        let batch: usize = self.batch.iter().map(Message::encoded_len).sum();
        self.run
            .history_bytes
            .saturating_add(i64::try_from(batch).unwrap_or(i64::MAX))
    }

    /// Adds an entry to the index of due times.
    pub fn add_due(&mut self, at: Timestamp, kind: DueKind) {
        Owner::add_due(self, at, kind);
    }

    /// Removes an entry from the index of due times; harmless when the entry does not exist.
    pub fn remove_due(&mut self, at: Timestamp, kind: &DueKind) {
        Owner::remove_due(self, at, kind);
    }

    fn workflow_queue(&self, name: &str) -> QueueKey {
        QueueKey::new(self.run.run.namespace, TaskKind::Workflow, name)
    }

    /// Ends the change: dispatches the workflow task, writes the history batch (when there are events),
    /// the run and its row, and adds the effects. A mutation that changed nothing drops the execution
    /// instead.
    pub fn finish(self) -> Result<(), Fault> {
        self.finish_into_set().map(|_| ())
    }

    /// As [`Execution::finish`], but returns the write set for the rest of the mutation.
    pub(crate) fn finish_into_set(mut self) -> Result<&'set mut WriteSet<'tables>, Fault> {
        if !self.leaves_no_trace {
            self.make_speculative_ordinary();
        }
        self.check_history_limits()?;
        self.check_buffer_limit()?;
        if self.closed_here {
            self.end_updates()?;
        }
        self.dispatch_workflow_task()?;
        if !self.leaves_no_trace || !self.batch.is_empty() {
            self.run.state_transitions += 1;
        }
        self.write_batches();
        if self.closed_here {
            self.list_external_payloads();
            self.notify()?;
            crate::packs::queue_closed(self.set, &mut self.run)?;
        }
        let has_other_status = self.is_open() && self.run.status != self.listed_status;
        if self.is_new
            || has_other_status
            || self.closed_here && !planted(Bug::ClosedRunStaysListed)
        {
            self.write_row()?;
        }
        let run = self.run.run.clone();
        if self.task_ended {
            self.set
                .effects
                .push(Effect::WorkflowTaskEnded { run: run.clone() });
        }
        self.set.effects.push(Effect::RunChanged {
            run: run.clone(),
            closed: !self.is_open(),
        });
        self.set.put(keys::run_key(&run), Record::Run(self.run));
        self.set.end_change(&run);
        Ok(self.set)
    }

    /// Ends a change that has only moved waiting tasks. It has no event, and is no state transition.
    pub(crate) fn store(self) {
        let run = self.run.run.clone();
        self.set.put(keys::run_key(&run), Record::Run(self.run));
        self.set.end_change(&run);
    }

    fn dispatch_workflow_task(&mut self) -> Result<(), Fault> {
        if !std::mem::take(&mut self.dispatch) {
            return Ok(());
        }
        let version = self.route_workflow_task()?;
        let Some(task) = self.run.workflow_task.as_ref() else {
            return Ok(());
        };
        let (queue, kind) = (self.workflow_queue(&task.queue), task.kind);
        let list = queue.list(version.as_ref());
        if let Some(reservation) =
            task_queue::take_reservation(self.set, list, self.run.priority.as_deref())?
        {
            if self.terminate_if_over_limit()? {
                self.set.reservations.push(reservation);
                return self.end_updates();
            }
            // The claim counts as a separate state transition, as when a poll claims the task.
            if kind != WorkflowTaskKind::Speculative {
                self.run.state_transitions += 1;
            }
            self.run.added.queued_for = version;
            let task = self.start_workflow_task(&reservation)?;
            let task = Box::new(AssignedTask::Workflow(task));
            self.set
                .effects
                .push(Effect::TaskAssigned { reservation, task });
            return Ok(());
        }
        self.queue_workflow_task(version, self.set.now);
        Ok(())
    }

    fn write_row(&mut self) -> Result<(), Fault> {
        let run = &self.run;
        let closed_at = run.close.as_ref().map(|close| close.at);
        let filled = |value: i64| if closed_at.is_some() { value } else { 0 };
        let row = VisibilityRow {
            run: run.run.clone(),
            run_id: run.run_id.clone(),
            workflow_type: run.workflow_type.clone(),
            task_queue: run.task_queue.clone(),
            status: run.status,
            started_at: run.times.started_at,
            execution_at: run.times.execution_at,
            closed_at,
            history_length: filled(run.next_event_id - 1),
            history_bytes: filled(run.history_bytes),
            state_transitions: filled(run.state_transitions),
            added: Default::default(),
        };
        let before = (!self.is_new).then_some(self.listed_status);
        visibility::put_row(self.set, row, before, &run.search_attributes)
    }

    /// Returns whether an event of this transaction satisfies the condition.
    #[must_use]
    pub fn has_new_event(&self, condition: impl Fn(&Attributes) -> bool) -> bool {
        self.batch
            .iter()
            .filter_map(|event| event.attributes.as_ref())
            .any(condition)
    }
}
