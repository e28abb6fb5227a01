//! Why a pending activity has not ended.

use super::{Rank, Reason, bold, last_poll_of, no_worker, places, quoted, reason};
use crate::payload;
use crate::text;
use crate::time::{self, Now};
use crate::workflow::run::{Run, is_queued, queue_of, type_of};
use maud::{Markup, html};
use std::collections::BTreeMap;
use steadfast_proto::temporal::enums::v1::{PendingActivityState, TaskQueueType};
use steadfast_proto::temporal::workflow::v1::PendingActivityInfo;
use steadfast_proto::temporal::workflow::v1::pending_activity_info::pause_info::PausedBy;

/// Returns one reason of each rank, so that a thousand activities do not hide all else.
pub(super) fn reasons(run: &Run, now: Now) -> Vec<Reason> {
    let mut by_rank = BTreeMap::<Rank, (&PendingActivityInfo, u64)>::new();
    for activity in &run.activities {
        let (shown, count) = by_rank
            .entry(rank(run, activity, now))
            .or_insert((activity, 0));
        *count += 1;
        if activity.attempt > shown.attempt {
            *shown = activity;
        }
    }
    let describe = |(rank, (activity, count)): (Rank, (&PendingActivityInfo, u64))| {
        let sentence = html! {
            (sentence(run, activity, now))
            @if count > 1 { " (one of " (text::number(count)) " such activities)" }
            "."
            @if let Some(silent) = silence(run, activity, now) {
                " " (silent) ", so that worker is fully busy or dead."
            }
            @if let Some(at_ms) = time_out_ms(activity) {
                " The attempt times out by " (now.at(at_ms)) "."
            }
        };
        reason(rank, sentence)
    };
    by_rank.into_iter().map(describe).collect()
}

/// Returns the beginning of a sentence, if the activity is in a queue that no worker polls.
fn stranded(run: &Run, activity: &PendingActivityInfo, now: Now) -> Option<Markup> {
    let can_start = is_queued(activity) && places::full_queue(run, activity).is_none();
    no_worker(run, TaskQueueType::Activity, queue_of(activity), now).filter(|_| can_start)
}

/// Returns the beginning of a sentence, if the activity runs although no worker polls its queue.
fn silence(run: &Run, activity: &PendingActivityInfo, now: Now) -> Option<Markup> {
    let is_started = activity.state() == PendingActivityState::Started;
    no_worker(run, TaskQueueType::Activity, queue_of(activity), now).filter(|_| is_started)
}

/// Returns when a running attempt times out at the latest.
fn time_out_ms(activity: &PendingActivityInfo) -> Option<i64> {
    let limit_ms = time::length(activity.activity_options.as_ref()?.start_to_close_timeout);
    let is_limited = activity.state() == PendingActivityState::Started && limit_ms > 0;
    let started_ms = time::instant(activity.last_started_time).filter(|_| is_limited)?;
    Some(started_ms.saturating_add(limit_ms))
}

fn rank(run: &Run, activity: &PendingActivityInfo, now: Now) -> Rank {
    match activity.state() {
        _ if stranded(run, activity, now).is_some() => Rank::NoWorker,
        PendingActivityState::Paused | PendingActivityState::CancelRequested => Rank::Held,
        _ if activity.attempt > 1 => Rank::Failing,
        _ if silence(run, activity, now).is_some() => Rank::Held,
        _ if places::full_queue(run, activity).is_some() => Rank::Waiting,
        _ => Rank::Working,
    }
}

fn sentence(run: &Run, activity: &PendingActivityInfo, now: Now) -> Markup {
    let name = bold(type_of(activity));
    let subject = html! {
        @if activity.attempt > 1 { "Attempt " (activity.attempt) " of " } @else { "The activity " }
        (name)
    };
    let queued = now.stamp(activity.scheduled_time);
    html! {
        @if let Some(absent) = stranded(run, activity, now) {
            (absent) ", where the activity " (name) " has waited since " (queued)
        } @else if activity.state() == PendingActivityState::Paused {
            "The activity " (name) " is paused"
            @let pause = activity.pause_info.as_ref();
            @if let Some(PausedBy::Manual(by)) = pause.and_then(|it| it.paused_by.as_ref()) {
                @if !by.reason.is_empty() { " because of " (quoted(&by.reason)) }
            }
        } @else if activity.state() == PendingActivityState::CancelRequested {
            "The activity " (name) " was asked to cancel, and learns of it with its next heartbeat"
        } @else if let Some(next_ms) = time::instant(activity.next_attempt_schedule_time) {
            (subject) " starts at " (now.at(next_ms))
        } @else if let Some(full) = places::full_queue(run, activity) {
            (subject) " waits for a place: " (full)
        } @else if activity.state() == PendingActivityState::Scheduled {
            (subject) " has waited for a free worker of the queue " (bold(queue_of(activity)))
            @if let Some(places) = places::maybe_full_key(run, activity) {
                ", or for a place of its fairness key, which has " (text::number(places)) ","
            }
            " since " (queued)
            @if activity.last_failure.is_none() {
                (last_poll_of(run, TaskQueueType::Activity, queue_of(activity), now))
            }
        } @else {
            (subject) " has been running since " (now.stamp(activity.last_started_time))
            @if !activity.last_worker_identity.is_empty() {
                " on " (text::name(&activity.last_worker_identity))
            }
        }
        @if let Some(failure) = &activity.last_failure {
            ", after " (quoted(payload::cause(failure)))
        }
    }
}
