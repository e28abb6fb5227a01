//! Schedules, as their owners see them.

use crate::budget::Budget;
use crate::cron::ZoneData;
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::proto::Proto;
use crate::read::{namespace, target};
use crate::reply::{Fault, Refusal};
use crate::schedule::Times;
use crate::schedule::spec::Search;
use crate::search_attribute;
use crate::tables::keys::{run_key, schedule_progress_key};
use crate::tables::{
    Due, DueKind, RecentAction, Record, Schedule, ScheduleProgress, ScheduledWorkflow, Tables,
    wrong_record,
};
use crate::time::Timestamp;
use prost::Message;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;
use steadfast_proto::temporal::common::v1::{Memo, Payload, SearchAttributes, WorkflowExecution};
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::schedule::v1::{self as wire, ScheduleAction, ScheduleActionResult};
use steadfast_proto::temporal::workflowservice::v1::DescribeScheduleResponse;

/// Temporal's text for a change of a deleted schedule.
pub const ALREADY_COMPLETED: &str = "workflow execution already completed";
/// Temporal's text for the description of a deleted schedule.
pub const NOT_FOUND: &str = "schedule not found";

/// Limits the next times in a description.
const FUTURE_TIMES: usize = 10;
/// Limits the next times in an entry of the list.
const LISTED_TIMES: usize = 5;
/// Limits the last actions in an entry of the list.
const LISTED_ACTIONS: usize = 5;
/// Limits each part of a spec in an entry of the list.
const LISTED_SPEC_PARTS: usize = 10;
/// Limits the notes in an entry of the list, in bytes, so that the entry fits a page.
const LISTED_NOTES_BYTES: usize = 1024 * 1024;
/// Limits the search for the next times of a description. It passes years of excluded days.
const FUTURE_STEPS: u64 = 200_000;
/// Limits that search for an entry of the list.
const LISTED_STEPS: u64 = 20_000;
/// Limits the answer of ListScheduleMatchingTimes, as in Temporal.
const MATCHING_TIMES_MAX: usize = 1_000;

/// What the owner of a schedule has set, shared with the state. The schedule may be deleted.
#[derive(Debug, Clone)]
pub struct StoredDefinition(Arc<Record>);

impl Deref for StoredDefinition {
    type Target = Schedule;
    fn deref(&self) -> &Schedule {
        let Record::Schedule(schedule) = &*self.0 else {
            unreachable!("checked when it was made")
        };
        schedule
    }
}

/// The records of an open schedule, shared with the state.
#[derive(Debug, Clone)]
pub struct StoredSchedule {
    definition: StoredDefinition,
    progress: Arc<Record>,
}

impl StoredSchedule {
    #[must_use]
    pub fn schedule(&self) -> &Schedule {
        &self.definition
    }

    #[must_use]
    pub fn progress(&self) -> &ScheduleProgress {
        let Record::ScheduleProgress(progress) = &*self.progress else {
            unreachable!("checked when it was made")
        };
        progress
    }
}

fn definition(tables: &dyn Tables, run: &RunRef) -> Result<Option<StoredDefinition>, Fault> {
    let Some(record) = tables.get(&run_key(run))? else {
        return Ok(None);
    };
    match &*record {
        Record::Schedule(_) => Ok(Some(StoredDefinition(record))),
        other => Err(wrong_record(other)),
    }
}

/// Returns an open schedule; `None` if it is deleted.
pub fn open_schedule(tables: &dyn Tables, run: &RunRef) -> Result<Option<StoredSchedule>, Fault> {
    if run.kind != ExecutionKind::Schedule {
        return Ok(None);
    }
    let Some(definition) = definition(tables, run)? else {
        return Ok(None);
    };
    if definition.closed_at.is_some() {
        return Ok(None);
    }
    let progress = tables.get(&schedule_progress_key(run))?;
    match progress.as_deref() {
        Some(Record::ScheduleProgress(_)) => {}
        Some(other) => return Err(wrong_record(other)),
        None => return Err(Fault::Decode("a schedule has no progress".to_owned())),
    }
    Ok(progress.map(|progress| StoredSchedule {
        definition,
        progress,
    }))
}

/// The newest schedule of an id, which may be deleted.
pub fn newest_schedule(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    schedule_id: &str,
) -> Result<Option<StoredDefinition>, Fault> {
    let mut runs = target::runs(tables, ExecutionKind::Schedule, namespace, schedule_id);
    match runs.next().transpose()? {
        Some(run) => definition(tables, &run),
        None => Ok(None),
    }
}

/// Finds the open schedule that a request names. `deleted` is the text of the refusal if the
/// schedule is deleted.
///
/// # Errors
/// [`Fault`] when storage is broken. The inner refusal is NOT_FOUND with Temporal's text.
pub fn resolve_schedule(
    tables: &dyn Tables,
    namespace: NamespaceNumber,
    schedule_id: &str,
    deleted: &str,
) -> Result<Result<StoredSchedule, Refusal>, Fault> {
    let Some(newest) = newest_schedule(tables, namespace, schedule_id)? else {
        // Temporal runs each schedule as a workflow with this prefix.
        let text = format!("workflow not found for ID: temporal-sys-scheduler:{schedule_id}");
        return Ok(Err(Refusal::NotFound(text)));
    };
    let open = open_schedule(tables, &newest.run)?;
    Ok(open.ok_or_else(|| Refusal::NotFound(deleted.to_owned())))
}

/// Returns whether a schedule has backfills that are not taken yet.
pub fn has_backfills(tables: &dyn Tables, schedule: &RunRef) -> Result<bool, Fault> {
    match tables.get(&schedule_progress_key(schedule))?.as_deref() {
        Some(Record::ScheduleProgress(progress)) => Ok(!progress.backfills.is_empty()),
        Some(other) => Err(wrong_record(other)),
        None => Ok(false),
    }
}

/// Returns the due item in a record, if it makes a schedule advance.
#[must_use]
pub fn due_item(record: &Record) -> Option<&Due> {
    let Record::Due(due) = record else {
        return None;
    };
    let advances = matches!(
        due.kind,
        DueKind::Schedule | DueKind::ScheduledWorkflowClosed { .. }
    );
    advances.then_some(due)
}

fn namespace_of(
    tables: &dyn Tables,
    schedule: &Schedule,
) -> Result<namespace::StoredNamespace, Fault> {
    namespace::by_number(tables, schedule.run.namespace)?
        .ok_or_else(|| Fault::Decode("a schedule's namespace is gone".to_owned()))
}

fn times(tables: &dyn Tables, schedule: &Schedule) -> Result<Times, Fault> {
    let namespace = namespace_of(tables, schedule)?;
    let zone_data = ZoneData::of(&namespace::meta(tables)?);
    Ok(Times::new(schedule, &namespace, zone_data))
}

/// Returns the next times at which a schedule will act, or would act if it were not paused.
/// Returns fewer if the budget ends among excluded times.
fn future_times(
    tables: &dyn Tables,
    stored: &StoredSchedule,
    now: Timestamp,
    limit: usize,
    budget: &Budget,
) -> Result<Vec<prost_types::Timestamp>, Fault> {
    let state = &stored.progress().state;
    let limit = if state.limited_actions {
        let remaining = usize::try_from(state.remaining_actions).unwrap_or_default();
        limit.min(remaining)
    } else {
        limit
    };
    let mut search = MatchingTimes::new(tables, stored, now, Timestamp(i64::MAX))?;
    let taken_until = stored.progress().taken_until;
    search.after = search.times.skip_past(taken_until, now, budget);
    for count in 0..limit {
        search.advance(budget);
        if search.found.len() == count {
            break;
        }
    }
    Ok(search.into_times())
}

/// Returns the first of the future times that a list shows, as of the last mutation. Adds its steps to
/// `work`.
pub(crate) fn next_action_time(
    tables: &dyn Tables,
    stored: &StoredSchedule,
    work: &Budget,
) -> Result<Option<Timestamp>, Fault> {
    let (now, budget) = (
        namespace::meta(tables)?.applied_at,
        Budget::new(LISTED_STEPS),
    );
    let times = future_times(tables, stored, now, 1, &budget)?;
    work.spend(budget.used() + stored.schedule().spec.encoded_len() as u64);
    Ok(times.first().map(Timestamp::from_proto))
}

/// Collects the times at which the spec of a schedule matches.
#[derive(Debug)]
pub struct MatchingTimes {
    times: Times,
    after: Timestamp,
    until: Timestamp,
    found: Vec<Timestamp>,
}

impl MatchingTimes {
    /// Begins a search for the times after `after` and until `until`.
    pub fn new(
        tables: &dyn Tables,
        stored: &StoredSchedule,
        after: Timestamp,
        until: Timestamp,
    ) -> Result<Self, Fault> {
        let (times, found) = (times(tables, stored.schedule())?, Vec::new());
        Ok(Self {
            times,
            after,
            until,
            found,
        })
    }

    /// Searches for one more time, until the budget is spent.
    pub fn advance(&mut self, budget: &Budget) {
        self.after = match self.times.search(self.after, self.until, budget) {
            Search::Found(time) if time.actual <= self.until => {
                self.found.push(time.actual);
                time.actual
            }
            Search::NoneUntil(reached) => reached,
            Search::Found(_) | Search::End => self.until,
        };
    }

    #[must_use]
    pub fn is_at_end(&self) -> bool {
        self.after >= self.until || self.found.len() >= MATCHING_TIMES_MAX
    }

    #[must_use]
    pub fn into_times(self) -> Vec<prost_types::Timestamp> {
        self.found.into_iter().map(Timestamp::to_proto).collect()
    }
}

/// Encodes a conflict token, as Temporal does.
#[must_use]
pub fn conflict_token(token: i64) -> bytes::Bytes {
    token.to_be_bytes().to_vec().into()
}

/// The description of a schedule.
pub fn describe(
    tables: &dyn Tables,
    stored: &StoredSchedule,
    now: Timestamp,
) -> Result<DescribeScheduleResponse, Fault> {
    let (schedule, progress) = (stored.schedule(), stored.progress());
    let namespace = namespace_of(tables, schedule)?;
    let action = schedule.action.clone().map(|Proto(mut action)| {
        if let Some(attributes) = &mut action.search_attributes {
            search_attribute::describe(&namespace, &mut attributes.indexed_fields);
        }
        let action = Some(Action::StartWorkflow(action));
        ScheduleAction { action }
    });
    let buffer_size = i64::try_from(progress.buffer.len()).unwrap_or(i64::MAX);
    let budget = Budget::new(FUTURE_STEPS);
    let info = wire::ScheduleInfo {
        action_count: progress.action_count,
        missed_catchup_window: progress.missed_catchup_window,
        overlap_skipped: progress.overlap_skipped,
        buffer_dropped: progress.buffer_dropped,
        buffer_size,
        running_workflows: progress.running.iter().map(execution).collect(),
        recent_actions: progress.recent.iter().map(action_result).collect(),
        future_action_times: future_times(tables, stored, now, FUTURE_TIMES, &budget)?,
        create_time: Some(schedule.created_at.to_proto()),
        update_time: schedule.updated_at.map(Timestamp::to_proto),
        ..wire::ScheduleInfo::default()
    };
    Ok(DescribeScheduleResponse {
        schedule: Some(wire::Schedule {
            spec: Some(schedule.spec.0.clone()),
            action,
            policies: Some(schedule.policies.0),
            state: Some(progress.state.0.clone()),
        }),
        info: Some(info),
        memo: Some(memo(schedule)),
        search_attributes: search_attributes(schedule),
        conflict_token: conflict_token(progress.conflict_token),
    })
}

/// The entry of ListSchedules. Adds its steps to `work`.
pub fn list_entry(
    tables: &dyn Tables,
    stored: &StoredSchedule,
    now: Timestamp,
    work: &Budget,
) -> Result<wire::ScheduleListEntry, Fault> {
    let (schedule, progress) = (stored.schedule(), stored.progress());
    let mut spec = schedule.spec.0.clone();
    spec.structured_calendar.truncate(LISTED_SPEC_PARTS);
    spec.interval.truncate(LISTED_SPEC_PARTS);
    spec.exclude_structured_calendar.truncate(LISTED_SPEC_PARTS);
    spec.timezone_data.clear();
    let action = schedule.action.as_ref();
    let older = progress.recent.len().saturating_sub(LISTED_ACTIONS);
    let (budget, notes) = (Budget::new(LISTED_STEPS), &progress.state.notes);
    let info = wire::ScheduleListInfo {
        spec: Some(spec),
        workflow_type: action.and_then(|action| action.workflow_type.clone()),
        notes: notes[..notes.floor_char_boundary(LISTED_NOTES_BYTES)].to_owned(),
        paused: progress.state.paused,
        recent_actions: progress.recent[older..].iter().map(action_result).collect(),
        future_action_times: future_times(tables, stored, now, LISTED_TIMES, &budget)?,
        ..wire::ScheduleListInfo::default()
    };
    work.spend(budget.used() + schedule.spec.encoded_len() as u64);
    Ok(wire::ScheduleListEntry {
        schedule_id: schedule.run.id.clone(),
        memo: Some(memo(schedule)),
        search_attributes: search_attributes(schedule),
        info: Some(info),
    })
}

fn execution(workflow: &ScheduledWorkflow) -> WorkflowExecution {
    WorkflowExecution {
        workflow_id: workflow.workflow_id.clone(),
        run_id: workflow.run_id.clone(),
    }
}

fn action_result(action: &RecentAction) -> ScheduleActionResult {
    ScheduleActionResult {
        schedule_time: Some(action.scheduled_at.to_proto()),
        actual_time: Some(action.started_at.to_proto()),
        start_workflow_result: Some(execution(&action.workflow)),
        start_workflow_status: action.status,
    }
}

fn plain(fields: &BTreeMap<String, Proto<Payload>>) -> BTreeMap<String, Payload> {
    let fields = fields.iter();
    fields
        .map(|(name, payload)| (name.clone(), payload.0.clone()))
        .collect()
}

fn memo(schedule: &Schedule) -> Memo {
    Memo {
        fields: plain(&schedule.memo),
    }
}

fn search_attributes(schedule: &Schedule) -> Option<SearchAttributes> {
    let mut indexed_fields = plain(&schedule.search_attributes);
    crate::quarantine::describe(&schedule.quarantined, &mut indexed_fields);
    (!indexed_fields.is_empty()).then_some(SearchAttributes { indexed_fields })
}
