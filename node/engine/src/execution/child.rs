//! Children of a run, and the reports of a run to its parent.

pub(crate) mod table {
    crate::transition::transitions! { "child":
        INITIATED: "-" => "initiated", "START_CHILD_WORKFLOW_EXECUTION", "Initiated";
        RESTORED: "-" => "initiated", "a reset to a point where nothing was heard of it", "";
        RESTORED_STARTED: "-" => "started", "a reset to a point where it runs", "";
        STARTED: "initiated" => "started", "it runs", "Started";
        START_FAILED: "initiated" => "-", "it can't be started", "StartFailed";
        CLOSED: "initiated" | "started" => "-", "the last run of its chain closes", "Completed, Failed, TimedOut, Canceled or Terminated";
        FOLLOWS: "started" => "started", "its parent closes: it follows its policy", "";
        LEFT: "initiated" | "started" => "the same", "its parent closes, and its policy is to go on, or its start is not known yet", "";
    }
}

use super::Execution;
use super::find::namespace_by_number;
use crate::event::{Attributes, NewEvent};
use crate::id::RunRef;
use crate::proto::Proto;
use crate::read;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Child, MessageBody, ParentRef, Record, Run, StartChild, WriteSet, keys};
use crate::transition::ABSENT;
use steadfast_proto::temporal::common::v1::{WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::history::v1::{
    ChildWorkflowExecutionCanceledEventAttributes, ChildWorkflowExecutionCompletedEventAttributes,
    ChildWorkflowExecutionFailedEventAttributes, ChildWorkflowExecutionStartedEventAttributes,
    ChildWorkflowExecutionTerminatedEventAttributes, ChildWorkflowExecutionTimedOutEventAttributes,
    StartChildWorkflowExecutionFailedEventAttributes, WorkflowExecutionStartedEventAttributes,
};

/// Writes parent and root into a started event.
pub(crate) fn set_parent_fields(
    set: &WriteSet<'_>,
    parent: &ParentRef,
    started: &mut WorkflowExecutionStartedEventAttributes,
) -> Result<(), Fault> {
    // If the parent's namespace was purged, its name and id stay empty.
    let namespace = set.namespace(parent.run.namespace)?;
    started.parent_workflow_namespace = namespace
        .as_ref()
        .map(|namespace| namespace.name.clone())
        .unwrap_or_default();
    started.parent_workflow_namespace_id =
        namespace.map(|namespace| namespace.id).unwrap_or_default();
    started.parent_workflow_execution = Some(WorkflowExecution {
        workflow_id: parent.run.id.clone(),
        run_id: parent.run_id.clone(),
    });
    started.parent_initiated_event_id = parent.initiated_event_id;
    started.root_workflow_execution = Some(WorkflowExecution {
        workflow_id: parent.root.0.clone(),
        run_id: parent.root.1.clone(),
    });
    Ok(())
}

/// Returns a pending child of a run.
pub(crate) fn load(
    set: &WriteSet<'_>,
    run: &RunRef,
    initiated_event_id: i64,
) -> Result<Option<Box<Child>>, Fault> {
    let key = keys::child_key(run, initiated_event_id);
    match set.get(&key)?.as_deref() {
        Some(Record::Child(child)) => Ok(Some(child.clone())),
        Some(other) => Err(crate::tables::wrong_record(other)),
        None => Ok(None),
    }
}

impl Execution<'_, '_> {
    /// Workflow id and run id of the root: the run itself when it has no parent.
    pub(crate) fn root(&self) -> (String, String) {
        match self.run.parent.as_ref() {
            Some(parent) => parent.root.clone(),
            None => (self.run.run.id.clone(), self.run.run_id.clone()),
        }
    }

    /// Returns a pending child.
    pub(crate) fn child(&self, initiated_event_id: i64) -> Result<Option<Box<Child>>, Fault> {
        load(self.set, &self.run.run, initiated_event_id)
    }

    /// Adds a pending child and requests its start.
    pub(crate) fn initiate_child(&mut self, child: Child, start: StartChild) {
        let initiated_event_id = child.initiated_event_id;
        self.set.record_transition(&table::INITIATED, ABSENT);
        table::INITIATED.assert_enters(child.state_name());
        self.add_child(child);
        self.send(initiated_event_id, MessageBody::StartChild(Box::new(start)));
    }

    /// Adds a pending child.
    pub(super) fn add_child(&mut self, child: Child) {
        self.run.pending_children += 1;
        self.put_child(Box::new(child));
    }

    fn put_child(&mut self, child: Box<Child>) {
        let key = keys::child_key(&self.run.run, child.initiated_event_id);
        self.set.put(key, Record::Child(child));
    }

    fn remove_child(&mut self, child: &Child) {
        let key = keys::child_key(&self.run.run, child.initiated_event_id);
        self.set.delete(key);
        self.run.pending_children = self.run.pending_children.saturating_sub(1);
    }

    /// Records the start of a child. Returns the event's id; 0 if the event is buffered.
    pub(crate) fn record_child_started(
        &mut self,
        mut child: Box<Child>,
        run_id: &str,
    ) -> Result<i64, Fault> {
        self.set
            .record_transition(&table::STARTED, child.state_name());
        run_id.clone_into(&mut child.run_id);
        table::STARTED.assert_enters(child.state_name());
        let started = ChildWorkflowExecutionStartedEventAttributes {
            namespace: child.namespace_name.clone(),
            namespace_id: child.namespace_id.clone(),
            initiated_event_id: child.initiated_event_id,
            workflow_execution: Some(WorkflowExecution {
                workflow_id: child.workflow_id.clone(),
                run_id: run_id.to_owned(),
            }),
            workflow_type: Some(WorkflowType {
                name: child.workflow_type.clone(),
            }),
            header: child.header.take().map(|header| header.0),
        };
        let started = Attributes::ChildWorkflowExecutionStartedEventAttributes(started);
        let event_id = self.add_or_buffer(started)?.unwrap_or(0);
        child.started_event_id = event_id;
        self.put_child(child);
        Ok(event_id)
    }

    /// Stores the id that a child's started event got when the buffer was flushed.
    pub(super) fn set_child_started_event_id(
        &mut self,
        initiated_event_id: i64,
        event_id: i64,
    ) -> Result<(), Fault> {
        if let Some(mut child) = self.child(initiated_event_id)? {
            child.started_event_id = event_id;
            self.put_child(child);
        }
        Ok(())
    }

    /// Records that a child could not be started.
    #[expect(deprecated, reason = "Temporal still echoes `control`")]
    pub(crate) fn record_child_start_failed(
        &mut self,
        child: Box<Child>,
        cause: i32,
    ) -> Result<(), Fault> {
        self.remove_child(&child);
        self.set
            .record_transition(&table::START_FAILED, child.state_name());
        let failed = StartChildWorkflowExecutionFailedEventAttributes {
            namespace: child.namespace_name,
            namespace_id: child.namespace_id,
            workflow_id: child.workflow_id,
            workflow_type: Some(WorkflowType {
                name: child.workflow_type,
            }),
            cause,
            control: child.control,
            initiated_event_id: child.initiated_event_id,
            ..StartChildWorkflowExecutionFailedEventAttributes::default()
        };
        self.add_or_buffer(Attributes::StartChildWorkflowExecutionFailedEventAttributes(failed))?;
        Ok(())
    }

    /// Records that the last run of a child closed. `event` still lacks the started event's id.
    pub(crate) fn record_child_closed(
        &mut self,
        child: &Child,
        mut event: Attributes,
    ) -> Result<(), Fault> {
        let mut own_started_event_id = child.started_event_id;
        if child.run_id.is_empty() && self.set.follows(Rule::ChildrenFollowResets) {
            // After a reset, the end can come first. SDKs cannot replay an end without a start.
            let last = closed_run_of(&event).map_or("", |closed| &closed.run_id);
            let run = read::resolve(self.set, child.namespace, &child.workflow_id, last)?;
            let first = run.as_ref().map_or(last, |run| &run.first_execution_run_id);
            own_started_event_id = self.record_child_started(Box::new(child.clone()), first)?;
        }
        self.remove_child(child);
        self.set
            .record_transition(&table::CLOSED, child.state_name());
        if let Some(started_event_id) = started_event_id_of(&mut event) {
            *started_event_id = own_started_event_id;
        }
        self.add_or_buffer(event)?;
        Ok(())
    }

    /// Sends the messages of a closing run: to its parent when no run follows, and to its children.
    /// Sends none to a parent or children that the new run of a reset takes over.
    pub(super) fn send_close_messages(
        &mut self,
        closing: &Attributes,
        new_execution_run_id: &str,
    ) -> Result<(), Fault> {
        if let Some(parent) = self.run.parent.clone()
            && new_execution_run_id.is_empty()
            && !self.leaves_parent
            && let Some(event) =
                event_for_parent(self.set, &self.run, parent.initiated_event_id, closing)?
        {
            let event = Proto(NewEvent::from(event).into_event(0, self.set.now));
            let body = MessageBody::ChildClosed {
                parent: parent.run,
                event: Box::new(event),
            };
            self.send(parent.initiated_event_id, body);
        }
        if self.run.pending_children > 0 && !self.leaves_children {
            self.run.closes_children = true;
            self.send(0, MessageBody::CloseChildren { after: 0 });
        }
        Ok(())
    }
}

/// Converts the closing event of a child's last run into the event for its parent.
#[expect(
    clippy::too_many_lines,
    reason = "one match, an arm for each way to close"
)]
pub(crate) fn event_for_parent(
    set: &WriteSet<'_>,
    run: &Run,
    initiated_event_id: i64,
    closing: &Attributes,
) -> Result<Option<Attributes>, Fault> {
    let own = namespace_by_number(set, run.run.namespace)?;
    let (namespace, namespace_id) = (own.name.clone(), own.id.clone());
    let workflow_execution = Some(WorkflowExecution {
        workflow_id: run.run.id.clone(),
        run_id: run.run_id.clone(),
    });
    let workflow_type = Some(WorkflowType {
        name: run.workflow_type.clone(),
    });
    let started_event_id = 0;
    Ok(match closing {
        Attributes::WorkflowExecutionCompletedEventAttributes(completed) => {
            Some(Attributes::ChildWorkflowExecutionCompletedEventAttributes(
                ChildWorkflowExecutionCompletedEventAttributes {
                    result: completed.result.clone(),
                    namespace,
                    namespace_id,
                    workflow_execution,
                    workflow_type,
                    initiated_event_id,
                    started_event_id,
                },
            ))
        }
        Attributes::WorkflowExecutionFailedEventAttributes(failed) => {
            Some(Attributes::ChildWorkflowExecutionFailedEventAttributes(
                ChildWorkflowExecutionFailedEventAttributes {
                    failure: failed.failure.clone(),
                    retry_state: failed.retry_state,
                    namespace,
                    namespace_id,
                    workflow_execution,
                    workflow_type,
                    initiated_event_id,
                    started_event_id,
                },
            ))
        }
        Attributes::WorkflowExecutionTimedOutEventAttributes(timed_out) => {
            Some(Attributes::ChildWorkflowExecutionTimedOutEventAttributes(
                ChildWorkflowExecutionTimedOutEventAttributes {
                    retry_state: timed_out.retry_state,
                    namespace,
                    namespace_id,
                    workflow_execution,
                    workflow_type,
                    initiated_event_id,
                    started_event_id,
                },
            ))
        }
        Attributes::WorkflowExecutionCanceledEventAttributes(canceled) => {
            Some(Attributes::ChildWorkflowExecutionCanceledEventAttributes(
                ChildWorkflowExecutionCanceledEventAttributes {
                    details: canceled.details.clone(),
                    namespace,
                    namespace_id,
                    workflow_execution,
                    workflow_type,
                    initiated_event_id,
                    started_event_id,
                },
            ))
        }
        Attributes::WorkflowExecutionTerminatedEventAttributes(_) => {
            Some(Attributes::ChildWorkflowExecutionTerminatedEventAttributes(
                ChildWorkflowExecutionTerminatedEventAttributes {
                    namespace,
                    namespace_id,
                    workflow_execution,
                    workflow_type,
                    initiated_event_id,
                    started_event_id,
                },
            ))
        }
        // No other event closes a chain.
        _ => None,
    })
}

/// Returns the run that a child's closing event names.
fn closed_run_of(event: &Attributes) -> Option<&WorkflowExecution> {
    match event {
        Attributes::ChildWorkflowExecutionCompletedEventAttributes(end) => {
            end.workflow_execution.as_ref()
        }
        Attributes::ChildWorkflowExecutionFailedEventAttributes(end) => {
            end.workflow_execution.as_ref()
        }
        Attributes::ChildWorkflowExecutionTimedOutEventAttributes(end) => {
            end.workflow_execution.as_ref()
        }
        Attributes::ChildWorkflowExecutionCanceledEventAttributes(end) => {
            end.workflow_execution.as_ref()
        }
        Attributes::ChildWorkflowExecutionTerminatedEventAttributes(end) => {
            end.workflow_execution.as_ref()
        }
        _ => None,
    }
}

/// Returns the field of a child's closing event that holds the started event's id.
pub(super) fn started_event_id_of(event: &mut Attributes) -> Option<&mut i64> {
    match event {
        Attributes::ChildWorkflowExecutionCompletedEventAttributes(end) => {
            Some(&mut end.started_event_id)
        }
        Attributes::ChildWorkflowExecutionFailedEventAttributes(end) => {
            Some(&mut end.started_event_id)
        }
        Attributes::ChildWorkflowExecutionTimedOutEventAttributes(end) => {
            Some(&mut end.started_event_id)
        }
        Attributes::ChildWorkflowExecutionCanceledEventAttributes(end) => {
            Some(&mut end.started_event_id)
        }
        Attributes::ChildWorkflowExecutionTerminatedEventAttributes(end) => {
            Some(&mut end.started_event_id)
        }
        _ => None,
    }
}

/// Returns the initiated event's id from a child's closing event.
pub(super) fn initiated_event_id_of(event: &Attributes) -> Option<i64> {
    match event {
        Attributes::ChildWorkflowExecutionCompletedEventAttributes(end) => {
            Some(end.initiated_event_id)
        }
        Attributes::ChildWorkflowExecutionFailedEventAttributes(end) => {
            Some(end.initiated_event_id)
        }
        Attributes::ChildWorkflowExecutionTimedOutEventAttributes(end) => {
            Some(end.initiated_event_id)
        }
        Attributes::ChildWorkflowExecutionCanceledEventAttributes(end) => {
            Some(end.initiated_event_id)
        }
        Attributes::ChildWorkflowExecutionTerminatedEventAttributes(end) => {
            Some(end.initiated_event_id)
        }
        _ => None,
    }
}
