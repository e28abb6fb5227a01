//! Why a limit holds back a run or an activity.

use super::{Rank, Reason, bold, reason};
use crate::workflow::run::{Run, is_queued, queue_of};
use crate::{limits, text};
use maud::{Markup, html};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::temporal::workflow::v1::PendingActivityInfo;

/// Returns a reason if the run waits for a place.
pub(super) fn of_run(run: &Run) -> Option<Reason> {
    let rule = limits::awaited_rule(&run.info)?;
    let Some(place) = &run.limits.waiting_run else {
        let sentence = html! { "The workflow waits for a place of the rule " (bold(&rule)) "." };
        return Some(reason(Rank::Waiting, sentence));
    };
    let sentence = html! {
        "The workflow waits for a place: "
        @if place.running_max == 0 {
            "the rule " (bold(&place.rule)) " has none"
        } @else {
            (taken(place.running, place.running_max, "rule", &place.rule))
        }
        @if !place.key.is_empty() { " for " (bold(&place.key)) }
        ", and "
        @match (place.ahead, place.has_more_ahead) {
            (ahead, true) => { "more than " (text::number(ahead)) " wait before it" },
            (0, false) => "it is next",
            (1, false) => "1 waits before it",
            (ahead, false) => { (text::number(ahead)) " wait before it" },
        }
        "."
    };
    // Only an operator ends the wait for a rule without places.
    let rank = match place.running_max {
        0 => Rank::Held,
        _ => Rank::Waiting,
    };
    Some(reason(rank, sentence))
}

/// Returns words such as "5 of 5 of the rule sync run".
fn taken(running: u64, places: u64, kind: &str, name: &str) -> Markup {
    html! {
        (text::number(running)) " of " (text::number(places)) " of the " (kind) " " (bold(name))
        @if running == 1 { " runs" } @else { " run" }
    }
}

fn limit_of<'a>(run: &'a Run, activity: &PendingActivityInfo) -> Option<&'a admin::ActivityLimit> {
    let mut limits = run.limits.activity_limits.iter();
    limits.find(|limit| is_queued(activity) && limit.task_queue == queue_of(activity))
}

/// Returns the end of a sentence, if the activity is in a queue without a free place.
pub(super) fn full_queue(run: &Run, activity: &PendingActivityInfo) -> Option<Markup> {
    let limit = limit_of(run, activity)?;
    let queue = &limit.task_queue;
    if limit.running_max == Some(0) || limit.per_fairness_key_max == Some(0) {
        return Some(html! { "the queue " (bold(queue)) " has none" });
    }
    let places = limit.running_max.filter(|_| limits::is_full(limit))?;
    Some(taken(limit.running, places, "queue", queue))
}

/// Returns the places of a fairness key, if they may all be taken. The server does not say which
/// keys are full.
pub(super) fn maybe_full_key(run: &Run, activity: &PendingActivityInfo) -> Option<u64> {
    let limit = limit_of(run, activity)?;
    limit
        .per_fairness_key_max
        .filter(|places| limit.running >= *places)
}
