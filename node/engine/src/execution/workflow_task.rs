//! The workflow task of a run: scheduling it and handing it to a worker. Its ends are in `ends`.

pub(crate) mod table {
    crate::transition::transitions! { "workflow task":
        SCHEDULED: "-" => "scheduled", "something the workflow has to see", "Scheduled";
        SCHEDULED_TRANSIENT: "-" => "scheduled, transient", "a failure or time-out before", "";
        STARTED: "scheduled" => "started", "a poll, or the answer of a call", "Started";
        STARTED_TRANSIENT: "scheduled, transient" => "started, transient", "a poll", "";
        MADE_ORDINARY: "scheduled, transient" => "started", "a poll, after events have come", "Scheduled, Started";
        SCHEDULED_SPECULATIVE: "-" => "scheduled, speculative", "an update, to an idle run", "";
        STARTED_SPECULATIVE: "scheduled, speculative" => "started, speculative", "a poll", "";
        WRITTEN: "scheduled, speculative" => "scheduled", "anything else happens to the run", "Scheduled";
        WRITTEN_STARTED: "started, speculative" => "started", "anything else happens to the run", "Scheduled, Started";
        COMPLETED: "started" => "-", "its worker answers", "Completed";
        COMPLETED_TRANSIENT: "started, transient" => "-", "its worker answers", "Scheduled, Started, Completed";
        COMPLETED_SPECULATIVE: "started, speculative" => "-", "its worker does more than reject updates", "Scheduled, Started, Completed";
        DISCARDED: "started, speculative" => "-", "its worker only rejects updates", "";
        FAILED: "started" => "-", "its worker fails it, or its commands are bad", "Failed";
        FAILED_TRANSIENT: "started, transient" => "-", "its worker fails it, or its commands are bad", "";
        FAILED_SPECULATIVE: "started, speculative" => "-", "its worker fails it, or its commands are bad", "Scheduled, Started, Failed";
        TIMED_OUT: "started" => "-", "start-to-close time-out", "TimedOut";
        TIMED_OUT_TRANSIENT: "started, transient" => "-", "start-to-close time-out", "";
        TIMED_OUT_SPECULATIVE: "started, speculative" => "-", "start-to-close time-out", "Scheduled, Started, TimedOut";
        UNTAKEN_SPECULATIVE: "scheduled, speculative" => "-", "nobody takes it for 5 s", "Scheduled, TimedOut";
        TIMED_OUT_STICKY: "scheduled" => "-", "schedule-to-start time-out of a sticky queue", "TimedOut";
        MOVED: "scheduled" | "scheduled, speculative" | "started" | "started, speculative" => "the same", "its sticky queue has no poller", "";
        PUT_BACK: "started" | "started, transient" | "started, speculative" => "the same", "its poller had left; the next one gets it", "";
        DROPPED: "scheduled" | "scheduled, transient" | "scheduled, speculative" => "-", "the run closes", "";
        FAILED_BY_PAUSE: "scheduled" | "scheduled, transient" => "-", "the workflow is paused", "Failed";
        FAILED_BY_RESET: "scheduled" | "started" => "-", "a reset to this task", "Started, Failed";
    }
}

mod ends;
pub(crate) mod events;
mod speculative;

pub(crate) use ends::HISTORY_SERVICE;
pub use ends::TaskFailure;
pub(crate) use events::{INLINE_REQUEST_ID, poll_request_id};

use super::Execution;
use crate::deployment::VersionId;
use crate::effect::AssignedWorkflowTask;
use crate::id::{PollId, QueueKey, Reservation, TaskKind};
use crate::mutation::TaskToken;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{DueKind, QueueTask, WorkflowTask, WorkflowTaskKind, WorkflowTaskPhase, keys};
use crate::task_queue::{self, NewTask};
use crate::time::{Span, Timestamp};
use bytes::Bytes;
use steadfast_proto::temporal::common::v1::WorkerVersionStamp;
use steadfast_proto::temporal::history::v1::HistoryEvent;

/// Time-out of a workflow task when the start names none.
pub const DEFAULT_TASK_TIMEOUT: Span = Span::seconds(10);
/// Longer workflow task time-outs are cut to this.
pub const TASK_TIMEOUT_MAX: Span = Span::seconds(120);
/// From this attempt on, the time-out grows, so that a broken worker is not flooded with tasks.
const GROWS_FROM_ATTEMPT: i32 = 4;
const GROWTH_FIRST: Span = Span::seconds(5);
const GROWTH_MAX: Span = Span::seconds(600);

impl Execution<'_, '_> {
    /// Schedules a workflow task unless one is pending, the run is closed or paused, or its first
    /// task still waits for its time or for a place. Flushes buffered events before. [`Execution::finish`] dispatches or queues the task.
    pub fn schedule_workflow_task(&mut self) -> Result<(), Fault> {
        let now = self.set.now;
        self.schedule_workflow_task_since(now)
    }

    /// As [`Execution::schedule_workflow_task`], within a chain of heartbeats begun at `since`.
    pub(crate) fn schedule_workflow_task_since(&mut self, since: Timestamp) -> Result<(), Fault> {
        self.schedule_task(since, WorkflowTaskKind::Normal)
    }

    /// Schedules a task of the wanted kind. After failures, a normal task becomes transient. When
    /// events were buffered, a speculative task becomes normal.
    fn schedule_task(&mut self, since: Timestamp, wanted: WorkflowTaskKind) -> Result<(), Fault> {
        let wakes = wanted == WorkflowTaskKind::Speculative
            && self.set.follows(Rule::UpdateWakesWaitingRun);
        let waits = self.run.first_task_pending && !wakes;
        if self.run.workflow_task.is_some() || !self.is_open() || waits {
            return Ok(());
        }
        let mut kind = wanted;
        if self.has_buffered_events() {
            // Events that the worker has not seen make the next task an ordinary one.
            kind = WorkflowTaskKind::Normal;
            self.flush_buffered()?;
            self.run.workflow_task_attempt = 1;
        }
        if !self.obtain_place()? || self.run.is_paused() {
            return Ok(());
        }
        let attempt = self.run.workflow_task_attempt.max(1);
        let timeout = self.task_timeout(attempt);
        self.leave_closed_queue()?;
        let mut task = WorkflowTask {
            number: self.run.next_workflow_task,
            kind: if attempt > 1 {
                WorkflowTaskKind::Transient
            } else {
                kind
            },
            phase: WorkflowTaskPhase::Scheduled { task: 0 },
            scheduled_event_id: self.run.next_event_id,
            started_event_id: 0,
            attempt,
            scheduled_at: self.set.now,
            original_scheduled_at: since,
            timeout,
            schedule_to_start: self.schedule_to_start(kind),
            queue: self.run.next_queue().name,
            sticky: self.run.sticky.is_some(),
            identity: String::new(),
            poll: None,
            returned: 0,
            suggest_continue_as_new: false,
            history_bytes: 0,
        };
        self.run.next_workflow_task += 1;
        let row = match task.kind {
            WorkflowTaskKind::Normal => {
                task.scheduled_event_id = self.add_event(events::scheduled(&self.run, &task));
                &table::SCHEDULED
            }
            WorkflowTaskKind::Transient => &table::SCHEDULED_TRANSIENT,
            WorkflowTaskKind::Speculative => {
                self.leaves_no_trace = true;
                &table::SCHEDULED_SPECULATIVE
            }
        };
        self.set.record_transition(row, self.run.task_state_name());
        row.assert_enters(task.state_name());
        if !task.schedule_to_start.is_zero() {
            let at = task.scheduled_at.after(task.schedule_to_start);
            self.add_due(
                at,
                DueKind::WorkflowTaskScheduleToStart { task: task.number },
            );
        }
        self.run.workflow_task = Some(task);
        self.dispatch = true;
        Ok(())
    }

    /// Stops using the sticky queue of a worker that has shut down. A task that would return to this
    /// queue goes to the normal queue.
    pub(crate) fn leave_closed_queue(&mut self) -> Result<(), Fault> {
        if let Some(sticky) = self.run.sticky.as_ref()
            && self.set.follows(Rule::ClosedStickyQueues)
        {
            let key = keys::closed_queue_key(&self.workflow_queue(&sticky.name));
            if self.set.get(&key)?.is_some() {
                self.run.sticky = None;
                if let Some(task) = self.run.workflow_task.as_mut() {
                    task.queue.clone_from(&self.run.task_queue);
                    task.sticky = false;
                }
            }
        }
        Ok(())
    }

    fn task_timeout(&mut self, attempt: i32) -> Span {
        let timeout = self.run.times.task_timeout;
        if attempt < GROWS_FROM_ATTEMPT {
            return timeout;
        }
        let mut growth = GROWTH_FIRST;
        for _ in GROWS_FROM_ATTEMPT..attempt.min(GROWS_FROM_ATTEMPT + 16) {
            growth = Span((growth.0 * 2).min(GROWTH_MAX.0));
        }
        // Up to a fifth less, so that workers that failed together do not retry together.
        let jitter = i64::from(self.set.draw()[0]) * (growth.0 / 5) / 256;
        Span(timeout.0 + growth.0 - jitter)
    }

    /// Puts the workflow task into the list of this version.
    pub(crate) fn queue_workflow_task(&mut self, version: Option<VersionId>, queued_at: Timestamp) {
        let run = &mut *self.run;
        let Some(task) = run.workflow_task.as_mut() else {
            return;
        };
        let queue = QueueKey::new(run.run.namespace, TaskKind::Workflow, &task.queue);
        let waiting = NewTask {
            run: run.run.clone(),
            subject: i64::try_from(task.number).unwrap_or(i64::MAX),
            priority: run.priority.as_deref(),
            queued_at,
        };
        let sequence = task_queue::push(self.set, queue.list(version.as_ref()), waiting);
        run.added.queued_for = version;
        match &mut task.phase {
            WorkflowTaskPhase::Scheduled { task } => *task = sequence,
            WorkflowTaskPhase::Started { .. } => task.returned = sequence,
        }
    }

    /// Removes the entry of the workflow task from the queue with this name.
    pub(super) fn remove_from_queue(&mut self, name: &str, number: u64) {
        let queue = self.workflow_queue(name);
        let list = queue.list(self.run.added.queued_for.as_ref());
        task_queue::remove(self.set, list, number);
    }

    /// Returns whether a queue's entry belongs to the run's waiting workflow task.
    #[must_use]
    pub fn is_claimable(&self, entry: &QueueTask) -> bool {
        self.is_open()
            && self.run.quarantined.is_empty()
            && self.run.workflow_task.as_ref().is_some_and(|task| {
                let waits = match task.phase {
                    WorkflowTaskPhase::Scheduled { .. } => true,
                    WorkflowTaskPhase::Started { .. } => task.returned != 0,
                };
                i64::try_from(task.number) == Ok(entry.subject) && waits
            })
    }

    /// Starts the scheduled workflow task for a poll. The caller has taken it off its queue.
    ///
    /// # Errors
    /// [`Fault`] when no task is scheduled: the caller checks that.
    pub fn start_workflow_task(
        &mut self,
        reservation: &Reservation,
    ) -> Result<AssignedWorkflowTask, Fault> {
        if self
            .run
            .workflow_task
            .as_ref()
            .is_some_and(|task| !task.sticky)
            && self.set.follows(Rule::StickyTaskRules)
        {
            self.run.sticky = None;
        }
        self.meet_poller(self.set.poller_version(&reservation.worker))?;
        let version = self.set.version_stamp(&reservation.worker);
        self.start_task(&reservation.identity, Some(reservation.poll), version, true)
    }

    /// Starts the workflow task that was just scheduled, for the reply to the current call. After a
    /// heartbeat, the worker still has the updates of the previous task: they are not sent again.
    ///
    /// # Errors
    /// [`Fault`] when no task is scheduled: the caller checks that.
    pub(crate) fn start_workflow_task_inline(
        &mut self,
        identity: &str,
        heartbeat: bool,
    ) -> Result<AssignedWorkflowTask, Fault> {
        self.start_task(identity, None, None, !heartbeat)
    }

    /// Whether this transaction's started event accepts an eager start.
    #[must_use]
    pub(crate) fn run_started_eagerly(&self) -> bool {
        self.has_new_event(|attributes| {
            matches!(attributes, crate::event::Attributes::WorkflowExecutionStartedEventAttributes(started)
                if started.eager_execution_accepted)
        })
    }

    fn start_task(
        &mut self,
        identity: &str,
        poll: Option<PollId>,
        version: Option<WorkerVersionStamp>,
        sends_again: bool,
    ) -> Result<AssignedWorkflowTask, Fault> {
        let Some(mut task) = self.run.workflow_task.take() else {
            return Err(Fault::Decode("no workflow task is scheduled".to_owned()));
        };
        self.dispatch = false;
        let claim = self.run.next_claim;
        self.run.next_claim += 1;
        let now = self.set.now;
        if let WorkflowTaskPhase::Started { claim: own, .. } = &mut task.phase {
            // The task came back from a poller that had left: its events and time-out stay valid.
            *own = claim;
            task.returned = 0;
            task.poll = poll;
            self.leaves_no_trace |= task.kind == WorkflowTaskKind::Speculative;
            self.run.workflow_task = Some(task);
            return self
                .rebuild_assigned_task()?
                .ok_or_else(|| Fault::Decode("no task".to_owned()));
        }
        let (was_ordinary, from) = (task.kind == WorkflowTaskKind::Normal, task.state_name());
        self.make_ordinary(&mut task);
        let row = match task.kind {
            WorkflowTaskKind::Normal if was_ordinary => &table::STARTED,
            WorkflowTaskKind::Normal => &table::MADE_ORDINARY,
            WorkflowTaskKind::Transient => &table::STARTED_TRANSIENT,
            WorkflowTaskKind::Speculative => &table::STARTED_SPECULATIVE,
        };
        self.set.record_transition(row, from);
        task.phase = WorkflowTaskPhase::Started { at: now, claim };
        row.assert_enters(task.state_name());
        identity.clone_into(&mut task.identity);
        task.poll = poll;
        task.history_bytes = self.history_bytes();
        let limits = &self.limits;
        let reasons = events::continue_as_new_reasons(limits, &self.run, task.history_bytes);
        task.suggest_continue_as_new = !reasons.is_empty();
        self.run.added.started_by = version;
        if self.set.follows(Rule::ReasonsToContinueStay) {
            self.run.added.started_reasons = reasons;
        }
        let stored_until;
        let tail = match task.kind {
            WorkflowTaskKind::Normal => {
                let started = events::started(&self.limits, &self.run, &task);
                task.started_event_id = self.add_event(started);
                self.run.added.started_by = None;
                self.run.added.started_reasons.clear();
                stored_until = task.started_event_id;
                Bytes::new()
            }
            WorkflowTaskKind::Transient | WorkflowTaskKind::Speculative => {
                self.leaves_no_trace |= task.kind == WorkflowTaskKind::Speculative;
                task.started_event_id = task.scheduled_event_id + 1;
                stored_until = task.scheduled_event_id - 1;
                events::encoded_tail(self.virtual_events(&task))
            }
        };
        if !task.schedule_to_start.is_zero() {
            let at = task.scheduled_at.after(task.schedule_to_start);
            self.remove_due(
                at,
                &DueKind::WorkflowTaskScheduleToStart { task: task.number },
            );
        }
        self.add_due(
            now.after(task.timeout),
            DueKind::WorkflowTaskStartToClose { task: task.number },
        );
        self.send_updates(task.number, sends_again)?;
        let assigned = self.build_assigned_task(&task, claim, stored_until, tail)?;
        self.run.workflow_task = Some(task);
        Ok(assigned)
    }

    /// Makes a transient task an ordinary first attempt when events came since it was scheduled.
    fn make_ordinary(&mut self, task: &mut WorkflowTask) {
        if task.kind != WorkflowTaskKind::Transient
            || task.scheduled_event_id == self.run.next_event_id
        {
            return;
        }
        self.run.workflow_task_attempt = 1;
        task.kind = WorkflowTaskKind::Normal;
        task.attempt = 1;
        task.timeout = self.run.times.task_timeout;
        task.scheduled_event_id = self.add_event(events::scheduled(&self.run, task));
    }

    /// The scheduled and started events of a task that are not in the history.
    fn virtual_events(&self, task: &WorkflowTask) -> Vec<HistoryEvent> {
        events::unwritten(&self.limits, &self.run, task)
    }

    fn build_assigned_task(
        &self,
        task: &WorkflowTask,
        claim: u64,
        stored_until: i64,
        tail: Bytes,
    ) -> Result<AssignedWorkflowTask, Fault> {
        let token = TaskToken {
            kind: TaskKind::Workflow,
            run: self.run.run.clone(),
            run_id: self.run.run_id.clone(),
            scheduled_event_id: task.scheduled_event_id,
            started_event_id: task.started_event_id,
            attempt: task.attempt,
            claim,
        };
        Ok(AssignedWorkflowTask {
            messages: self.update_messages(task)?,
            token,
            workflow_type: self.run.workflow_type.clone(),
            previous_started_event_id: self.run.last_completed_started_event_id,
            sticky: task.sticky,
            normal_queue: self.run.task_queue.clone(),
            scheduled_at: task.scheduled_at,
            started_at: match task.phase {
                WorkflowTaskPhase::Started { at, .. } => at,
                WorkflowTaskPhase::Scheduled { .. } => task.scheduled_at,
            },
            stored_until,
            tail,
        })
    }

    /// Returns the started workflow task as its poll got it, to repeat a reply.
    pub fn rebuild_assigned_task(&self) -> Result<Option<AssignedWorkflowTask>, Fault> {
        let Some(task) = self.run.workflow_task.as_ref() else {
            return Ok(None);
        };
        let WorkflowTaskPhase::Started { claim, .. } = task.phase else {
            return Ok(None);
        };
        let assigned = match task.kind {
            WorkflowTaskKind::Normal => {
                self.build_assigned_task(task, claim, task.started_event_id, Bytes::new())
            }
            WorkflowTaskKind::Transient | WorkflowTaskKind::Speculative => {
                let tail = events::encoded_tail(self.virtual_events(task));
                self.build_assigned_task(task, claim, task.scheduled_event_id - 1, tail)
            }
        };
        assigned.map(Some)
    }
}
