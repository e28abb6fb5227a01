//! OperateActivities: pauses, unpauses or resets activities, or changes their options.

use super::handler::{Handler, Source};
use super::{ActivityOperation, ActivitySelection, SelectedActivities, target};
use crate::activity_execution::ActivityExecution;
use crate::execution::activity::operate::{self, Reset, Unpause};
use crate::execution::activity::options::{OptionPath, current_options};
use crate::execution::{Execution, activity};
use crate::id::{ExecutionKind, QueueKey};
use crate::owner::Owner;
use crate::read::activity::{resolve_activity, status_name};
use crate::read::namespace;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{
    Activity, ActivityState, PauseFields, Record, Records, Tables, WriteSet, keys, wrong_record,
};
use crate::time::{Span, Timestamp};

/// Clients match this text.
const NOT_FOUND: &str =
    "Can't find pending activity with such ID. Invalid activityID or activity already completed";

pub(super) struct OperateActivities<'a> {
    pub(super) selection: &'a ActivitySelection,
    pub(super) operation: &'a ActivityOperation,
}

impl Handler for OperateActivities<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        match self.selection {
            ActivitySelection::Standalone {
                namespace,
                activity_id,
                run_id,
            } => {
                let execution = ActivityExecution::find(set, namespace, activity_id, run_id)?;
                apply_to_standalone(execution, self.operation)
            }
            ActivitySelection::Workflow {
                execution,
                activities,
            } => {
                let execution = Execution::find(set, execution)?;
                apply_to_workflow(execution, activities, self.operation)
            }
        }
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let ActivitySelection::Standalone {
            namespace,
            activity_id,
            run_id,
        } = self.selection
        else {
            return Ok(Vec::new());
        };
        let Some(namespace) = namespace::by_name(tables, namespace)? else {
            return Ok(Vec::new());
        };
        match resolve_activity(tables, namespace.number, activity_id, run_id)? {
            Ok(run) => {
                target::activity_queue(tables, &run.run, crate::activity_execution::ONLY_ACTIVITY)
            }
            Err(_) => Ok(Vec::new()),
        }
    }
}

/// Returns the options that an operation changes.
fn mask_of(operation: &ActivityOperation) -> Vec<OptionPath> {
    let ActivityOperation::UpdateOptions { paths, .. } = operation else {
        return Vec::new();
    };
    OptionPath::parse_mask(paths)
}

fn apply_to_workflow(
    mut execution: Execution<'_, '_>,
    activities: &SelectedActivities,
    operation: &ActivityOperation,
) -> Result<Reply, Stop> {
    execution.check_open()?;
    let selected = select(&execution, activities)?;
    execution.leave_no_trace();
    let (mut reply, mask, mut pauses) = (Reply::Done, mask_of(operation), Vec::new());
    for scheduled_event_id in selected {
        let Some(activity) = activity::load(&execution, scheduled_event_id)? else {
            continue;
        };
        pauses.extend(activity.paused_type().map(|name| (name, false)));
        let run_timeout = execution.run.times.run_timeout;
        reply = operate(
            &mut execution,
            activity,
            operation,
            &mask,
            run_timeout,
            None,
        )?;
        let changed = activity::load(&execution, scheduled_event_id)?;
        pauses.extend(
            changed
                .and_then(|it| it.paused_type())
                .map(|name| (name, true)),
        );
    }
    execution.note_pauses(pauses)?;
    execution.finish()?;
    Ok(reply)
}

fn apply_to_standalone(
    mut execution: ActivityExecution<'_, '_>,
    operation: &ActivityOperation,
) -> Result<Reply, Stop> {
    if !execution.is_open() {
        let status = status_name(execution.run.status);
        let text = match operation {
            ActivityOperation::Pause { .. } => {
                format!("activity is in non-pausable state {status}")
            }
            ActivityOperation::Unpause { .. } => format!("activity is in terminal state {status}"),
            ActivityOperation::Reset { .. } => "activity execution is not running".to_owned(),
            ActivityOperation::UpdateOptions { .. } => {
                format!("Cannot update options for activity in state {status}")
            }
        };
        return Err(Refusal::FailedPrecondition(text).into());
    }
    let mut activity = execution.activity()?;
    let first_attempt_at = change_start_delay(&mut execution, &mut activity, operation);
    let mut reply = operate(
        &mut execution,
        activity,
        operation,
        &mask_of(operation),
        Span::ZERO,
        first_attempt_at,
    )?;
    if let Reply::ActivityOptions(options) = &mut reply {
        options.start_delay = execution.run.start_delay.to_proto_if_set();
    }
    execution.renew_row();
    execution.finish()?;
    Ok(reply)
}

/// Changes the start delay of an activity that still waits for its first attempt. Returns the new
/// time of that attempt.
fn change_start_delay(
    execution: &mut ActivityExecution<'_, '_>,
    activity: &mut Activity,
    operation: &ActivityOperation,
) -> Option<Timestamp> {
    let waits = activity.claim == 0
        && matches!(
            activity.state,
            ActivityState::Backoff { .. } | ActivityState::Paused
        );
    let can_restore = execution.set.follows(Rule::OperatedStandaloneActivities);
    let is_named = |path: &String| OptionPath::parse(path) == Some(OptionPath::StartDelay);
    let run = &mut execution.run;
    let delay = match operation {
        _ if !waits => return None,
        ActivityOperation::UpdateOptions {
            restore_original: true,
            ..
        }
        | ActivityOperation::Reset {
            restore_original_options: true,
            ..
        } if can_restore => Some(activity.added.original_options.as_ref()?.start_delay?),
        ActivityOperation::UpdateOptions { options, paths, .. } if paths.iter().any(is_named) => {
            if can_restore {
                let current = current_options(activity);
                let original = activity.added.original_options.get_or_insert(current);
                original
                    .start_delay
                    .get_or_insert(run.start_delay.to_proto());
            }
            options.start_delay
        }
        ActivityOperation::UpdateOptions { .. }
        | ActivityOperation::Reset { .. }
        | ActivityOperation::Pause { .. }
        | ActivityOperation::Unpause { .. } => return None,
    };
    run.start_delay = Span::from_proto(delay.as_ref());
    run.execution_at = run.scheduled_at.after(run.start_delay);
    Some(run.execution_at)
}

/// Returns the scheduled event ids of the pending activities that an operator has selected.
fn select(
    execution: &Execution<'_, '_>,
    activities: &SelectedActivities,
) -> Result<Vec<i64>, Stop> {
    let mut selected = Vec::new();
    if let SelectedActivities::Id(id) = activities {
        selected.extend(activity::scheduled_event_id(execution, id)?);
    } else {
        let prefix = keys::activity_prefix(&execution.run.run);
        for found in Records::under(&*execution.set, &prefix) {
            let (_, record) = found?;
            let Record::Activity(activity) = &*record else {
                return Err(wrong_record(&record).into());
            };
            let activity_type = activity.scheduled.activity_type.as_ref();
            let is_selected = match activities {
                SelectedActivities::Type(name) => {
                    activity_type.is_some_and(|activity_type| activity_type.name == *name)
                }
                SelectedActivities::All | SelectedActivities::Id(_) => true,
            };
            if is_selected {
                selected.push(activity.scheduled_event_id);
            }
        }
    }
    if selected.is_empty() && *activities != SelectedActivities::All {
        return Err(Refusal::NotFound(NOT_FOUND.to_owned()).into());
    }
    Ok(selected)
}

fn operate<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: Box<Activity>,
    operation: &ActivityOperation,
    mask: &[OptionPath],
    run_timeout: Span,
    first_attempt_at: Option<Timestamp>,
) -> Result<Reply, Stop> {
    match operation {
        ActivityOperation::Pause {
            identity,
            reason,
            request_id,
        } => {
            let pause = PauseFields {
                at: owner.set().now.0,
                identity: identity.clone(),
                reason: reason.clone(),
                request_id: request_id.clone(),
                stops_timeouts: owner.reference().kind == ExecutionKind::Workflow,
            };
            operate::pause(owner, activity, pause)?;
        }
        ActivityOperation::Unpause {
            reset_attempts,
            reset_heartbeat,
            jitter,
        } => {
            let options = Unpause {
                reset_attempts: *reset_attempts,
                reset_heartbeat: *reset_heartbeat,
                wait: draw_wait(owner.set_mut(), *jitter),
            };
            operate::unpause(owner, activity, options)?;
        }
        ActivityOperation::Reset {
            keep_paused,
            reset_heartbeat,
            restore_original_options,
            jitter,
        } => {
            let options = Reset {
                keep_paused: *keep_paused,
                reset_heartbeat: *reset_heartbeat,
                restore_original_options: *restore_original_options,
                first_attempt_at,
                wait: draw_wait(owner.set_mut(), *jitter),
            };
            operate::reset(owner, activity, options)?;
        }
        ActivityOperation::UpdateOptions {
            options,
            paths: _,
            restore_original,
        } => {
            let options = if *restore_original {
                operate::restore_options(owner, activity, first_attempt_at)?
            } else {
                let change = operate::Change {
                    given: options,
                    paths: mask,
                    run_timeout,
                    first_attempt_at,
                };
                operate::update_options(owner, activity, change)?
            };
            return Ok(Reply::ActivityOptions(Box::new(options)));
        }
    }
    Ok(Reply::Done)
}

/// Returns a random time below the jitter, which spreads the attempts of many activities.
fn draw_wait(set: &mut WriteSet<'_>, jitter: Span) -> Span {
    if jitter.is_zero() {
        return Span::ZERO;
    }
    let mut random = [0; 8];
    random.copy_from_slice(&set.draw()[..8]);
    let below = jitter.0.unsigned_abs();
    Span(i64::try_from(u64::from_be_bytes(random) % below).unwrap_or_default())
}
