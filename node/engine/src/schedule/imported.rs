//! Takes over a schedule from its description.

mod buffer;

use super::{Definition, Disk, OpenSchedule, start::RECENT_MAX};
use crate::event::Attributes;
use crate::id::{RunRef, uuid_text};
use crate::import::{check_id, hold::FIRST_OF_ALL, invalid, time};
use crate::mutation::create_schedule::stored_memo;
use crate::proto::Proto;
use crate::read::schedule::open_schedule;
use crate::read::target::current_run;
use crate::reply::{Fault, Stop};
use crate::tables::{
    DueKind, ImportWork, Namespace, RecentAction, Record, Schedule, ScheduleProgress, ScheduleRef,
    ScheduledWorkflow, WriteSet, keys,
};
use crate::time::Timestamp;
use crate::visibility::stored_form;
use steadfast_proto::internal::admin::v1::ImportSchedule;
use steadfast_proto::temporal::common::v1::{SearchAttributes, WorkflowExecution};
use steadfast_proto::temporal::enums::v1::{
    ScheduleOverlapPolicy as Policy, WorkflowExecutionStatus as Status,
};
use steadfast_proto::temporal::schedule::v1::ScheduleInfo;
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::workflowservice::v1::DescribeScheduleResponse;

/// Limits the workflows that an imported schedule waits for.
const RUNNING_MAX: usize = 1_000;

/// Returns the search attributes of the schedule and of its workflows.
pub(crate) fn attributes(
    described: &DescribeScheduleResponse,
) -> impl Iterator<Item = &SearchAttributes> {
    let action = described
        .schedule
        .as_ref()
        .and_then(|it| it.action.as_ref()?.action.as_ref());
    let of_action =
        action.and_then(|Action::StartWorkflow(start)| start.search_attributes.as_ref());
    described.search_attributes.iter().chain(of_action)
}

/// Stores a schedule that does nothing until [`activate`].
pub(crate) fn store(
    set: &mut WriteSet<'_>,
    namespace: &Namespace,
    run: RunRef,
    described: DescribeScheduleResponse,
    given: &ImportSchedule,
) -> Result<(), Stop> {
    let definition = Definition::new(set, namespace, described.schedule.as_ref())?;
    let info = described.info.unwrap_or_default();
    let token = described.conflict_token[..]
        .try_into()
        .map_or(1, i64::from_be_bytes);
    let progress = ScheduleProgress {
        state: definition.state,
        conflict_token: token.clamp(1, i64::MAX / 2),
        taken_until: Timestamp(given.taken_until).max(FIRST_OF_ALL),
        ..progress_of(set, &info)?
    };
    let schedule = Schedule {
        run: run.clone(),
        run_id: uuid_text(&set.draw()),
        create_request_id: String::new(),
        created_at: time(info.create_time.as_ref()).unwrap_or(set.now),
        updated_at: time(info.update_time.as_ref()),
        closed_at: None,
        spec: definition.spec,
        action: definition.action,
        policies: definition.policies,
        memo: stored_memo(set, described.memo.as_ref()),
        search_attributes: stored_form(described.search_attributes.as_ref()),
        request_ids: Vec::new(),
        quarantined: String::new(),
    };
    set.add_due(FIRST_OF_ALL, run, DueKind::Import(ImportWork::Schedule));
    let (schedule, progress) = (Box::new(schedule), Box::new(progress));
    let mut open = OpenSchedule {
        set,
        schedule,
        progress,
        is_redefined: true,
        disk: Disk::HasRoom,
    };
    open.refill_buffer(given, usize::try_from(info.buffer_size).unwrap_or(0))?;
    open.write(None);
    Ok(())
}

fn progress_of(set: &WriteSet<'_>, info: &ScheduleInfo) -> Result<ScheduleProgress, Stop> {
    if info.running_workflows.len() > RUNNING_MAX {
        return Err(invalid(format!(
            "it waits for more than {RUNNING_MAX} workflows"
        )));
    }
    let workflow = |named: &WorkflowExecution| {
        check_id(set, "the id of a workflow", &named.workflow_id)?;
        check_id(set, "the id of a run", &named.run_id)?;
        Ok::<_, Stop>(ScheduledWorkflow {
            workflow_id: named.workflow_id.clone(),
            run_id: named.run_id.clone(),
        })
    };
    let mut recent = Vec::new();
    for action in &info.recent_actions[info.recent_actions.len().saturating_sub(RECENT_MAX)..] {
        recent.push(RecentAction {
            scheduled_at: time(action.schedule_time.as_ref()).unwrap_or_default(),
            started_at: time(action.actual_time.as_ref()).unwrap_or_default(),
            workflow: workflow(&action.start_workflow_result.clone().unwrap_or_default())?,
            status: action.start_workflow_status,
        });
    }
    let count = |given: i64| given.clamp(0, i64::MAX / 2);
    Ok(ScheduleProgress {
        running: info
            .running_workflows
            .iter()
            .map(workflow)
            .collect::<Result<_, _>>()?,
        recent,
        action_count: count(info.action_count),
        missed_catchup_window: count(info.missed_catchup_window),
        overlap_skipped: count(info.overlap_skipped),
        buffer_dropped: count(info.buffer_dropped),
        ..ScheduleProgress::default()
    })
}

impl OpenSchedule<'_, '_> {
    /// Takes the result or the failure that the next workflow gets from an earlier one.
    fn take_end(&mut self, run: &RunRef) -> Result<(), Fault> {
        match self.read_end(run)?.1 {
            Some(Attributes::WorkflowExecutionCompletedEventAttributes(completed)) => {
                self.progress.continued_failure = None;
                if let Some(result) = &completed.result {
                    self.progress.last_completion_result = Some(Proto::detached(result));
                }
            }
            Some(Attributes::WorkflowExecutionFailedEventAttributes(failed)) => {
                self.progress.continued_failure = failed.failure.as_ref().map(Proto::detached);
            }
            Some(_) | None => {}
        }
        Ok(())
    }
}

/// Lets the schedule's open workflows report to it, and makes it due. All runs are imported by now.
pub(crate) fn activate(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Fault> {
    let Some(stored) = open_schedule(&*set, run)? else {
        return Ok(());
    };
    let mut open = OpenSchedule::new(set, &stored);
    let progress = stored.progress();
    let untracked = progress
        .recent
        .iter()
        .filter(|action| !progress.running.contains(&action.workflow));
    let untracked = untracked.map(|action| {
        (
            &action.workflow,
            action.status == i32::from(Status::Running),
        )
    });
    for (workflow, is_awaited) in untracked.chain(progress.running.iter().map(|it| (it, true))) {
        let last = current_run(&*open.set, run.namespace, &workflow.workflow_id)?;
        let Some(last) = last.filter(|last| last.first_execution_run_id == workflow.run_id) else {
            continue;
        };
        if last.close.is_none() && is_awaited {
            let mut linked = Box::new((*last).clone());
            linked.added.schedule = Some(ScheduleRef {
                schedule_id: run.id.clone(),
                number: run.number,
            });
            open.set.put(keys::run_key(&last.run), Record::Run(linked));
        } else if open.own_policy() != Policy::AllowAll {
            open.take_end(&last.run)?;
        }
    }
    let now = open.set.now;
    open.write(Some(now));
    // This reports the workflows that have ended, or are gone.
    super::repair(set, run)
}
