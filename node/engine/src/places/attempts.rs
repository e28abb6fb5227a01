//! Counts the started attempts of activities whose queue has a limit.
//!
//! A worker may go on with an attempt after its workflow has closed or was deleted. So a counted attempt
//! has a record and a due item that do not belong to its run.

use super::read::activity_limit_with;
use super::{ActivityLimit, Lane};
use crate::effect::Effect;
use crate::id::{QueueKey, RunRef, TaskKind};
use crate::mutation::{ActivityTarget, Mutation};
use crate::owner::{AnyOwner, Owner};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{
    Activity, ActivityState, CountedAttempt, DueKind, Key, Record, WriteSet, keys, wrong_record,
};
use crate::time::Span;
use crate::{execution, priority};

/// The least time between two checks of an attempt that outlives its time-out, as a paused one does.
const CHECK_INTERVAL_MIN: Span = Span::seconds(1);

/// Whether another attempt may start.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Places {
    Unlimited,
    Free,
    Full,
}

fn limit_of(set: &WriteSet<'_>, queue: &QueueKey) -> Result<ActivityLimit, Fault> {
    if queue.kind != TaskKind::Activity || !set.follows(Rule::ActivityLimits) {
        return Ok(ActivityLimit::default());
    }
    let limits = set.limits_by_number(queue.namespace)?;
    activity_limit_with(set, &limits.features.activity_limits, queue)
}

pub(crate) fn limits_keys(set: &WriteSet<'_>, queue: &QueueKey) -> Result<bool, Fault> {
    Ok(limit_of(set, queue)?.per_fairness_key.is_some())
}

pub(crate) fn places(set: &WriteSet<'_>, queue: &QueueKey, key: &str) -> Result<Places, Fault> {
    let limit = limit_of(set, queue)?;
    if limit.is_reached(set, queue, key)? {
        return Ok(Places::Full);
    }
    Ok(match limit.is_set() {
        true => Places::Free,
        false => Places::Unlimited,
    })
}

pub(crate) fn fairness_key<'tables>(owner: &impl Owner<'tables>, activity: &Activity) -> String {
    let priority = priority::merged(activity.scheduled.priority.as_ref(), owner.priority());
    priority.map(|it| it.fairness_key).unwrap_or_default()
}

/// Gives a place to an attempt that has just started, if its queue has a limit.
pub(crate) fn take<'tables>(
    owner: &mut impl Owner<'tables>,
    activity: &mut Activity,
) -> Result<(), Fault> {
    let queue = activity.queue(owner.reference().namespace);
    if !limit_of(owner.set(), &queue)?.is_set() {
        return Ok(());
    }
    let now = owner.set().now;
    let mut attempt = CountedAttempt {
        run: owner.reference().clone(),
        scheduled_event_id: activity.scheduled_event_id,
        claim: activity.claim,
        queue: queue.name,
        fairness_key: fairness_key(owner, activity),
        ends_at: now.after(activity.start_to_close),
        heartbeat: activity.heartbeat,
        is_silent: false,
        check_at: now,
    };
    activity.added.holds_place = true;
    let set = owner.set_mut();
    attempt.lane().count(set, 1, 0)?;
    attempt.store(set);
    Ok(())
}

/// Notes that an attempt has ended. The end of the mutation frees its place.
pub(crate) fn end<'tables>(owner: &mut impl Owner<'tables>, activity: &mut Activity) {
    if std::mem::take(&mut activity.added.holds_place) {
        let key = keys::attempt_key(owner.reference().number, activity.scheduled_event_id);
        owner.set_mut().ended_attempts.push(key);
    }
}

/// Frees the places of the attempts that have ended.
pub(crate) fn free_ended(set: &mut WriteSet<'_>) -> Result<(), Fault> {
    for key in std::mem::take(&mut set.ended_attempts) {
        // The attempt of a quarantined run can have lost its place.
        if let Some(attempt) = find(set, &key)? {
            attempt.free(set)?;
        }
    }
    Ok(())
}

/// Follows a call of a worker whose activity was not found. If its attempt still has a place, an
/// answer frees that place, and a heartbeat keeps it.
pub(crate) fn follow_late_call(set: &mut WriteSet<'_>, mutation: &Mutation) -> Result<(), Fault> {
    let (token, goes_on) = if let Mutation::ReturnTask(token) = mutation {
        (token, false)
    } else if let Mutation::RespondActivityTaskCompleted { target, .. }
    | Mutation::RespondActivityTaskFailed { target, .. }
    | Mutation::RespondActivityTaskCanceled { target, .. }
    | Mutation::RecordActivityTaskHeartbeat { target, .. } = mutation
        && let ActivityTarget::Token(token) = target
    {
        let is_heartbeat = matches!(mutation, Mutation::RecordActivityTaskHeartbeat { .. });
        (token, is_heartbeat)
    } else {
        return Ok(());
    };
    if token.kind != TaskKind::Activity || !set.follows(Rule::ActivityLimits) {
        return Ok(());
    }
    let key = keys::attempt_key(token.run.number, token.scheduled_event_id);
    let found = find(set, &key)?.filter(|it| it.run == token.run && it.claim == token.claim);
    match found {
        Some(attempt) if attempt.pending(set)?.is_some() => {}
        Some(mut attempt) if goes_on => {
            attempt.is_silent = false;
            set.put(key, Record::CountedAttempt(attempt));
        }
        Some(attempt) => attempt.free(set)?,
        None => {}
    }
    Ok(())
}

/// Frees the place of an attempt that no execution waits for, once it would have timed out.
pub(crate) fn check(set: &mut WriteSet<'_>, key: &Key) -> Result<(), Fault> {
    let Some(mut attempt) = find(set, key)? else {
        return Ok(());
    };
    if let Some(activity) = attempt.pending(set)? {
        // Operators can extend the time-outs, or stop them by a pause.
        let ActivityState::Started { at } = activity.state else {
            return Err(Fault::Decode("a waiting activity has a place".to_owned()));
        };
        attempt.ends_at = at.after(activity.start_to_close);
        if attempt.ends_at <= set.now {
            let interval = activity.start_to_close.max(CHECK_INTERVAL_MIN);
            attempt.ends_at = set.now.after(interval);
        }
        attempt.heartbeat = activity.heartbeat;
    } else if attempt.is_silent || attempt.ends_at <= set.now {
        return attempt.free(set);
    } else {
        attempt.is_silent = true;
    }
    attempt.store(set);
    Ok(())
}

fn find(set: &WriteSet<'_>, key: &[u8]) -> Result<Option<Box<CountedAttempt>>, Fault> {
    match set.get(key)?.as_deref() {
        Some(Record::CountedAttempt(attempt)) => Ok(Some(attempt.clone())),
        Some(other) => Err(wrong_record(other)),
        None => Ok(None),
    }
}

impl CountedAttempt {
    fn queue(&self) -> QueueKey {
        QueueKey::new(self.run.namespace, TaskKind::Activity, &self.queue)
    }

    pub(crate) fn lane(&self) -> Lane {
        Lane::of_queue(&self.queue(), &self.fairness_key)
    }

    fn key(&self) -> Key {
        keys::attempt_key(self.run.number, self.scheduled_event_id)
    }

    pub(crate) fn due_item(&self) -> (RunRef, DueKind) {
        let no_run = RunRef::workflow(self.run.namespace, String::new(), 0);
        (no_run, DueKind::CheckAttempt(self.key()))
    }

    /// Stores the attempt with its next check.
    fn store(&mut self, set: &mut WriteSet<'_>) {
        self.check_at = self.ends_at;
        if !self.heartbeat.is_zero() {
            let interval = self.heartbeat.max(CHECK_INTERVAL_MIN);
            self.check_at = self.ends_at.min(set.now.after(interval));
        }
        let (no_run, kind) = self.due_item();
        set.add_due(self.check_at, no_run, kind);
        set.put(self.key(), Record::CountedAttempt(Box::new(self.clone())));
    }

    fn free(&self, set: &mut WriteSet<'_>) -> Result<(), Fault> {
        let (no_run, kind) = self.due_item();
        set.delete(keys::due_key(self.check_at, &no_run, &kind));
        set.delete(self.key());
        set.effects.push(Effect::PlaceFreed {
            queue: self.queue(),
            fairness_key: self.fairness_key.clone(),
        });
        self.lane().count(set, -1, 0)
    }

    /// Returns the activity, if an active execution waits for this attempt.
    fn pending(&self, set: &mut WriteSet<'_>) -> Result<Option<Box<Activity>>, Fault> {
        let found = match AnyOwner::load(set, &self.run)?.filter(Owner::is_active) {
            Some(owner) => execution::activity::load(&owner, self.scheduled_event_id)?,
            None => None,
        };
        set.end_change(&self.run);
        Ok(found.filter(|it| it.claim == self.claim && it.added.holds_place))
    }
}
