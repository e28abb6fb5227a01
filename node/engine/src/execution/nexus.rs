//! The run of a workflow as the caller of Nexus operations. Each answer of a handler is an event,
//! and needs a workflow task.

use super::Execution;
use crate::event::{Attributes, NewEvent};
use crate::id::RunRef;
use crate::nexus::caller::{Caller, OperationEnd};
use crate::nexus::stored;
use crate::read::{self, history};
use crate::reply::Fault;
use crate::tables::{NexusCall, NexusOperation, Tables, WriteSet};
use crate::time::{Span, Timestamp};
use steadfast_proto::temporal::common::v1::link::workflow_event::{EventReference, Reference};
use steadfast_proto::temporal::common::v1::link::{Variant, WorkflowEvent};
use steadfast_proto::temporal::common::v1::{Link, Payload};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::failure::v1::{Failure, NexusOperationFailureInfo};
use steadfast_proto::temporal::history::v1 as events;

impl<'tables> Caller<'tables> for Execution<'_, 'tables> {
    fn write_set(&mut self) -> &mut WriteSet<'tables> {
        self.set
    }

    fn run_ref(&self) -> RunRef {
        self.run.run.clone()
    }

    fn operation_started(
        &mut self,
        operation: &NexusOperation,
        at: Timestamp,
        links: Vec<Link>,
    ) -> Result<(), Fault> {
        #[expect(deprecated, reason = "older workers read the token as an id")]
        let started = events::NexusOperationStartedEventAttributes {
            scheduled_event_id: operation.scheduled_event_id,
            operation_id: operation.token.clone(),
            operation_token: operation.token.clone(),
            request_id: operation.request_id.clone(),
        };
        let event = NewEvent::from(Attributes::NexusOperationStartedEventAttributes(started));
        if self.has_started_workflow_task() {
            self.buffer_at(event.with_links(links), at);
        } else {
            self.add_event_at(event.with_links(links), at);
        }
        // If the record lacks the start, the end follows at once. One task tells of both events.
        match stored::get(self.set, &self.run.run, operation.scheduled_event_id)? {
            Some(stored) if stored.started_at.is_some() => self.schedule_workflow_task(),
            Some(_) | None => Ok(()),
        }
    }

    fn cancel_answered(
        &mut self,
        operation: &NexusOperation,
        failure: Option<Failure>,
    ) -> Result<(), Fault> {
        let records = self.limits.nexus.records_cancel_answers;
        let Some(cancel) = operation.cancel.as_ref().filter(|_| records) else {
            return Ok(());
        };
        let (scheduled_event_id, requested_event_id) =
            (operation.scheduled_event_id, cancel.requested_event_id);
        let mut event = NewEvent::from(match failure {
            None => Attributes::NexusOperationCancelRequestCompletedEventAttributes(
                events::NexusOperationCancelRequestCompletedEventAttributes {
                    requested_event_id,
                    workflow_task_completed_event_id: 0,
                    scheduled_event_id,
                },
            ),
            failure @ Some(_) => Attributes::NexusOperationCancelRequestFailedEventAttributes(
                events::NexusOperationCancelRequestFailedEventAttributes {
                    requested_event_id,
                    workflow_task_completed_event_id: 0,
                    failure,
                    scheduled_event_id,
                },
            ),
        });
        event.worker_may_ignore = true;
        self.add_or_buffer(event)?;
        self.schedule_workflow_task()
    }

    fn operation_ended(
        &mut self,
        operation: &NexusOperation,
        end: OperationEnd,
        links: Vec<Link>,
    ) -> Result<(), Fault> {
        let pending = &mut self.run.added.pending_nexus_operations;
        *pending = pending.saturating_sub(1);
        let mut event = NewEvent::from(end_attributes(operation, end));
        if let Attributes::NexusOperationCompletedEventAttributes(_) = event.attributes {
            event.links = links;
        }
        self.add_or_buffer(event)?;
        self.schedule_workflow_task()
    }
}

impl Execution<'_, '_> {
    /// Returns the pending operations. Reads nothing if there are none.
    fn nexus_operations(&self) -> Result<Vec<NexusOperation>, Fault> {
        match self.run.added.pending_nexus_operations {
            0 => Ok(Vec::new()),
            _ => stored::all(self.set, &self.run.run),
        }
    }

    /// Stops the calls and time-outs of a run that closes. As in Temporal, no handler is told.
    pub(super) fn disarm_nexus_operations(&mut self) -> Result<(), Fault> {
        for operation in self.nexus_operations()? {
            stored::disarm(self.set, &self.run.run, &operation);
        }
        Ok(())
    }

    /// Adds the due items and calls that a quarantine has dropped.
    pub(crate) fn repair_nexus_operations(&mut self) -> Result<(), Fault> {
        for operation in self.nexus_operations()? {
            stored::arm(self.set, &self.run.run, &operation);
        }
        Ok(())
    }
}

/// Returns the operation that an event schedules.
pub(crate) fn operation_of(
    scheduled_event_id: i64,
    scheduled_at: Timestamp,
    event: &events::NexusOperationScheduledEventAttributes,
) -> NexusOperation {
    NexusOperation {
        scheduled_event_id,
        endpoint: event.endpoint.clone(),
        endpoint_id: event.endpoint_id.clone(),
        service: event.service.clone(),
        operation: event.operation.clone(),
        request_id: event.request_id.clone(),
        header: event.nexus_header.clone(),
        scheduled_at,
        schedule_to_close: Span::from_proto(event.schedule_to_close_timeout.as_ref()),
        schedule_to_start: Span::from_proto(event.schedule_to_start_timeout.as_ref()),
        start_to_close: Span::from_proto(event.start_to_close_timeout.as_ref()),
        start: NexusCall::default(),
        started_at: None,
        token: String::new(),
        cancel: None,
    }
}

/// Returns the scheduled event id of the operation that an event ends.
pub(crate) fn ended_operation(event: &Attributes) -> Option<i64> {
    match event {
        Attributes::NexusOperationCompletedEventAttributes(end) => Some(end.scheduled_event_id),
        Attributes::NexusOperationFailedEventAttributes(end) => Some(end.scheduled_event_id),
        Attributes::NexusOperationCanceledEventAttributes(end) => Some(end.scheduled_event_id),
        Attributes::NexusOperationTimedOutEventAttributes(end) => Some(end.scheduled_event_id),
        _ => None,
    }
}

/// Returns the input in an operation's Scheduled event, and a link to that event.
pub(crate) fn input_and_links(
    tables: &dyn Tables,
    run: &RunRef,
    operation: &NexusOperation,
) -> Result<(Option<Payload>, Vec<Link>), Fault> {
    let missing = || Fault::Decode("an operation's Scheduled event is gone".to_owned());
    let event_id = operation.scheduled_event_id;
    let namespace = read::namespace::by_number(tables, run.namespace)?.ok_or_else(missing)?;
    let run = read::run(tables, run)?.ok_or_else(missing)?;
    let event = history::decode_events(history::event(tables, &run, event_id)?)?.pop();
    let Some(Attributes::NexusOperationScheduledEventAttributes(scheduled)) =
        event.and_then(|event| event.attributes)
    else {
        return Err(missing());
    };
    let link = Variant::WorkflowEvent(WorkflowEvent {
        namespace: namespace.name.clone(),
        workflow_id: run.run.id.clone(),
        run_id: run.run_id.clone(),
        reference: Some(Reference::EventRef(EventReference {
            event_id,
            event_type: EventType::NexusOperationScheduled.into(),
        })),
    });
    let variant = Some(link);
    Ok((scheduled.input, vec![Link { variant }]))
}

fn end_attributes(operation: &NexusOperation, end: OperationEnd) -> Attributes {
    let (scheduled_event_id, request_id) =
        (operation.scheduled_event_id, operation.request_id.clone());
    let wrapped = |cause| Some(operation_failure(operation, cause));
    match end {
        OperationEnd::Completed(result) => Attributes::NexusOperationCompletedEventAttributes(
            events::NexusOperationCompletedEventAttributes {
                scheduled_event_id,
                result: Some(result),
                request_id,
            },
        ),
        OperationEnd::Failed(cause) => Attributes::NexusOperationFailedEventAttributes(
            events::NexusOperationFailedEventAttributes {
                scheduled_event_id,
                failure: wrapped(cause),
                request_id,
            },
        ),
        OperationEnd::Canceled(cause) => Attributes::NexusOperationCanceledEventAttributes(
            events::NexusOperationCanceledEventAttributes {
                scheduled_event_id,
                failure: wrapped(cause),
                request_id,
            },
        ),
        OperationEnd::TimedOut(cause) => Attributes::NexusOperationTimedOutEventAttributes(
            events::NexusOperationTimedOutEventAttributes {
                scheduled_event_id,
                failure: wrapped(cause),
                request_id,
            },
        ),
    }
}

#[expect(deprecated, reason = "older workers read the token as an id")]
fn operation_failure(operation: &NexusOperation, cause: Failure) -> Failure {
    let info = NexusOperationFailureInfo {
        scheduled_event_id: operation.scheduled_event_id,
        endpoint: operation.endpoint.clone(),
        service: operation.service.clone(),
        operation: operation.operation.clone(),
        operation_id: operation.token.clone(),
        operation_token: operation.token.clone(),
    };
    Failure {
        message: "nexus operation completed unsuccessfully".to_owned(),
        cause: Some(Box::new(cause)),
        failure_info: Some(FailureInfo::NexusOperationExecutionFailureInfo(info)),
        ..Failure::default()
    }
}
