//! SignalWorkflowExecution.

use super::handler::{Handler, Source};
use super::new_run::check_blob;
use crate::event::{Attributes, NewEvent};
use crate::execution::{Execution, find_namespace};
use crate::id::QueueKey;
use crate::mutation::ExecutionTarget;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};
use prost::Message;
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::common::v1::{Header, Link, Payloads, WorkflowExecution};
use steadfast_proto::temporal::enums::v1::{
    EventType, ResourceExhaustedCause, ResourceExhaustedScope,
};
use steadfast_proto::temporal::history::v1::WorkflowExecutionSignaledEventAttributes;
use steadfast_proto::temporal::workflowservice::v1::SignalWorkflowExecutionRequest;

pub(super) struct SignalWorkflowExecution<'a>(pub(super) &'a SignalWorkflowExecutionRequest);

impl Handler for SignalWorkflowExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let namespace = find_namespace(set, &request.namespace)?;
        let limits = set.limits_in(&namespace.name);
        check_blob(
            limits,
            request.input.as_ref().map_or(0, Message::encoded_len),
        )?;
        let named = request.workflow_execution.as_ref();
        let target = ExecutionTarget::of(&request.namespace, named);
        let mut execution = Execution::find(set, &target)?;
        let event_type = EventType::WorkflowExecutionSignaled;
        if let Err(refusal) = check_signal(&execution) {
            let is_repeated = execution.set.follows(Rule::RepeatedRequests)
                && execution.has_request(&request.request_id, event_type)?;
            if !is_repeated {
                return Err(refusal.into());
            }
        }
        let link = execution.link_to_request(&namespace, &request.request_id, event_type);
        let signal = Signal {
            name: &request.signal_name,
            input: request.input.clone(),
            identity: &request.identity,
            header: request.header.clone(),
            request_id: &request.request_id,
            links: request.links.clone(),
            external: None,
        };
        if add_signal(&mut execution, signal)? {
            if !execution.has_started_workflow_task() {
                execution.schedule_workflow_task()?;
            }
            execution.finish()?;
        }
        Ok(Reply::Signaled { link: Some(link) })
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let named = self.0.workflow_execution.as_ref();
        ExecutionTarget::of(&self.0.namespace, named).next_queue(tables)
    }
}

/// Refuses a signal if the run is closed, is about to close, or has reached the limit of signals.
pub(super) fn check_signal(execution: &Execution<'_, '_>) -> Result<(), Refusal> {
    if !planted(Bug::SignalAfterClose) {
        execution.check_open()?;
    }
    if execution.run.close_attempted && execution.has_started_workflow_task() {
        return Err(Refusal::ResourceExhausted {
            cause: ResourceExhaustedCause::BusyWorkflow.into(),
            scope: ResourceExhaustedScope::Namespace.into(),
            message: "workflow operation can not be applied because workflow is closing".to_owned(),
        });
    }
    if execution.run.signal_count >= execution.limits.signals_max {
        let text = "exceeded workflow execution limit for signal events";
        return Err(Refusal::InvalidArgument(text.to_owned()));
    }
    Ok(())
}

#[derive(Debug)]
pub(super) struct Signal<'a> {
    pub(super) name: &'a str,
    pub(super) input: Option<Payloads>,
    pub(super) identity: &'a str,
    pub(super) header: Option<Header>,
    pub(super) request_id: &'a str,
    pub(super) links: Vec<Link>,
    /// The execution that sends the signal; `None` if a client sends it.
    pub(super) external: Option<WorkflowExecution>,
}

/// Adds or buffers the signal's event. Returns false if the run has seen the request id before.
pub(super) fn add_signal(
    execution: &mut Execution<'_, '_>,
    signal: Signal<'_>,
) -> Result<bool, Fault> {
    let event_type = EventType::WorkflowExecutionSignaled;
    let before = execution
        .set
        .find_request(&execution.run.run, signal.request_id, event_type)?;
    let by_run = signal.external.is_some();
    if before.is_some()
        && !planted(Bug::SignalRequestIdIgnored)
        && !(by_run && planted(Bug::MessageDeliveredTwice))
    {
        return Ok(false);
    }
    let attributes = WorkflowExecutionSignaledEventAttributes {
        signal_name: signal.name.to_owned(),
        input: signal.input,
        identity: signal.identity.to_owned(),
        header: signal.header,
        request_id: signal.request_id.to_owned(),
        external_workflow_execution: signal.external,
        ..WorkflowExecutionSignaledEventAttributes::default()
    };
    let event = NewEvent::from(Attributes::WorkflowExecutionSignaledEventAttributes(
        attributes,
    ))
    .with_links(signal.links);
    let event_id = execution.add_or_buffer(event)?;
    execution.remember_request(signal.request_id, event_type, event_id.unwrap_or(0));
    execution.run.signal_count += 1;
    Ok(true)
}
