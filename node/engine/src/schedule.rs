//! Schedules: start workflows at the times of a spec, and on request.
//!
//! A schedule has one item in the index of due times. The mutation that fires the item also starts
//! the workflows, so each action is taken once, whichever node leads. One mutation takes a limited
//! number of actions, within its budget. If more actions are due, the item is due again at once. The
//! end of a workflow adds another item, so that waiting actions can start.

mod definition;
mod due_times;
mod ended;
pub(crate) mod imported;
mod overlap;
mod patch;
mod repair;
pub mod spec;
mod start;
#[cfg(test)]
mod tests;
mod times;

pub(crate) use definition::Definition;
pub use definition::check_spec;
pub use patch::{BACKFILLS_MAX, backfills_fit};
pub(crate) use repair::repair;
pub(crate) use times::Times;

use crate::execution::{namespace_by_number, namespace_of};
use crate::id::{ExecutionKind, QueueKey, RunRef, TaskKind};
use crate::quarantine;
use crate::read::schedule::{ALREADY_COMPLETED, StoredSchedule, open_schedule, resolve_schedule};
use crate::reply::{Fault, Refusal, Stop};
use crate::rules::Rule;
use crate::tables::{
    Due, DueKind, Record, Run, Schedule, ScheduleProgress, Tables, VisibilityRow, WriteSet, keys,
};
use crate::time::{Span, Timestamp};
use steadfast_proto::temporal::enums::v1::{
    ResourceExhaustedCause, ResourceExhaustedScope, WorkflowExecutionStatus,
};

/// A schedule that has nothing left to do is removed this long after its last change or action, as
/// in Temporal.
const IDLE_RETENTION: Span = Span::seconds(7 * 24 * 3600);
/// Limits the request ids that a schedule remembers. Clients repeat a request within seconds.
const REQUEST_IDS_MAX: usize = 50;

/// What the leader knew about its disk when it proposed a mutation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Disk {
    HasRoom,
    /// Backfills and catching up wait.
    Low,
}

/// An open schedule, loaded for a change.
#[derive(Debug)]
pub(crate) struct OpenSchedule<'set, 'tables> {
    pub(crate) set: &'set mut WriteSet<'tables>,
    pub(crate) schedule: Box<Schedule>,
    pub(crate) progress: Box<ScheduleProgress>,
    /// Whether `schedule` has changed and must be written.
    is_redefined: bool,
    disk: Disk,
}

/// Fires a due item of a schedule. Items of closed schedules are dropped.
pub(crate) fn fire(set: &mut WriteSet<'_>, due: Due, disk: Disk) -> Result<(), Fault> {
    let Some(stored) = open_schedule(&*set, &due.run)? else {
        return Ok(());
    };
    let mut schedule = OpenSchedule::new(set, &stored);
    schedule.disk = disk;
    if !schedule.schedule.quarantined.is_empty() {
        return Ok(());
    }
    if let DueKind::ScheduledWorkflowClosed {
        workflow_id,
        first_execution_run_id,
        number,
    } = due.kind
    {
        let run = RunRef::workflow(due.run.namespace, workflow_id, number);
        schedule.record_end(&run, &first_execution_run_id)?;
    } else {
        // The item that fires is deleted already.
        schedule.progress.due_at = None;
    }
    schedule.advance()
}

/// Deletes all records of a schedule. Its workflows go on.
pub(crate) fn delete(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    if let Some(stored) = open_schedule(&*set, run)? {
        OpenSchedule::new(set, &stored).close()?;
        if set.follows(Rule::DeletionLeavesNothing) {
            crate::retention::withdraw(set, run, set.now)?;
        }
    }
    set.delete(keys::run_key(run));
    Ok(())
}

/// Reports the end of a chain of runs to the schedule that started it.
pub(crate) fn report_end(set: &mut WriteSet<'_>, run: &Run) {
    let Some(schedule) = &run.added.schedule else {
        return;
    };
    let reference = RunRef {
        namespace: run.run.namespace,
        id: schedule.schedule_id.clone(),
        number: schedule.number,
        kind: ExecutionKind::Schedule,
    };
    let kind = DueKind::ScheduledWorkflowClosed {
        workflow_id: run.run.id.clone(),
        first_execution_run_id: run.first_execution_run_id.clone(),
        number: run.run.number,
    };
    set.add_due(set.now, reference, kind);
}

/// Returns the queue of the workflows that a schedule starts.
pub(crate) fn action_queue(tables: &dyn Tables, schedule: &RunRef) -> Result<Vec<QueueKey>, Fault> {
    let stored = open_schedule(tables, schedule)?;
    Ok(stored.as_ref().and_then(queue_of).into_iter().collect())
}

/// Returns the queue of the workflows that a schedule starts.
pub(crate) fn queue_of(stored: &StoredSchedule) -> Option<QueueKey> {
    let schedule = stored.schedule();
    let queue = schedule.action.as_ref()?.task_queue.as_ref()?;
    let (namespace, kind) = (schedule.run.namespace, TaskKind::Workflow);
    Some(QueueKey::new(namespace, kind, &queue.name))
}

impl<'set, 'tables> OpenSchedule<'set, 'tables> {
    fn new(set: &'set mut WriteSet<'tables>, stored: &StoredSchedule) -> Self {
        set.begin_change(&stored.schedule().run);
        Self {
            set,
            schedule: Box::new(stored.schedule().clone()),
            progress: Box::new(stored.progress().clone()),
            is_redefined: false,
            disk: Disk::HasRoom,
        }
    }

    /// Makes a new schedule.
    pub(crate) fn create(set: &'set mut WriteSet<'tables>, schedule: Schedule) -> Self {
        let progress = ScheduleProgress {
            taken_until: set.now,
            ..ScheduleProgress::default()
        };
        Self {
            set,
            schedule: Box::new(schedule),
            progress: Box::new(progress),
            is_redefined: true,
            disk: Disk::HasRoom,
        }
    }

    /// Loads the schedule that a caller names.
    ///
    /// # Errors
    /// Refused when the namespace or the schedule does not exist, or when the schedule is
    /// quarantined.
    pub(crate) fn find(
        set: &'set mut WriteSet<'tables>,
        namespace: &str,
        schedule_id: &str,
    ) -> Result<Self, Stop> {
        let schedule = Self::find_any(set, namespace, schedule_id)?;
        let quarantined = &schedule.schedule.quarantined;
        if quarantined.is_empty() {
            return Ok(schedule);
        }
        let text = format!("schedule is quarantined: {quarantined}");
        Err(Refusal::Quarantined(text).into())
    }

    /// Like [`OpenSchedule::find`], but also finds quarantined schedules, so that they can be
    /// deleted.
    ///
    /// # Errors
    /// Refused when the namespace or the schedule does not exist.
    pub(crate) fn find_any(
        set: &'set mut WriteSet<'tables>,
        namespace: &str,
        schedule_id: &str,
    ) -> Result<Self, Stop> {
        let number = namespace_of(set, namespace)?.number;
        let stored = resolve_schedule(&*set, number, schedule_id, ALREADY_COMPLETED)??;
        Ok(Self::new(set, &stored))
    }

    /// Remembers a request id. Returns whether the schedule knew this id. An empty id never counts
    /// as repeated.
    pub(crate) fn is_repeated(&mut self, request_id: &str) -> bool {
        if request_id.is_empty() {
            return false;
        }
        let known = &mut self.schedule.request_ids;
        if known.iter().any(|seen| seen == request_id) {
            return true;
        }
        if known.len() == REQUEST_IDS_MAX {
            known.remove(0);
        }
        known.push(request_id.to_owned());
        self.is_redefined = true;
        false
    }

    /// Replaces the definition. First takes the times that are already due by the old definition.
    ///
    /// # Errors
    /// Refused when another spec would lose times that are due.
    pub(crate) fn redefine(&mut self, definition: Definition) -> Result<(), Stop> {
        let is_update = self.progress.conflict_token > 0;
        let old = is_update.then(|| self.times()).transpose()?;
        let is_behind = old
            .as_ref()
            .is_some_and(|old| self.take_due_times(old).is_some() && self.has_due_time(old));
        let keeps_times = is_behind
            && self.set.follows(Rule::SchedulesRefuseAtLimits)
            && !definition.state.paused;
        if keeps_times && definition.spec != self.schedule.spec {
            let text = "the schedule is catching up; change its spec later, or pause it to skip \
                        the missed times";
            return Err(busy(text.to_owned()).into());
        }
        self.schedule.spec = definition.spec;
        let taken_until = self.progress.taken_until;
        self.progress.taken_until = match old {
            Some(_) if keeps_times => taken_until,
            Some(old) if self.set.follows(Rule::JitterSurvivesChanges) => {
                let new = self.times()?;
                new.take_over(&old, taken_until, self.last_active_at(), self.set)
            }
            Some(_) | None => self.set.now,
        };
        self.schedule.action = definition.action;
        self.schedule.policies = definition.policies;
        self.progress.state = definition.state;
        self.progress.conflict_token += 1;
        self.is_redefined = true;
        if !keeps_times && self.progress.taken_until < self.set.now {
            // A shorter jitter can move the waiting time into the past. It was not missed.
            let times = self.times()?;
            self.take_due_times_within(&times, Span(i64::MAX));
        }
        Ok(())
    }

    fn times(&self) -> Result<Times, Fault> {
        let namespace = namespace_by_number(self.set, self.schedule.run.namespace)?;
        let zone_data = self.set.zone_data();
        Ok(Times::new(&self.schedule, &namespace, zone_data))
    }

    /// Whether a loop that has done this many pieces of its work leaves the rest to a later
    /// mutation.
    fn must_stop_after(&self, pieces: usize) -> bool {
        pieces > 0 && self.set.must_pause()
    }

    /// Whether the schedule acts when its time comes.
    fn acts_by_itself(&self) -> bool {
        let state = &self.progress.state;
        let has_actions = !state.limited_actions || state.remaining_actions > 0;
        self.schedule.action.is_some() && !state.paused && has_actions
    }

    /// Takes the times that are due, starts the workflows that the overlap policies allow, and
    /// writes the schedule with its next due time. Removes a schedule that was idle for
    /// [`IDLE_RETENTION`].
    pub(crate) fn advance(mut self) -> Result<(), Fault> {
        let times = self.times()?;
        let now = self.set.now;
        let more_times = self.take_due_times(&times);
        let more_backfills = self.take_backfills(&times);
        self.start_buffered(more_times == Some(now))?;
        let next = if more_backfills == Some(now) || self.has_ready_start() {
            Some(now)
        } else {
            let next_time = more_times.or_else(|| self.next_time(&times));
            next_time.into_iter().chain(more_backfills).min()
        };
        if next.is_some() || !self.is_idle() {
            self.write(next);
            return Ok(());
        }
        let removed_at = self.last_active_at().after(IDLE_RETENTION);
        if removed_at <= now {
            return self.close();
        }
        self.write(Some(removed_at));
        Ok(())
    }

    /// Whether nothing but a request can make the schedule act again.
    fn is_idle(&self) -> bool {
        let progress = &self.progress;
        let has_work = !progress.buffer.is_empty() || !progress.backfills.is_empty();
        !progress.state.paused && !has_work && progress.running.is_empty()
    }

    fn last_active_at(&self) -> Timestamp {
        let updated_at = self.schedule.updated_at;
        let acted_at = self.progress.recent.last().map(|action| action.started_at);
        let changed_at = updated_at.max(acted_at);
        changed_at.map_or(self.schedule.created_at, |at| {
            at.max(self.schedule.created_at)
        })
    }

    fn write(self, due_at: Option<Timestamp>) {
        let Self {
            set,
            schedule,
            mut progress,
            is_redefined,
            ..
        } = self;
        let run = schedule.run.clone();
        if let Some(before) = progress.due_at {
            set.delete(keys::due_key(before, &run, &DueKind::Schedule));
        }
        if let Some(at) = due_at {
            set.add_due(at, run.clone(), DueKind::Schedule);
        }
        progress.due_at = due_at;
        let key = keys::schedule_progress_key(&run);
        set.put(key, Record::ScheduleProgress(progress));
        if is_redefined {
            let row = row_of(&schedule);
            let key = keys::visibility_key(&run, schedule.created_at, None);
            set.put(key, Record::Visibility(row));
            set.put(keys::run_key(&run), Record::Schedule(schedule));
        }
    }

    /// Deletes the schedule. Its workflows go on. A record without contents stays until the
    /// retention has passed.
    pub(crate) fn close(self) -> Result<(), Fault> {
        let Self {
            set,
            mut schedule,
            progress,
            ..
        } = self;
        let (run, now) = (schedule.run.clone(), set.now);
        if let Some(due_at) = progress.due_at {
            set.delete(keys::due_key(due_at, &run, &DueKind::Schedule));
        }
        set.delete(keys::schedule_progress_key(&run));
        set.delete(keys::visibility_key(&run, schedule.created_at, None));
        if quarantine::end_by_deletion(set, &run, &schedule.quarantined) {
            schedule.quarantined.clear();
        }
        schedule.closed_at = Some(now);
        schedule.action = None;
        schedule.spec = Default::default();
        schedule.memo.clear();
        schedule.search_attributes.clear();
        schedule.request_ids.clear();
        set.put(keys::run_key(&run), Record::Schedule(schedule));
        let retention = namespace_by_number(set, run.namespace)?.retention;
        set.add_due(now.after(retention), run, DueKind::Retention);
        Ok(())
    }
}

/// Refuses a request until the schedule has done more of its work.
fn busy(message: String) -> Refusal {
    Refusal::ResourceExhausted {
        cause: ResourceExhaustedCause::BusyWorkflow.into(),
        scope: ResourceExhaustedScope::Namespace.into(),
        message,
    }
}

fn row_of(schedule: &Schedule) -> VisibilityRow {
    let action = schedule.action.as_ref().map(|action| action.0.clone());
    let action = action.unwrap_or_default();
    VisibilityRow {
        run: schedule.run.clone(),
        run_id: schedule.run_id.clone(),
        workflow_type: action.workflow_type.unwrap_or_default().name,
        task_queue: action.task_queue.unwrap_or_default().name,
        status: WorkflowExecutionStatus::Running.into(),
        started_at: schedule.created_at,
        execution_at: schedule.created_at,
        closed_at: None,
        history_length: 0,
        history_bytes: 0,
        state_transitions: 0,
        added: Default::default(),
    }
}
