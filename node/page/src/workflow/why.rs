//! Says in one sentence why a run waits, or how it ended. Makes no calls and reads no clock.

mod activity;
mod calls;
mod places;
#[cfg(test)]
mod tests;

use super::run::Run;
use super::spans::{self, Kind, Spans};
use super::version::Wanted;
use crate::deployments::version_name;
use crate::parts::{self, Tone};
use crate::task_queues::POLL_INTERVAL_MAX_MS;
use crate::time::{self, Now};
use crate::{payload, text};
use maud::{Markup, html};
use steadfast_proto::temporal::enums::v1::{
    ContinueAsNewInitiator, PendingWorkflowTaskState, TaskQueueType, WorkflowExecutionStatus,
    WorkflowTaskFailedCause,
};
use steadfast_proto::temporal::history::v1::history_event::Attributes;

/// A shorter time without a poll is not worth a word.
const POLL_PAUSE_MS: i64 = 5000;

/// The order in which reasons are shown: what needs a person comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Stopped,
    NoWorker,
    Failing,
    Held,
    Working,
    Waiting,
    /// Is not the reason now, but will be.
    Later,
}

#[derive(Debug)]
pub(super) struct Reason {
    rank: Rank,
    pub(super) tone: Tone,
    pub(super) sentence: Markup,
}

fn reason(rank: Rank, sentence: Markup) -> Reason {
    let tone = match rank {
        Rank::Stopped | Rank::NoWorker => Tone::Bad,
        Rank::Failing | Rank::Held | Rank::Later => Tone::Warning,
        Rank::Working | Rank::Waiting => Tone::Active,
    };
    Reason {
        rank,
        tone,
        sentence,
    }
}

/// Returns at least one reason, the most important first.
pub(super) fn reasons(run: &Run, spans: &Spans<'_>, now: Now) -> Vec<Reason> {
    let mut reasons = Vec::from_iter(quarantine(run));
    if !run.is_open() {
        let tone = Tone::of(run.info.status());
        reasons.push(Reason {
            tone,
            ..reason(Rank::Waiting, outcome(run, now))
        });
        reasons.extend(calls::callbacks(run, now));
        return reasons;
    }
    if run.info.status() == WorkflowExecutionStatus::Paused {
        reasons.push(reason(Rank::Held, pause(run, now)));
    }
    let place = places::of_run(run);
    // No worker could help a run that has no place.
    let needs_worker_later = run.task.is_none() && place.is_none();
    reasons.extend(place);
    reasons.extend(workflow_task(run, now));
    reasons.extend(delayed_start(run, now));
    reasons.extend(activity::reasons(run, now));
    reasons.extend(calls::operations(run, now));
    let stuck = run.child_runs.iter().find_map(|it| stuck_child(it, now));
    reasons.extend(stuck.or_else(|| children(run)));
    reasons.extend(timers(spans, now));
    let mut updates = spans
        .values()
        .filter(|it| it.kind == Kind::Update && it.end.is_none());
    if let Some(update) = updates.next() {
        let sentence = html! {
            "The update " (bold(update.name)) " has been running since " (now.at(update.begin_ms))
            (and_others(updates.count()))
        };
        reasons.push(reason(Rank::Waiting, sentence));
    }
    if reasons.is_empty() {
        reasons.push(reason(Rank::Waiting, nothing_pending(run)));
    }
    if run.extended.cancel_requested {
        let sentence =
            html! { "A cancellation was requested, and the workflow has not ended yet." };
        reasons.push(reason(Rank::Held, sentence));
    }
    let absent = no_worker(run, TaskQueueType::Workflow, &run.info.task_queue, now);
    if let Some(absent) = absent.filter(|_| needs_worker_later) {
        reasons.push(reason(
            Rank::Later,
            html! { (absent) ", so the next step will wait too." },
        ));
    }
    reasons.extend(calls::callbacks(run, now));
    reasons.sort_by_key(|reason| reason.rank);
    reasons
}

fn bold(name: &str) -> Markup {
    html! { b { (text::name(name)) } }
}

fn quoted(message: &str) -> Markup {
    html! { "“" (text::name(message)) "”" }
}

/// Ends a sentence that stands for several of its kind.
fn and_others(count: usize) -> Markup {
    html! { @if count > 0 { ", like " (text::count(count as u64, "other")) } "." }
}

/// Returns the beginning of a sentence, if it is known that no worker polls a queue.
fn no_worker(run: &Run, kind: TaskQueueType, name: &str, now: Now) -> Option<Markup> {
    let queue = (kind, name.to_owned());
    let silence_ms = run.last_polls.get(&queue)?.map(|at_ms| now.0 - at_ms);
    if silence_ms.is_some_and(|ms| ms <= POLL_INTERVAL_MAX_MS as i64) {
        return None;
    }
    let polls = if silence_ms.is_some() {
        "has polled"
    } else {
        "polls"
    };
    Some(html! {
        @match run.wanted.get(&queue) {
            None => { "No worker " (polls) },
            Some(Wanted::Unversioned) => { "No version is current, and no unversioned worker " (polls) },
            Some(Wanted::Pinned(version)) => {
                "The workflow is pinned to " (version_name(version)) ", which no worker " (polls) " on"
            },
            Some(Wanted::Current(version)) => {
                "Tasks go to " (version_name(version)) ", which no worker " (polls) " on"
            },
        }
        " the queue " (bold(name))
        @if let Some(ms) = silence_ms { " for " (time::duration(ms)) }
    })
}

fn pause(run: &Run, now: Now) -> Markup {
    let pause = run.extended.pause_info.clone().unwrap_or_default();
    html! {
        "The workflow is paused"
        @if !pause.identity.is_empty() { " by " (text::name(&pause.identity)) }
        @if pause.paused_time.is_some() { " since " (now.stamp(pause.paused_time)) }
        @if !pause.reason.is_empty() { ": " (quoted(&pause.reason)) }
        "."
    }
}

/// Ends a sentence about a queued task. A busy worker and one that has just died look alike.
fn last_poll_of(run: &Run, kind: TaskQueueType, name: &str, now: Now) -> Markup {
    let at_ms = run
        .last_polls
        .get(&(kind, name.to_owned()))
        .copied()
        .flatten();
    html! {
        @if let Some(at_ms) = at_ms.filter(|at_ms| now.0 - at_ms >= POLL_PAUSE_MS) {
            "; the last poll was " (now.relative(at_ms))
        }
    }
}

/// The server reports a quarantine in a search attribute.
fn quarantine(run: &Run) -> Option<Reason> {
    let attributes = &run.info.search_attributes.as_ref()?.indexed_fields;
    let problems = &attributes.get("TemporalReportedProblems")?.data;
    let problems: Vec<String> = serde_json::from_slice(problems).ok()?;
    problems
        .iter()
        .find(|problem| *problem == "category=Quarantined")?;
    let cause = problems
        .iter()
        .find_map(|problem| problem.strip_prefix("cause="));
    let sentence = html! {
        "The run is in quarantine until an operator releases it: "
        (quoted(cause.unwrap_or_default())) "."
    };
    Some(reason(Rank::Stopped, sentence))
}

fn workflow_task(run: &Run, now: Now) -> Vec<Reason> {
    let Some(task) = &run.task else {
        return Vec::new();
    };
    let is_started = task.state() == PendingWorkflowTaskState::Started;
    let queue = &run.info.task_queue;
    let absent = no_worker(run, TaskQueueType::Workflow, queue, now).filter(|_| !is_started);
    let since = now.stamp(if is_started {
        task.started_time
    } else {
        task.scheduled_time
    });
    let mut reasons = Vec::from_iter(absent.map(|absent| {
        reason(
            Rank::NoWorker,
            html! { (absent) ", where the workflow task has waited since " (since) "." },
        )
    }));
    if let Some(failed) = run.failed_task() {
        let sentence = html! {
            "The workflow task "
            @match failed.cause {
                None => "times out, because its worker hangs or dies",
                Some(WorkflowTaskFailedCause::NonDeterministicError) => {
                    "fails, because the code does not match the history (nondeterminism)"
                },
                Some(WorkflowTaskFailedCause::WorkflowWorkerUnhandledFailure) => {
                    "fails on its worker"
                },
                Some(cause) => { "fails (" (text::words(cause).to_lowercase()) ")" },
            }
            @if task.attempt > 1 { ", and is at attempt " (task.attempt) }
            @if let Some(failure) = failed.failure { ": " (quoted(&payload::typed_cause(failure))) }
            "."
        };
        reasons.push(Reason {
            tone: Tone::Bad,
            ..reason(Rank::Failing, sentence)
        });
    }
    if reasons.is_empty() {
        let sentence = html! {
            @if is_started {
                "A worker has been running the workflow's code since " (since) "."
            } @else {
                "The workflow task has waited for a free worker of the queue " (bold(queue))
                " since " (since) (last_poll_of(run, TaskQueueType::Workflow, queue, now)) "."
                @if let Some(pin) = run.pin() { " It is pinned to " (version_name(pin)) "." }
            }
        };
        reasons.push(reason(Rank::Working, sentence));
    }
    reasons
}

fn delayed_start(run: &Run, now: Now) -> Option<Reason> {
    let start_ms = time::instant(run.info.execution_time)?;
    // A signal can end the delay, and then a workflow task adds events.
    let has_begun = run.task.is_some()
        || run.recent.iter().any(|event| {
            matches!(
                event.attributes,
                Some(Attributes::WorkflowTaskScheduledEventAttributes(_))
            )
        });
    if start_ms <= now.0 || has_begun {
        return None;
    }
    let (started, at) = (run.started.clone().unwrap_or_default(), now.at(start_ms));
    Some(if started.initiator() == ContinueAsNewInitiator::Retry {
        let sentence = html! {
            "Attempt " (started.attempt) " of the workflow starts at " (at)
            @if let Some(failure) = &started.continued_failure {
                ", after " (quoted(payload::cause(failure)))
            }
            "."
        };
        reason(Rank::Failing, sentence)
    } else if started.cron_schedule.is_empty() {
        reason(
            Rank::Waiting,
            html! { "The start is delayed until " (at) "." },
        )
    } else {
        let cron = bold(&started.cron_schedule);
        reason(
            Rank::Waiting,
            html! { "The cron schedule " (cron) " starts this run at " (at) "." },
        )
    })
}

/// Repeats the reason of a child that needs a person.
fn stuck_child(child: &Run, now: Now) -> Option<Reason> {
    let own = reasons(child, &spans::of(&child.recent), now);
    let own = own.into_iter().next().filter(|it| it.rank <= Rank::Held)?;
    let id = bold(&child.execution.workflow_id);
    let sentence = html! { "The workflow waits for its child " (id) ". There: " (own.sentence) };
    Some(Reason { sentence, ..own })
}

fn children(run: &Run) -> Option<Reason> {
    let oldest = run.children.iter().min_by_key(|child| child.initiated_id)?;
    let sentence = html! {
        "The workflow waits for its child " (bold(&oldest.workflow_id))
        @if oldest.run_id.is_empty() { " to start" }
        @if run.children.len() > 1 { " and " (text::count(run.children.len() as u64 - 1, "other")) }
        "."
    };
    Some(reason(Rank::Waiting, sentence))
}

fn timers(spans: &Spans<'_>, now: Now) -> Option<Reason> {
    let open = || {
        spans
            .values()
            .filter(|span| span.kind == Kind::Timer && span.end.is_none())
    };
    let (next, count) = (open().min_by_key(|span| span.due_ms)?, open().count());
    let sentence = html! {
        "The workflow waits for "
        @if count == 1 { "a timer that fires at " }
        @else { (count) " timers, and the next fires at " }
        (now.at(next.due_ms?))
        @if !next.summary.is_empty() { ": " (quoted(&next.summary)) }
        "."
    };
    Some(reason(Rank::Waiting, sentence))
}

/// Only the history shows timers, so the sentence says how much of it was read.
fn nothing_pending(run: &Run) -> Markup {
    html! {
        @if run.has_all_events() {
            "Nothing is pending: the workflow waits for a signal or an update."
        } @else if let Some(status) = &run.history_problem {
            "No activity or child is pending, and the timers are unknown. " (parts::reason(status))
        } @else {
            "The workflow waits for a signal, an update, or a timer from before its newest "
            (text::count(run.recent.len() as u64, "event")) "."
        }
    }
}

fn outcome(run: &Run, now: Now) -> Markup {
    use WorkflowExecutionStatus as Status;
    let verb = match run.info.status() {
        Status::Completed => "completed",
        Status::Failed => "failed",
        Status::Canceled => "was canceled",
        Status::Terminated => "was terminated",
        Status::ContinuedAsNew => "continued as a new run",
        Status::TimedOut => "timed out",
        Status::Unspecified | Status::Running | Status::Paused => "ended",
    };
    let message = match run.close_event() {
        Some(Attributes::WorkflowExecutionFailedEventAttributes(it)) => {
            it.failure.as_ref().map_or("", payload::cause)
        }
        Some(Attributes::WorkflowExecutionTerminatedEventAttributes(it)) => &it.reason,
        _ => "",
    };
    let has_successor =
        !run.next_run_id().is_empty() && run.info.status() != Status::ContinuedAsNew;
    html! {
        "The workflow " (verb) " at " (now.stamp(run.info.close_time))
        @if !message.is_empty() { ": " (quoted(message)) }
        @if has_successor { ", and a new run follows" }
        @if !run.extended.reset_run_id.is_empty() { ", and a reset made a new run" }
        "."
    }
}
