//! SignalWithStartWorkflowExecution: signals the running workflow, or starts a new run and signals
//! it.

use super::handler::{Handler, Source};
use super::id_policy::{Decision, Policies, decide};
use super::new_run::{NewRun, check_blob, open_new_run};
use super::signal_workflow_execution::{Signal, add_signal, check_signal};
use super::start_workflow_execution::started_reply;
use super::target;
use crate::execution::{Execution, find_namespace};
use crate::id::{QueueKey, RunRef};
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Namespace, Tables, WriteSet};
use prost::Message;
use steadfast_proto::temporal::enums::v1::{EventType, WorkflowIdConflictPolicy};
use steadfast_proto::temporal::workflowservice::v1::SignalWithStartWorkflowExecutionRequest;

/// The event of a signal that came with the start.
const FIRST_SIGNAL_EVENT_ID: i64 = 2;

pub(super) struct SignalWithStartWorkflowExecution<'a>(
    pub(super) &'a SignalWithStartWorkflowExecutionRequest,
);

impl Handler for SignalWithStartWorkflowExecution<'_> {
    const SOURCE: Source = Source::Call;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let namespace = find_namespace(set, &request.namespace)?;
        check_blob(
            set.limits_in(&namespace.name),
            request
                .signal_input
                .as_ref()
                .map_or(0, Message::encoded_len),
        )?;
        let policies = Policies::with_default(
            request.workflow_id_reuse_policy,
            request.workflow_id_conflict_policy,
            WorkflowIdConflictPolicy::UseExisting,
        )?;
        if policies.conflict == WorkflowIdConflictPolicy::Fail {
            let text = "Invalid WorkflowIDConflictPolicy: WORKFLOW_ID_CONFLICT_POLICY_FAIL is not supported for this operation.";
            return Err(Refusal::InvalidArgument(text.to_owned()).into());
        }
        let new_run = NewRun::of_signal_with_start(set, &namespace, request)?;
        let existing = super::id_policy::find_current_run(set, &namespace, &request.workflow_id)?;
        let mut start_request_id = request.request_id.as_str();
        if let Some(run) = existing.as_deref()
            && set.follows(Rule::RepeatedRequests)
        {
            let event_type = EventType::WorkflowExecutionSignaled;
            if let Some(signaled) = set.find_request(&run.run, &request.request_id, event_type)? {
                let started = run.start_request_id == request.request_id
                    && signaled.event_id == FIRST_SIGNAL_EVENT_ID;
                return Ok(reply(&load(set, &run.run)?, &namespace, request, started));
            }
            // A plain start with the same id has not sent the signal.
            start_request_id = "";
        }
        match decide(existing.as_deref(), start_request_id, policies)? {
            Decision::SameRequest(run) => {
                let execution = load(set, &run)?;
                Ok(reply(&execution, &namespace, request, true))
            }
            Decision::UseExisting(run) => {
                let mut execution = load(set, &run)?;
                execution.check_quarantine()?;
                check_signal(&execution)?;
                let answer = reply(&execution, &namespace, request, false);
                if add_signal(&mut execution, signal(request))? {
                    if !execution.has_started_workflow_task() {
                        // Unlike a plain signal, a signal with start ends a start delay.
                        execution.schedule_first_workflow_task()?;
                    }
                    execution.finish()?;
                }
                Ok(answer)
            }
            Decision::New { terminate } => {
                super::id_policy::require_registered(&namespace)?;
                if let Some(run) = terminate {
                    super::id_policy::terminate_existing(set, &run, &new_run.run_id)?;
                }
                let mut execution = open_new_run(set, new_run)?;
                add_signal(&mut execution, signal(request))?;
                execution.schedule_workflow_task()?;
                execution.check_line_length()?;
                let answer = reply(&execution, &namespace, request, true);
                execution.finish()?;
                Ok(answer)
            }
        }
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let Self(request) = *self;
        let current = target::find_run(tables, &request.namespace, &request.workflow_id, "")?;
        match current.filter(|run| run.close.is_none()) {
            Some(run) => Ok(vec![run.next_queue()]),
            None => target::first_queue(tables, &request.namespace, request.task_queue.as_ref()),
        }
    }
}

fn load<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    run: &RunRef,
) -> Result<Execution<'set, 'tables>, Stop> {
    let found = Execution::load(set, run)?;
    found.ok_or_else(|| Refusal::NotFound("workflow execution not found".to_owned()).into())
}

fn signal(request: &SignalWithStartWorkflowExecutionRequest) -> Signal<'_> {
    Signal {
        name: &request.signal_name,
        input: request.signal_input.clone(),
        identity: &request.identity,
        header: request.header.clone(),
        request_id: &request.request_id,
        links: request.links.clone(),
        external: None,
    }
}

/// Builds the reply. Its link points to the signal's event.
fn reply(
    execution: &Execution<'_, '_>,
    namespace: &Namespace,
    request: &SignalWithStartWorkflowExecutionRequest,
    started: bool,
) -> Reply {
    let mut reply = started_reply(execution, namespace, started, None);
    if let Reply::Started { link, .. } = &mut reply {
        let event_type = EventType::WorkflowExecutionSignaled;
        *link = Some(execution.link_to_request(namespace, &request.request_id, event_type));
    }
    reply
}
