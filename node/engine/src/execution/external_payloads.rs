//! Counts the payloads that workers keep in external storage. A history holds only references to
//! them, so its own size says nothing about theirs.

use super::Execution;
use crate::event::Attributes;
use crate::proto::Proto;
use crate::rules::Rule;
use steadfast_proto::temporal::common::v1::{Payload, Payloads};
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::update::v1::outcome::Value;

impl Execution<'_, '_> {
    /// Counts the external payloads of an event that the run's history gains.
    pub(super) fn count_external_payloads(&mut self, event: &HistoryEvent) {
        if !self.set.follows(Rule::ExternalPayloads) {
            return;
        }
        let added = &mut self.run.added;
        let mut count = |payloads: &[Payload]| {
            for external in payloads.iter().flat_map(|it| &it.external_payloads) {
                added.external_payload_count += 1;
                let bytes = external.size_bytes.max(0);
                added.external_payload_bytes = added.external_payload_bytes.saturating_add(bytes);
            }
        };
        match &event.attributes {
            Some(Attributes::MarkerRecordedEventAttributes(marker)) => {
                marker.details.values().for_each(|it| count(&it.payloads));
            }
            Some(Attributes::NexusOperationScheduledEventAttributes(it)) => {
                count(it.input.as_slice());
            }
            Some(Attributes::NexusOperationCompletedEventAttributes(it)) => {
                count(it.result.as_slice());
            }
            Some(other) => count(data_of(other).map_or(&[], |it| &it.payloads)),
            None => {}
        }
    }

    /// Lets filters select a closed run by its counts, as on Temporal.
    pub(super) fn list_external_payloads(&mut self) {
        let added = &self.run.added;
        if added.external_payload_count == 0 {
            return;
        }
        for (name, number) in [
            ("TemporalExternalPayloadCount", added.external_payload_count),
            (
                "TemporalExternalPayloadSizeBytes",
                added.external_payload_bytes,
            ),
        ] {
            let metadata = [("encoding", "json/plain"), ("type", "Int")];
            let payload = Payload {
                metadata: metadata.map(|(key, it)| (key.to_owned(), it.into())).into(),
                data: number.to_string().into(),
                ..Payload::default()
            };
            self.run
                .search_attributes
                .insert(name.to_owned(), Proto(payload));
        }
    }
}

/// Returns the input, the result or the details of an event.
fn data_of(attributes: &Attributes) -> Option<&Payloads> {
    use Attributes as A;
    match attributes {
        A::WorkflowExecutionStartedEventAttributes(it) => it.input.as_ref(),
        A::WorkflowExecutionCompletedEventAttributes(it) => it.result.as_ref(),
        A::WorkflowExecutionCanceledEventAttributes(it) => it.details.as_ref(),
        A::WorkflowExecutionTerminatedEventAttributes(it) => it.details.as_ref(),
        A::WorkflowExecutionContinuedAsNewEventAttributes(it) => it.input.as_ref(),
        A::WorkflowExecutionSignaledEventAttributes(it) => it.input.as_ref(),
        A::ActivityTaskScheduledEventAttributes(it) => it.input.as_ref(),
        A::ActivityTaskCompletedEventAttributes(it) => it.result.as_ref(),
        A::ActivityTaskCanceledEventAttributes(it) => it.details.as_ref(),
        A::StartChildWorkflowExecutionInitiatedEventAttributes(it) => it.input.as_ref(),
        A::ChildWorkflowExecutionCompletedEventAttributes(it) => it.result.as_ref(),
        A::ChildWorkflowExecutionCanceledEventAttributes(it) => it.details.as_ref(),
        A::SignalExternalWorkflowExecutionInitiatedEventAttributes(it) => it.input.as_ref(),
        A::WorkflowExecutionUpdateAdmittedEventAttributes(it) => {
            it.request.as_ref()?.input.as_ref()?.args.as_ref()
        }
        A::WorkflowExecutionUpdateAcceptedEventAttributes(it) => {
            it.accepted_request.as_ref()?.input.as_ref()?.args.as_ref()
        }
        A::WorkflowExecutionUpdateCompletedEventAttributes(it) => {
            match it.outcome.as_ref()?.value.as_ref()? {
                Value::Success(result) => Some(result),
                Value::Failure(_) => None,
            }
        }
        _ => None,
    }
}
