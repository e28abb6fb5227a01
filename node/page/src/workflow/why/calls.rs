//! Why a Nexus operation has not ended, and why a callback has not arrived.

use super::{Rank, Reason, and_others, bold, quoted, reason};
use crate::payload;
use crate::time::{self, Now};
use crate::workflow::calls::target_of;
use crate::workflow::run::Run;
use maud::{Markup, html};
use steadfast_proto::temporal::enums::v1::{CallbackState, PendingNexusOperationState as State};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::workflow::v1::PendingNexusOperationInfo;

/// Returns one reason for the operations whose start fails, and one for the others.
pub(super) fn operations(run: &Run, now: Now) -> Vec<Reason> {
    let fails = |operation: &&PendingNexusOperationInfo| match operation.state() {
        State::Started => false,
        State::BackingOff | State::Blocked => true,
        State::Scheduled | State::Unspecified => operation.last_attempt_failure.is_some(),
    };
    let (failing, others): (Vec<_>, Vec<_>) = run.operations.iter().partition(fails);
    let describe = |(rank, group): (Rank, Vec<&PendingNexusOperationInfo>)| {
        let oldest = group.iter().min_by_key(|it| it.scheduled_event_id)?;
        let sentence = html! { (operation(oldest, rank, now)) (and_others(group.len() - 1)) };
        Some(reason(rank, sentence))
    };
    let groups = [(Rank::Failing, failing), (Rank::Working, others)];
    groups.into_iter().filter_map(describe).collect()
}

fn operation(operation: &PendingNexusOperationInfo, rank: Rank, now: Now) -> Markup {
    let name =
        html! { (bold(&operation.operation)) " of the endpoint " (bold(&operation.endpoint)) };
    html! {
        @if rank == Rank::Failing {
            "The operation " (name) " has not started"
            (problem(&operation.blocked_reason, operation.last_attempt_failure.as_ref()))
            (next_attempt(operation.next_attempt_schedule_time, now))
        } @else {
            "The workflow has waited for the operation " (name)
            @if operation.state() != State::Started { " to start" }
            " since " (now.stamp(operation.scheduled_time))
            @if operation.cancellation_info.is_some() { ", and has asked it to cancel" }
        }
    }
}

/// Returns a reason if the outcome of a run has not reached the target of a callback.
pub(super) fn callbacks(run: &Run, now: Now) -> Option<Reason> {
    let mut undelivered = run
        .callbacks
        .iter()
        .filter(|callback| match callback.state() {
            CallbackState::BackingOff | CallbackState::Blocked | CallbackState::Failed => true,
            CallbackState::Scheduled => callback.last_attempt_failure.is_some(),
            CallbackState::Standby | CallbackState::Succeeded | CallbackState::Unspecified => false,
        });
    let first = undelivered.next()?;
    let sentence = html! {
        "The callback to " (bold(target_of(first)))
        @if first.state() == CallbackState::Failed { " has failed for good" } @else { " has not arrived" }
        (problem(&first.blocked_reason, first.last_attempt_failure.as_ref()))
        (next_attempt(first.next_attempt_schedule_time, now))
        (and_others(undelivered.count()))
    };
    Some(reason(Rank::Later, sentence))
}

fn problem(blocked_reason: &str, failure: Option<&Failure>) -> Markup {
    let text = match blocked_reason {
        "" => failure.map_or("", payload::cause),
        reason => reason,
    };
    html! { @if !text.is_empty() { ": " (quoted(text)) } }
}

fn next_attempt(at: Option<prost_types::Timestamp>, now: Now) -> Markup {
    html! { @if let Some(at_ms) = time::instant(at) { "; the next attempt is at " (now.at(at_ms)) } }
}
