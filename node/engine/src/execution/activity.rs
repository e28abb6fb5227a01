//! The state transitions of activities, both of workflows and standalone ones ([`Owner`]).

pub(crate) mod table {
    crate::transition::transitions! { "activity":
        SCHEDULED: "-" => "queued", "SCHEDULE_ACTIVITY_TASK", "Scheduled";
        RESTORED: "-" => "queued", "a reset to a point where it was pending", "";
        STARTED: "queued" => "started", "a claim", "";
        STARTED_EAGERLY: "queued" => "started", "the call that scheduled it asks for it", "";
        PUT_BACK: "started" => "queued", "its poller had left; same attempt", "";
        HEARTBEAT: "started" => "started", "a heartbeat", "";
        CANCEL_REQUESTED: "started" => "started", "REQUEST_CANCEL_ACTIVITY_TASK", "CancelRequested";
        CANCELED_WAITING: "queued" | "back-off" | "paused" => "-", "REQUEST_CANCEL_ACTIVITY_TASK", "CancelRequested, Canceled";
        BACKED_OFF: "started" => "back-off", "the attempt fails or times out and may be retried", "";
        NEXT_ATTEMPT: "back-off" => "queued", "its time comes", "";
        STARTED_ALONE: "-" => "queued", "StartActivityExecution", "";
        DELAYED: "-" => "back-off", "StartActivityExecution with a start delay", "";
        PAUSED: "queued" | "back-off" => "paused", "an operator pauses it", "";
        PAUSE_REQUESTED: "started" => "started", "an operator pauses it", "";
        PAUSED_AFTER_ATTEMPT: "started" => "paused", "the attempt ends after a pause was requested", "";
        UNPAUSED: "paused" => "queued", "an operator ends the pause", "";
        UNPAUSED_LATER: "paused" => "back-off", "an operator ends the pause, with a wait", "";
        RESCHEDULED: "queued" | "back-off" => "queued", "an operator resets it or changes its options", "";
        RESCHEDULED_LATER: "queued" | "back-off" => "back-off", "an operator resets it or changes its options", "";
        COMPLETED: "started" => "-", "completed", "Started, Completed";
        COMPLETED_WAITING: "queued" | "back-off" | "paused" => "-", "completed by id", "Started, Completed";
        FAILED: "started" => "-", "fails for good", "Started, Failed";
        CANCELED: "started" => "-", "canceled by its worker", "Started, Canceled";
        TIMED_OUT: "started" => "-", "times out for good", "Started, TimedOut";
        TIMED_OUT_WAITING: "queued" | "back-off" | "paused" => "-", "schedule-to-start or -close time-out", "TimedOut";
    }
}

mod ending;
mod events;
pub(crate) mod imported;
pub(crate) mod operate;
pub(crate) mod options;
mod queueing;
mod target;
pub(crate) mod timeout;

pub(crate) use ending::{cancel, complete, cut_failure, fail, server_failure, withdraw};
pub(crate) use queueing::{
    claim_for_version, dispatch, may_start_at_once, queue_again, route_again, route_all_again,
};
pub(crate) use target::{FoundActivity, find};

use super::Execution;
use crate::effect::{AssignedActivityTask, AssignedTask};
use crate::id::{ExecutionKind, PollId, QueueKey, Reservation, TaskKind, WorkerVersion};
use crate::mutation::TaskToken;
use crate::owner::Owner;
use crate::places::attempts;
use crate::proto::Proto;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::large_part::HEARTBEAT_DETAILS;
use crate::tables::{Activity, ActivityFields, ActivityState, Record, keys, wrong_record};
use crate::time::{Span, Timestamp};
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::history::v1::ActivityTaskScheduledEventAttributes;

/// The worker that starts an activity.
#[derive(Debug, Clone)]
pub(crate) struct Starter {
    pub(crate) identity: String,
    pub(crate) poll: PollId,
    pub(crate) version: WorkerVersion,
}

impl From<&Reservation> for Starter {
    fn from(reservation: &Reservation) -> Self {
        Self {
            identity: reservation.identity.clone(),
            poll: reservation.poll,
            version: reservation.worker.clone(),
        }
    }
}

/// Loads the pending activity with this scheduled event id, which is 0 for a standalone activity.
pub(crate) fn load<'tables>(
    owner: &impl Owner<'tables>,
    scheduled_event_id: i64,
) -> Result<Option<Box<Activity>>, Fault> {
    let key = keys::activity_key(owner.reference(), scheduled_event_id);
    match owner.set().get(&key)?.as_deref() {
        Some(Record::Activity(activity)) => Ok(Some(activity.clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

/// The scheduled event id of the pending activity with this activity id.
pub(crate) fn scheduled_event_id(
    execution: &Execution<'_, '_>,
    activity_id: &str,
) -> Result<Option<i64>, Fault> {
    if activity_id.len() > usize::from(u16::MAX) {
        return Ok(None);
    }
    match execution
        .set
        .get(&keys::activity_by_id_key(&execution.run.run, activity_id))?
        .as_deref()
    {
        Some(Record::ActivityById(scheduled_event_id)) => Ok(Some(*scheduled_event_id)),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

fn put<'tables>(owner: &mut impl Owner<'tables>, activity: Box<Activity>) {
    let key = keys::activity_key(owner.reference(), activity.scheduled_event_id);
    owner.set_mut().put(key, Record::Activity(activity));
}

/// Creates the pending activity for a scheduled event that was just added. The caller must then call
/// [`dispatch`], [`start_eagerly`] or [`store_undispatched`].
pub(crate) fn schedule(
    execution: &mut Execution<'_, '_>,
    scheduled_event_id: i64,
    scheduled: ActivityTaskScheduledEventAttributes,
) -> Box<Activity> {
    let activity = new_activity(scheduled_event_id, scheduled, execution.set.now);
    let by_id = keys::activity_by_id_key(&execution.run.run, &activity.scheduled.activity_id);
    execution
        .set
        .put(by_id, Record::ActivityById(scheduled_event_id));
    execution.run.pending_activities += 1;
    timeout::arm_schedule_to_close(execution, &activity);
    timeout::arm_schedule_to_start(execution, &activity);
    activity
}

/// Returns an activity that is scheduled at a time, before its first attempt.
pub(crate) fn new_activity(
    scheduled_event_id: i64,
    scheduled: ActivityTaskScheduledEventAttributes,
    at: Timestamp,
) -> Box<Activity> {
    let span = |duration: &Option<prost_types::Duration>| Span::from_proto(duration.as_ref());
    Box::new(Activity {
        scheduled_event_id,
        state: ActivityState::Queued { task: 0 },
        attempt: 1,
        claim: 0,
        scheduled_at: at,
        attempt_scheduled_at: at,
        schedule_to_close: span(&scheduled.schedule_to_close_timeout),
        schedule_to_start: span(&scheduled.schedule_to_start_timeout),
        start_to_close: span(&scheduled.start_to_close_timeout),
        heartbeat: span(&scheduled.heartbeat_timeout),
        scheduled: Proto(scheduled),
        heartbeat_details: None,
        heartbeat_at: Timestamp(0),
        heartbeat_due_at: Timestamp(0),
        last_failure: None,
        last_worker_identity: String::new(),
        last_attempt_completed_at: Timestamp(0),
        started_identity: String::new(),
        started_poll: None,
        started_version: WorkerVersion::default(),
        cancel_requested_event_id: 0,
        added: ActivityFields::default(),
    })
}

/// Adds the due times of an activity, and dispatches it.
pub(crate) fn schedule_now<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
) -> Result<(), Fault> {
    timeout::arm_all(owner, &mut activity);
    dispatch(owner, activity)
}

/// Stores an activity, and adds its due times.
pub(crate) fn store_with_due_times<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
) {
    timeout::arm_all(owner, &mut activity);
    put(owner, activity);
}

/// Stores an activity that was just scheduled until all commands of its workflow task are applied.
pub(crate) fn store_undispatched(execution: &mut Execution<'_, '_>, activity: Box<Activity>) {
    put(execution, activity);
}

/// Starts an activity that was just scheduled, for the worker whose call scheduled it.
pub(crate) fn start_eagerly<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: Box<Activity>,
    identity: &str,
) -> Result<AssignedTask, Fault> {
    let drawn = owner.set_mut().draw();
    let (mut boot, mut sequence) = ([0; 8], [0; 8]);
    boot.copy_from_slice(&drawn[..8]);
    sequence.copy_from_slice(&drawn[8..]);
    let poll = PollId {
        boot: u64::from_be_bytes(boot),
        sequence: u64::from_be_bytes(sequence),
    };
    let identity = identity.to_owned();
    let starter = Starter {
        identity,
        poll,
        version: WorkerVersion::default(),
    };
    owner
        .set_mut()
        .record_transition(&table::STARTED_EAGERLY, activity.state.name());
    start(owner, activity, starter).map(AssignedTask::Activity)
}

/// Returns the activity of a queue entry, if the activity still waits under this entry.
pub(crate) fn find_claimable<'tables>(
    owner: &impl Owner<'tables>,
    scheduled_event_id: i64,
    sequence: u64,
) -> Result<Option<Box<Activity>>, Fault> {
    if !owner.is_active() || owner.is_paused() {
        return Ok(None);
    }
    let mut activity = load(owner, scheduled_event_id)?;
    if let Some(activity) = activity
        .as_mut()
        .filter(|_| planted(Bug::ClaimByReadThenWrite))
    {
        activity.state = ActivityState::Queued { task: sequence };
    }
    Ok(activity.filter(|activity| activity.state == ActivityState::Queued { task: sequence }))
}

/// Starts a queued activity for a poll. The caller has removed the queue's entry, if any.
pub(crate) fn claim<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: Box<Activity>,
    starter: Starter,
) -> Result<AssignedActivityTask, Fault> {
    owner
        .set_mut()
        .record_transition(&table::STARTED, activity.state.name());
    start(owner, activity, starter)
}

fn start<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    starter: Starter,
) -> Result<AssignedActivityTask, Fault> {
    assert!(
        matches!(activity.state, ActivityState::Queued { .. }),
        "only what waits is started"
    );
    timeout::disarm_schedule_to_start(owner, &activity);
    let at = owner.set().now;
    activity.claim += 1;
    activity.state = ActivityState::Started { at };
    if owner.reference().kind == ExecutionKind::Activity {
        activity.added.last_started_at = at.0;
    }
    activity.heartbeat_at = Timestamp(0);
    activity.started_identity = starter.identity;
    activity.started_poll = Some(starter.poll);
    activity.added.queued_for = None;
    activity.added.last_version = owner.set().poller_version(&starter.version);
    activity.started_version = starter.version;
    timeout::arm_worker_timeouts(owner, &mut activity);
    attempts::take(owner, &mut activity)?;
    let task = build_assigned_task(owner, &activity);
    put(owner, activity);
    Ok(task)
}

/// Returns an activity that was started eagerly and still runs, to repeat a reply.
pub(crate) fn rebuild_assigned_task<'tables>(
    owner: &impl Owner<'tables>,
    scheduled_event_id: i64,
) -> Result<Option<AssignedTask>, Fault> {
    let activity = load(owner, scheduled_event_id)?;
    let eager = activity.filter(|activity| {
        activity.claim == 1 && matches!(activity.state, ActivityState::Started { .. })
    });
    Ok(eager.map(|activity| AssignedTask::Activity(build_assigned_task(owner, &activity))))
}

fn build_assigned_task<'tables>(
    owner: &impl Owner<'tables>,
    activity: &Activity,
) -> AssignedActivityTask {
    let token = TaskToken {
        kind: TaskKind::Activity,
        run: owner.reference().clone(),
        run_id: owner.run_id().to_owned(),
        scheduled_event_id: activity.scheduled_event_id,
        started_event_id: 0,
        attempt: activity.attempt,
        claim: activity.claim,
    };
    AssignedActivityTask {
        token,
        scheduled_at: activity.scheduled_at,
        attempt_scheduled_at: activity.attempt_scheduled_at,
        started_at: match activity.state {
            ActivityState::Started { at } => at,
            ActivityState::Queued { .. }
            | ActivityState::Backoff { .. }
            | ActivityState::Paused => owner.set().now,
        },
        heartbeat_timeout: activity.heartbeat,
    }
}

/// Puts a started activity back into its queue with the same attempt, because its poller left before
/// the reply was written. The caller has compared the claim.
pub(crate) fn put_back<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
) -> Result<(), Fault> {
    timeout::disarm_worker_timeouts(owner, &mut activity);
    attempts::end(owner, &mut activity);
    // A poll may get the next attempt in this mutation.
    attempts::free_ended(owner.set_mut())?;
    clear_start(&mut activity);
    // No worker has to learn of a reset any more.
    if finish_reset(owner, &mut activity) {
        activity.attempt = 1;
    }
    if activity.added.pause.is_some() {
        owner
            .set_mut()
            .record_transition(&table::PAUSED_AFTER_ATTEMPT, activity.state.name());
        activity.state = ActivityState::Paused;
        put(owner, activity);
        return Ok(());
    }
    owner
        .set_mut()
        .record_transition(&table::PUT_BACK, activity.state.name());
    activity.state = ActivityState::Queued { task: 0 };
    timeout::arm_schedule_to_start(owner, &activity);
    dispatch(owner, activity)
}

/// Records a heartbeat. The item in the index of due times moves only when it comes due.
pub(crate) fn heartbeat<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    details: Option<&steadfast_proto::temporal::common::v1::Payloads>,
) {
    let set = owner.set_mut();
    set.record_transition(&table::HEARTBEAT, activity.state.name());
    HEARTBEAT_DETAILS.replace(&mut activity, details.cloned());
    activity.heartbeat_at = set.now;
    if set.follows(Rule::LastHeartbeatOfAnyAttempt) {
        activity.added.last_heartbeat_at = set.now.0;
    }
    if owner.reference().kind == ExecutionKind::Activity {
        activity.added.heartbeat_count += 1;
    }
    put(owner, activity);
}

/// Records a cancel request on a started activity. The worker learns of the request with its next
/// heartbeat.
pub(crate) fn note_cancel_request<'tables>(
    owner: &mut impl Owner<'tables>,
    mut activity: Box<Activity>,
    event_id: i64,
) {
    owner
        .set_mut()
        .record_transition(&table::CANCEL_REQUESTED, activity.state.name());
    activity.cancel_requested_event_id = event_id;
    put(owner, activity);
}

/// Applies the part of a reset that waited for the end of the running attempt. Returns whether there
/// was a reset.
fn finish_reset<'tables>(owner: &mut impl Owner<'tables>, activity: &mut Activity) -> bool {
    if restore_options_of_reset(owner, activity) {
        timeout::arm_schedule_to_close(owner, activity);
    }
    if std::mem::take(&mut activity.added.drops_heartbeat) {
        forget_heartbeat(owner, activity);
    }
    std::mem::take(&mut activity.added.reset_requested)
}

/// Restores the options if a reset has asked for that, and then removes the activity's due items.
fn restore_options_of_reset<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
) -> bool {
    let is_asked = std::mem::take(&mut activity.added.restores_options);
    let Some(original) = activity.added.original_options.take_if(|_| is_asked) else {
        return false;
    };
    timeout::disarm_all(owner, activity);
    options::set_options(activity, &original);
    true
}

fn forget_heartbeat<'tables>(owner: &impl Owner<'tables>, activity: &mut Activity) {
    HEARTBEAT_DETAILS.replace(activity, None);
    if owner.set().follows(Rule::OperatedActivityTimes) {
        activity.added.last_heartbeat_at = 0;
    }
}

fn clear_start(activity: &mut Activity) {
    activity.started_identity.clear();
    activity.started_poll = None;
    activity.started_version = WorkerVersion::default();
    activity.heartbeat_at = Timestamp(0);
}

fn queue_of<'tables>(owner: &impl Owner<'tables>, activity: &Activity) -> QueueKey {
    activity.queue(owner.reference().namespace)
}
