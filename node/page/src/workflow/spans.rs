//! Joins the events that belong together, such as the schedule, start and end of an activity.

use crate::address::{self, Address};
use crate::parts::Tone;
use crate::visit::Visit;
use crate::{payload, time};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Is;
use steadfast_proto::temporal::update::v1::outcome::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Activity,
    Timer,
    Child,
    Operation,
    Update,
    Signal,
    Marker,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Completed,
    Fired,
    Received,
    Recorded,
    Failed,
    TimedOut,
    Canceled,
    Terminated,
}

impl Outcome {
    pub(super) fn tone(self) -> Tone {
        match self {
            Self::Completed | Self::Fired => Tone::Good,
            Self::Failed | Self::TimedOut => Tone::Bad,
            Self::Terminated => Tone::Warning,
            Self::Received | Self::Recorded | Self::Canceled => Tone::Neutral,
        }
    }
}

#[derive(Debug)]
pub(super) struct Span<'a> {
    pub(super) kind: Kind,
    pub(super) name: &'a str,
    /// What the workflow has written about it, or the empty text.
    pub(super) summary: String,
    /// The id that the workflow gave to an activity.
    pub(super) activity_id: &'a str,
    pub(super) begin_ms: i64,
    /// When the last attempt of an activity started.
    pub(super) started_ms: Option<i64>,
    pub(super) attempt: i32,
    /// When a timer fires.
    pub(super) due_ms: Option<i64>,
    /// The namespace and the run of a child that has started.
    pub(super) child: Option<(&'a str, &'a WorkflowExecution)>,
    pub(super) end: Option<(Outcome, i64)>,
}

impl Span<'_> {
    /// Returns the page of a child.
    pub(super) fn link(&self, visit: &Visit) -> Option<Address> {
        let (namespace, run) = self.child?;
        let link = visit.run_link(address::WORKFLOW, run);
        Some(if namespace.is_empty() {
            link
        } else {
            link.with("namespace", namespace)
        })
    }
}

/// The spans by the id of their first event.
pub(super) type Spans<'a> = BTreeMap<i64, Span<'a>>;

/// Takes events in the order of their ids. Ignores those whose span began before the first.
pub(super) fn of(events: &[HistoryEvent]) -> Spans<'_> {
    let mut spans = Spans::new();
    for event in events {
        let Some(attributes) = &event.attributes else {
            continue;
        };
        let at_ms = time::instant(event.event_time).unwrap_or_default();
        if let Some(span) = begin(attributes, at_ms) {
            let summary = event
                .user_metadata
                .as_ref()
                .and_then(|it| it.summary.as_ref());
            let summary = summary.map(payload::unquoted).unwrap_or_default();
            spans.insert(event.event_id, Span { summary, ..span });
        }
        let Some((first_id, outcome)) = continuation(attributes) else {
            continue;
        };
        let Some(span) = spans.get_mut(&first_id) else {
            continue;
        };
        span.end = outcome.map(|outcome| (outcome, at_ms));
        if let Is::ActivityTaskStartedEventAttributes(it) = attributes {
            (span.started_ms, span.attempt) = (Some(at_ms), it.attempt);
        } else if let Is::ChildWorkflowExecutionStartedEventAttributes(it) = attributes {
            span.child = it
                .workflow_execution
                .as_ref()
                .map(|run| (&*it.namespace, run));
        }
    }
    spans
}

/// Returns the span that an event begins.
pub(super) fn begin(attributes: &Is, begin_ms: i64) -> Option<Span<'_>> {
    let span = |kind, name| Span {
        kind,
        name,
        summary: String::new(),
        activity_id: "",
        begin_ms,
        started_ms: None,
        attempt: 1,
        due_ms: None,
        child: None,
        end: None,
    };
    Some(match attributes {
        Is::ActivityTaskScheduledEventAttributes(it) => Span {
            activity_id: &it.activity_id,
            ..span(Kind::Activity, &it.activity_type.as_ref()?.name)
        },
        Is::TimerStartedEventAttributes(it) => Span {
            due_ms: Some(begin_ms + time::length(it.start_to_fire_timeout)),
            ..span(Kind::Timer, &it.timer_id)
        },
        Is::StartChildWorkflowExecutionInitiatedEventAttributes(it) => {
            span(Kind::Child, &it.workflow_id)
        }
        Is::NexusOperationScheduledEventAttributes(it) => span(Kind::Operation, &it.operation),
        Is::WorkflowExecutionUpdateAcceptedEventAttributes(it) => {
            let input = it
                .accepted_request
                .as_ref()
                .and_then(|it| it.input.as_ref());
            span(
                Kind::Update,
                input.map_or(&it.protocol_instance_id, |input| &input.name),
            )
        }
        Is::WorkflowExecutionSignaledEventAttributes(it) => Span {
            end: Some((Outcome::Received, begin_ms)),
            ..span(Kind::Signal, &it.signal_name)
        },
        Is::MarkerRecordedEventAttributes(it) => {
            let outcome = if it.failure.is_some() {
                Outcome::Failed
            } else {
                Outcome::Recorded
            };
            Span {
                end: Some((outcome, begin_ms)),
                ..span(Kind::Marker, &it.marker_name)
            }
        }
        _ => return None,
    })
}

/// Returns the first event of the span that an event continues, and the outcome if it ends it.
pub(super) fn continuation(attributes: &Is) -> Option<(i64, Option<Outcome>)> {
    use Outcome::{Canceled, Completed, Failed, Fired, Terminated, TimedOut};
    let (first_id, outcome) = match attributes {
        Is::ActivityTaskStartedEventAttributes(it) => return Some((it.scheduled_event_id, None)),
        Is::ActivityTaskCompletedEventAttributes(it) => (it.scheduled_event_id, Completed),
        Is::ActivityTaskFailedEventAttributes(it) => (it.scheduled_event_id, Failed),
        Is::ActivityTaskTimedOutEventAttributes(it) => (it.scheduled_event_id, TimedOut),
        Is::ActivityTaskCanceledEventAttributes(it) => (it.scheduled_event_id, Canceled),
        Is::NexusOperationStartedEventAttributes(it) => return Some((it.scheduled_event_id, None)),
        Is::NexusOperationCompletedEventAttributes(it) => (it.scheduled_event_id, Completed),
        Is::NexusOperationFailedEventAttributes(it) => (it.scheduled_event_id, Failed),
        Is::NexusOperationTimedOutEventAttributes(it) => (it.scheduled_event_id, TimedOut),
        Is::NexusOperationCanceledEventAttributes(it) => (it.scheduled_event_id, Canceled),
        Is::TimerFiredEventAttributes(it) => (it.started_event_id, Fired),
        Is::TimerCanceledEventAttributes(it) => (it.started_event_id, Canceled),
        Is::ChildWorkflowExecutionStartedEventAttributes(it) => {
            return Some((it.initiated_event_id, None));
        }
        Is::StartChildWorkflowExecutionFailedEventAttributes(it) => (it.initiated_event_id, Failed),
        Is::ChildWorkflowExecutionCompletedEventAttributes(it) => {
            (it.initiated_event_id, Completed)
        }
        Is::ChildWorkflowExecutionFailedEventAttributes(it) => (it.initiated_event_id, Failed),
        Is::ChildWorkflowExecutionCanceledEventAttributes(it) => (it.initiated_event_id, Canceled),
        Is::ChildWorkflowExecutionTimedOutEventAttributes(it) => (it.initiated_event_id, TimedOut),
        Is::ChildWorkflowExecutionTerminatedEventAttributes(it) => {
            (it.initiated_event_id, Terminated)
        }
        Is::WorkflowExecutionUpdateCompletedEventAttributes(it) => {
            match it
                .outcome
                .as_ref()
                .and_then(|outcome| outcome.value.as_ref())
            {
                Some(Value::Failure(_)) => (it.accepted_event_id, Failed),
                Some(Value::Success(_)) | None => (it.accepted_event_id, Completed),
            }
        }
        _ => return None,
    };
    Some((first_id, Some(outcome)))
}
