//! Gives a waiting activity to a poller of its version, or puts it into that version's list.

use super::super::Execution;
use super::{Starter, claim, put, queue_of, timeout};
use crate::deployment::VersionId;
use crate::effect::{AssignedTask, Effect};
use crate::owner::{AnyOwner, Owner};
use crate::places::attempts::{self, Places};
use crate::reply::Fault;
use crate::tables::{
    Activity, ActivityState, DueKind, Key, Record, RoutingTarget, keys, wrong_record,
};
use crate::task_queue::{self, NewTask};
use crate::time::{Span, Timestamp};
use crate::{priority, read, routing};
use steadfast_planted::{Bug, planted};

/// Limits the activities of a run that one mutation routes again.
const ACTIVITIES_MAX: usize = 64;

/// Hands a queued activity to a waiting poller, or puts it into its queue. That of a paused workflow
/// waits outside of the queue.
pub(crate) fn dispatch<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
) -> Result<(), Fault> {
    if owner.is_paused() {
        activity.state = ActivityState::Queued { task: 0 };
        put(owner, activity);
        return Ok(());
    }
    let queue = queue_of(owner, &activity);
    let version = routing::activity_version(owner.set(), owner.reference(), owner.run(), &queue)?;
    let priority = priority::merged(activity.scheduled.priority.as_ref(), owner.priority());
    // Only a claim begins a transition.
    let reservation = match transition_before(owner, version.as_ref())? {
        Some(_) => None,
        None if owner.set().reservations.is_empty() => None,
        None if !may_start_at_once(owner, &activity)? => None,
        None => {
            let list = queue.list(version.as_ref());
            task_queue::take_reservation(owner.set_mut(), list, priority.as_ref())?
        }
    };
    if let Some(reservation) = reservation {
        // The claim counts as a separate state transition, as when a poll claims the task.
        owner.count_transition();
        let task = claim(owner, activity, Starter::from(&reservation))?;
        let task = Box::new(AssignedTask::Activity(task));
        let effect = Effect::TaskAssigned { reservation, task };
        owner.set_mut().effects.push(effect);
        return Ok(());
    }
    let now = owner.set().now;
    push(owner, activity, version, now);
    Ok(())
}

/// Returns whether the limit of its queue lets an activity start without a wait in that queue.
pub(crate) fn may_start_at_once<'tables>(
    owner: &impl Owner<'tables>,
    activity: &Activity,
) -> Result<bool, Fault> {
    let (set, queue) = (owner.set(), queue_of(owner, activity));
    let key = attempts::fairness_key(owner, activity);
    Ok(match attempts::places(set, &queue, &key)? {
        Places::Unlimited => true,
        // The waiting activities get the places first.
        Places::Free => read::queue::backlog(set, &queue, 1)?.count == 0,
        Places::Full => planted(Bug::AttemptBeyondLimit),
    })
}

/// Gives a waiting activity a new number in its list. The caller has removed its entry.
pub(crate) fn queue_again<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: Box<Activity>,
    queued_at: Timestamp,
) {
    let version = activity.added.queued_for.clone();
    push(owner, activity, version, queued_at);
}

fn push<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    version: Option<VersionId>,
    queued_at: Timestamp,
) {
    let queue = queue_of(owner, &activity);
    let priority = priority::merged(activity.scheduled.priority.as_ref(), owner.priority());
    let task = NewTask {
        run: owner.reference().clone(),
        subject: activity.scheduled_event_id,
        priority: priority.as_ref(),
        queued_at,
    };
    let task = task_queue::push(owner.set_mut(), queue.list(version.as_ref()), task);
    activity.state = ActivityState::Queued { task };
    activity.added.queued_for = version;
    put(owner, activity);
}

/// Removes the queue entry of an activity, if it has one.
pub(super) fn remove_from_queue<'tables>(owner: &mut impl Owner<'tables>, activity: &Activity) {
    if let ActivityState::Queued { task } = activity.state {
        let queue = queue_of(owner, activity);
        let list = queue.list(activity.added.queued_for.as_ref());
        task_queue::remove(owner.set_mut(), list, task);
    }
}

fn transition_before<'tables>(
    owner: &impl Owner<'tables>,
    version: Option<&VersionId>,
) -> Result<Option<RoutingTarget>, Fault> {
    match owner.run() {
        Some(run) => routing::transition_before_activity(owner.set(), run, version),
        None => Ok(None),
    }
}

/// Moves an activity that waits in the list of this version, if another version must get it. Returns
/// the activity if it stays.
pub(crate) fn route_again<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: Box<Activity>,
    list: Option<&VersionId>,
) -> Result<Option<Box<Activity>>, Fault> {
    let queue = queue_of(owner, &activity);
    let version = routing::activity_version(owner.set(), owner.reference(), owner.run(), &queue)?;
    if version.as_ref() == list {
        return Ok(Some(activity));
    }
    remove_from_queue(owner, &activity);
    let queued_at = activity.attempt_scheduled_at.min(owner.set().now);
    push(owner, activity, version, queued_at);
    Ok(None)
}

/// Gives a waiting activity to a poller of this version. Returns `None` if the activity must wait for
/// another version, or until its workflow has moved to this one.
pub(crate) fn claim_for_version(
    mut owner: AnyOwner<'_, '_>,
    activity: Box<Activity>,
    version: Option<&VersionId>,
    starter: Starter,
) -> Result<Option<AssignedTask>, Fault> {
    let Some(activity) = route_again(&mut owner, activity, version)? else {
        return Ok(None);
    };
    let task = match (transition_before(&owner, version)?, &mut owner) {
        (Some(to), AnyOwner::Workflow(execution)) => {
            execution.move_before_activity(to)?;
            route_again(execution, activity, version)?;
            None
        }
        (Some(_) | None, owner) => Some(AssignedTask::Activity(claim(owner, activity, starter)?)),
    };
    owner.finish()?;
    Ok(task)
}

/// Moves the waiting activities of a run from this key on, and postpones them if the run has moved. A
/// due item continues after a slice.
pub(crate) fn route_all_again(execution: &mut Execution<'_, '_>, from: Key) -> Result<(), Fault> {
    let mut postponement = execution.run.take_postponement();
    if execution.run.pending_activities == 0 {
        return Ok(());
    }
    let prefix = keys::activity_prefix(&execution.run.run);
    let (end, most) = (
        keys::prefix_end(&prefix),
        execution.set.slice(ACTIVITIES_MAX),
    );
    // The due item of an earlier change may be further ahead.
    let from = match postponement {
        Some(it) => from.min(keys::activity_key(&execution.run.run, it.from_event_id)),
        None => from,
    };
    let found = execution
        .set
        .scan(&from.max(prefix), &end, most + 1, false)?;
    for (done, (from, record)) in found.into_iter().enumerate() {
        if done == most || done > 0 && execution.set.must_pause() {
            execution.add_due(execution.set.now, DueKind::RouteActivities { from });
            if postponement.is_some() {
                execution.run.versioning_mut().postponement = postponement;
            }
            break;
        }
        let Record::Activity(activity) = &*record else {
            return Err(wrong_record(&record));
        };
        let id = activity.scheduled_event_id;
        let delay = postponement.filter(|it| (it.from_event_id..it.end_event_id).contains(&id));
        // The next slice begins here at the latest, so this must pass each activity, waiting or not.
        if let Some(it) = &mut postponement {
            it.from_event_id = it.from_event_id.max(id + 1);
        }
        let ActivityState::Queued { task } = activity.state else {
            continue;
        };
        let mut activity = activity.clone();
        if let Some(it) = delay {
            postpone(execution, &mut activity, Span(it.by));
        }
        if task != 0 {
            let list = activity.added.queued_for.clone();
            route_again(execution, activity, list.as_ref())?;
        }
    }
    Ok(())
}

/// Extends the schedule-to-start time-out of a queued activity, which no worker could start meanwhile.
fn postpone(execution: &mut Execution<'_, '_>, activity: &mut Activity, by: Span) {
    timeout::disarm_schedule_to_start(execution, activity);
    let later = activity.attempt_scheduled_at.after(by);
    activity.attempt_scheduled_at = later.min(execution.set.now);
    timeout::arm_schedule_to_start(execution, activity);
    put(execution, Box::new(activity.clone()));
}
