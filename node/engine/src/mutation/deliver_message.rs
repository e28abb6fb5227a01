//! Delivers a message of the outbox to its target. The target's answer is another message. The same
//! mutation deletes the message, so it is applied exactly once. If the mutation is refused, the
//! message stays in the outbox and is delivered later.

mod child_reports;
mod external;
mod find_child;
mod parent;
mod parent_closed;
mod start_child;

pub(super) use find_child::moved_children;

use super::handler::{Handler, Source};
use super::target;
use crate::execution::Execution;
use crate::execution::child;
use crate::id::NamespaceNumber;
use crate::id::{QueueKey, RunRef, TaskKind};
use crate::import::hold::hold_message;
use crate::quarantine;
use crate::read::{self, StoredRun};
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{
    ExternalTarget, Message, MessageBody, MessageRef, Record, Tables, WriteSet, keys, wrong_record,
};
use parent::find_open_parent;
use steadfast_planted::{Bug, planted};

pub(super) struct DeliverMessage<'a>(pub(super) &'a MessageRef);

impl Handler for DeliverMessage<'_> {
    const SOURCE: Source = Source::Duty;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(&message) = *self;
        let key = keys::message_key(message);
        let message = match set.get(&key)?.as_deref() {
            Some(Record::Message(message)) => message.clone(),
            Some(other) => return Err(wrong_record(other).into()),
            None => return Err(Refusal::NotFound("the message was delivered".to_owned()).into()),
        };
        if let Some(to) = other_namespace(set, &message)?
            && hold_message(set, to, &key, || Record::Message(message.clone()))?
        {
            return Ok(Reply::Done);
        }
        if set.follows(Rule::QuarantineRelease) {
            if let Some(run) = find_quarantined(set, &message)? {
                quarantine::hold(set, &run, key, Record::Message(message));
                return Ok(Reply::Done);
            }
        } else if quarantine::contains(set, &message.source)? {
            set.delete(key);
            return Ok(Reply::Done);
        }
        if !planted(Bug::MessageDeliveredTwice) || set.draw()[0].is_multiple_of(2) {
            set.delete(key);
        }
        let (source, initiated) = (message.source, message.initiated_event_id);
        match message.body {
            MessageBody::StartChild(start) => start_child::apply(set, &source, initiated, &start)?,
            MessageBody::ChildStarted {
                parent,
                run_id,
                policy,
            } => child_reports::record_start(set, &source, &parent, initiated, (&run_id, policy))?,
            MessageBody::StartChildFailed { parent, cause } => {
                child_reports::record_start_failure(set, &parent, initiated, cause)?;
            }
            MessageBody::ChildClosed { parent, event } => {
                child_reports::record_close(set, &parent, initiated, event.0)?;
            }
            MessageBody::CloseChildren { after } => {
                parent_closed::close_children(set, &source, after)?
            }
            MessageBody::ParentClosed {
                namespace,
                workflow_id,
                run_id,
                policy,
            } => {
                let child = (namespace, workflow_id.as_str(), run_id.as_str());
                parent_closed::apply(set, &source, initiated, child, policy)?;
            }
            MessageBody::SignalExternal(signal) => {
                external::signal(set, &source, initiated, &signal)?
            }
            MessageBody::RequestCancelExternal(request) => {
                external::request_cancel(set, &source, initiated, &request)?;
            }
            MessageBody::FindChild { below, start } => {
                find_child::apply(set, &source, initiated, below, start)?;
            }
            MessageBody::ExternalResult { to, cause } => {
                external::record_result(set, &to, initiated, cause)?;
            }
        }
        Ok(Reply::Done)
    }

    /// Returns the sender. The messages of a quarantined sender are held, so the outbox can
    /// continue.
    fn run(&self, tables: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        match tables.get(&keys::message_key(*self.0))?.as_deref() {
            Some(Record::Message(message)) => Ok(Some(message.source.clone())),
            Some(_) | None => Ok(None),
        }
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let record = tables.get(&keys::message_key(*self.0))?;
        let Some(Record::Message(message)) = record.as_deref() else {
            return Ok(Vec::new());
        };
        if let MessageBody::StartChild(start) = &message.body {
            let queue = start.initiated.task_queue.as_ref();
            let (kind, name) = (TaskKind::Workflow, queue.map_or("", |queue| &queue.name));
            return Ok(vec![QueueKey::new(start.namespace, kind, name)]);
        }
        Ok(target::next_queue(find_addressee(tables, &message.body)?))
    }
}

/// Returns the namespace to which a message goes, unless that is its sender's.
fn other_namespace(
    set: &WriteSet<'_>,
    message: &Message,
) -> Result<Option<NamespaceNumber>, Fault> {
    let to = match &message.body {
        MessageBody::StartChild(start) => Some(start.namespace),
        MessageBody::ChildStarted { parent, .. }
        | MessageBody::StartChildFailed { parent, .. }
        | MessageBody::ChildClosed { parent, .. } => Some(parent.namespace),
        MessageBody::ExternalResult { to, .. } => Some(to.namespace),
        MessageBody::ParentClosed { namespace, .. } => Some(*namespace),
        MessageBody::SignalExternal(signal) => Some(signal.target.namespace),
        MessageBody::RequestCancelExternal(request) => Some(request.target.namespace),
        MessageBody::FindChild { .. } => {
            child::load(set, &message.source, message.initiated_event_id)?
                .map(|child| child.namespace)
        }
        MessageBody::CloseChildren { .. } => None,
    };
    Ok(to.filter(|to| *to != message.source.namespace))
}

/// Returns the existing run that a message names.
fn find_addressee(tables: &dyn Tables, body: &MessageBody) -> Result<Option<StoredRun>, Fault> {
    match body {
        MessageBody::ChildStarted { parent, .. }
        | MessageBody::StartChildFailed { parent, .. }
        | MessageBody::ChildClosed { parent, .. } => read::run(tables, parent),
        MessageBody::ExternalResult { to, .. } => read::run(tables, to),
        MessageBody::ParentClosed {
            namespace,
            workflow_id,
            ..
        } => read::target::current_run(tables, *namespace, workflow_id),
        MessageBody::SignalExternal(signal) => find_receiver(tables, &signal.target),
        MessageBody::RequestCancelExternal(request) => find_receiver(tables, &request.target),
        MessageBody::StartChild(_)
        | MessageBody::FindChild { .. }
        | MessageBody::CloseChildren { .. } => Ok(None),
    }
}

/// Returns the run that gets a signal or a request to cancel.
fn find_receiver(tables: &dyn Tables, target: &ExternalTarget) -> Result<Option<StoredRun>, Fault> {
    let (workflow_id, run_id) = (&target.workflow_id, &target.run_id);
    Ok(read::resolve(tables, target.namespace, workflow_id, run_id)?.ok())
}

/// Returns the sender or the open receiver of a message, if it is quarantined.
fn find_quarantined(set: &WriteSet<'_>, message: &Message) -> Result<Option<RunRef>, Fault> {
    if quarantine::contains(set, &message.source)? {
        return Ok(Some(message.source.clone()));
    }
    let receiver = if let MessageBody::ChildStarted { parent, .. }
    | MessageBody::ChildClosed { parent, .. } = &message.body
    {
        find_open_parent(set, parent, message.initiated_event_id)?
    } else {
        find_addressee(set, &message.body)?.filter(|run| run.close.is_none())
    };
    Ok(receiver
        .filter(|run| !run.quarantined.is_empty())
        .map(|run| run.run.clone()))
}

/// Returns the run if it can receive messages: it exists, is open, and is not quarantined.
fn load_open_run<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    run: &RunRef,
) -> Result<Option<Execution<'set, 'tables>>, Fault> {
    let found = Execution::load(set, run)?;
    Ok(found.filter(|run| run.is_open() && run.run.quarantined.is_empty()))
}

/// Schedules a workflow task, unless one has started, and writes the run.
fn wake(mut execution: Execution<'_, '_>) -> Result<(), Fault> {
    if !execution.has_started_workflow_task() {
        execution.schedule_workflow_task()?;
    }
    execution.finish()
}
