//! The outgoing calls of a run: its pending Nexus operations, and its callbacks.

use crate::parts::{self, Tone};
use crate::visit::Visit;
use crate::{address, payload, text};
use maud::{Markup, html};
use steadfast_proto::temporal::common::v1::callback::Variant;
use steadfast_proto::temporal::enums::v1::{CallbackState, PendingNexusOperationState};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::workflow::v1::{CallbackInfo, PendingNexusOperationInfo};

pub(super) const OPERATION_HEADINGS: [&str; 4] = ["Operation", "State", "Endpoint", "Details"];
pub(super) const CALLBACK_HEADINGS: [&str; 3] = ["Target", "State", "Details"];

fn line(value: &str) -> Markup {
    html! { @if !value.is_empty() { (text::name(value)) } }
}

fn cause(failure: Option<&Failure>) -> Markup {
    line(failure.map_or("", payload::cause))
}

pub(super) fn operation_row(visit: &Visit, operation: &PendingNexusOperationInfo) -> Markup {
    let (tone, words) = match operation.state() {
        PendingNexusOperationState::Scheduled | PendingNexusOperationState::Unspecified => {
            (Tone::Active, "Starting")
        }
        PendingNexusOperationState::BackingOff => (Tone::Warning, "Waits to retry"),
        PendingNexusOperationState::Started => (Tone::Active, "Running"),
        PendingNexusOperationState::Blocked => (Tone::Warning, "Blocked"),
    };
    let cancellation = operation.cancellation_info.as_ref().map(|it| {
        html! { (text::words(it.state())) " " (cause(it.last_attempt_failure.as_ref())) }
    });
    html! {
        tr data-key=(operation.scheduled_event_id) {
            th scope="row" {
                (text::name(&operation.operation)) " "
                span.quiet { "of " (text::name(&operation.service)) }
            }
            td { (parts::state(tone, words)) }
            td.name {
                a href=(visit.link(address::ENDPOINTS).with("name", &operation.endpoint)) {
                    (text::name(&operation.endpoint))
                }
            }
            td.prose {
                (parts::facts(&[
                    ("Scheduled", visit.now.stamp(operation.scheduled_time)),
                    ("Attempts", html! { @if operation.attempt > 1 { (operation.attempt) } }),
                    ("Next attempt", visit.now.stamp(operation.next_attempt_schedule_time)),
                    ("Last failure", cause(operation.last_attempt_failure.as_ref())),
                    ("Blocked by", line(&operation.blocked_reason)),
                    ("Cancellation", cancellation.unwrap_or_default()),
                ]))
            }
        }
    }
}

/// Returns where a callback goes. Its headers and the query of its URL can hold secrets.
pub(super) fn target_of(callback: &CallbackInfo) -> &str {
    match callback
        .callback
        .as_ref()
        .and_then(|it| it.variant.as_ref())
    {
        Some(Variant::Nexus(nexus)) => nexus.url.split('?').next().unwrap_or_default(),
        Some(Variant::NexusHandler(handler)) => &handler.task_queue_name,
        Some(Variant::Internal(_)) | None => "this cluster",
    }
}

pub(super) fn callback_row(visit: &Visit, index: usize, callback: &CallbackInfo) -> Markup {
    let (tone, words) = match callback.state() {
        CallbackState::Standby | CallbackState::Unspecified => (Tone::Neutral, "Waits for the end"),
        CallbackState::Scheduled => (Tone::Active, "Being sent"),
        CallbackState::BackingOff => (Tone::Warning, "Waits to retry"),
        CallbackState::Blocked => (Tone::Warning, "Blocked"),
        CallbackState::Failed => (Tone::Bad, "Failed"),
        CallbackState::Succeeded => (Tone::Good, "Delivered"),
    };
    html! {
        tr data-key=(index) {
            th scope="row" { (text::name(target_of(callback))) }
            td { (parts::state(tone, words)) }
            td.prose {
                (parts::facts(&[
                    ("Added", visit.now.stamp(callback.registration_time)),
                    ("Attempts", html! { @if callback.attempt > 1 { (callback.attempt) } }),
                    ("Next attempt", visit.now.stamp(callback.next_attempt_schedule_time)),
                    ("Last failure", cause(callback.last_attempt_failure.as_ref())),
                    ("Blocked by", line(&callback.blocked_reason)),
                ]))
            }
        }
    }
}
