//! Rebuilds a run from the events and the description that another cluster has given.
//!
//! The replay is that of a reset. Unlike a reset, an import adds no event, keeps attempts and
//! deadlines, and tells nobody of an end that the events hold.

mod check;
mod pending;
mod task;

pub(crate) use check::{Outline, check};

use super::activity::imported::transitions_before;
use super::open::new_run;
use super::reset::replay::Pending;
use super::reset_points::carried_reset_points;
use super::{Execution, Opening};
use crate::deployment::{self, VersionId};
use crate::event::Attributes;
use crate::id::{NamespaceNumber, RunRef};
use crate::import::{decode, invalid, time};
use crate::read::namespace::by_name;
use crate::read::target::locate;
use crate::reply::{Fault, Stop};
use crate::search_attribute::removes_attribute;
use crate::tables::large_part::MEMO;
use crate::tables::{
    CloseState, ParentRef, PauseFields, Record, RoutingTarget, Run, WriteSet, keys,
};
use crate::time::Timestamp;
use crate::visibility::stored_form;
use bytes::Bytes;
use std::sync::Arc;
use steadfast_proto::internal::admin::v1::ImportWorkflow;
use steadfast_proto::temporal::enums::v1::{EventType, WorkflowExecutionStatus as Status};
use steadfast_proto::temporal::history::v1::{
    History, HistoryEvent, WorkflowExecutionPausedEventAttributes,
    WorkflowExecutionStartedEventAttributes,
};
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionVersioningInfo;
use steadfast_proto::temporal::workflowservice::v1::DescribeWorkflowExecutionResponse as Description;

/// A run as its source has it. [`check`] has accepted its events.
#[derive(Debug)]
pub(crate) struct Original<'a> {
    pub(crate) run: RunRef,
    pub(crate) run_id: &'a str,
    pub(crate) given: &'a ImportWorkflow,
    pub(crate) parts: &'a [Bytes],
    pub(crate) buffered: Vec<HistoryEvent>,
    /// `None` for a file.
    pub(crate) described: Option<&'a Description>,
    pub(crate) started_at: Timestamp,
    pub(crate) closed_at: Option<Timestamp>,
    pub(crate) outline: &'a Outline,
}

/// Writes the run with all its records, except for its retention.
pub(crate) fn rebuild(set: &mut WriteSet<'_>, mut original: Original<'_>) -> Result<(), Stop> {
    if let Some(info) = original
        .described
        .and_then(|it| it.workflow_execution_info.as_ref())
    {
        original.outline.compare(info)?;
    }
    let mut execution = open(set, &original)?;
    let mut pending = Pending::default();
    for part in original.parts {
        for event in decode::<History>(execution.set, part)?.events {
            if execution
                .batch
                .last()
                .is_some_and(|last| ends_batch(last, &event))
            {
                execution.write_imported_batch();
            }
            execution.replay_imported(event.clone(), &mut pending)?;
            execution.batch.push(event);
        }
        execution.write_imported_batch();
    }
    execution.run.next_event_id = original.outline.last_event_id + 1;
    for event in std::mem::take(&mut original.buffered) {
        let event = check::as_buffered(event);
        execution.replay_imported(event.clone(), &mut pending)?;
        execution.buffer_event(event);
    }
    if let Some(described) = original.described {
        execution.take_description(described);
    }
    if let (Some(close), Some(at)) = (&original.outline.close, original.closed_at) {
        execution.end_versioning();
        execution.run.status = close.status.into();
        execution.run.close = Some(CloseState {
            at,
            new_execution_run_id: close.next_run_id.clone(),
            event_id: original.outline.last_event_id,
        });
        execution.end_updates()?;
    }
    execution.take_workflow_task(&original, &pending)?;
    execution.take_pending(&original, pending)?;
    execution.note_reset_of(&original.outline.base_run_id)?;
    // A run from a file is only opened to be read.
    if execution.is_open() && original.outline.has_had_task && original.described.is_some() {
        execution.take_place_at_once()?;
    }
    execution.write_row()?;
    execution.store();
    Ok(())
}

/// A reset forks a history between two batches, while a workflow task is pending.
fn ends_batch(last: &HistoryEvent, next: &HistoryEvent) -> bool {
    use EventType::*;
    matches!(
        (last.event_type(), next.event_type()),
        (WorkflowTaskStarted, _) | (_, WorkflowTaskFailed | WorkflowTaskTimedOut)
    ) || last.event_type() == WorkflowTaskScheduled && next.event_type() != WorkflowTaskStarted
}

fn open<'set, 'tables>(
    set: &'set mut WriteSet<'tables>,
    original: &Original<'_>,
) -> Result<Execution<'set, 'tables>, Stop> {
    let first = original.outline.first.clone();
    let Some(Attributes::WorkflowExecutionStartedEventAttributes(mut started)) = first.attributes
    else {
        unreachable!("the check has found the started event")
    };
    let run_id = original.run_id.to_ascii_lowercase();
    for id in [
        &mut started.first_execution_run_id,
        &mut started.original_execution_run_id,
    ] {
        if id.is_empty() {
            id.clone_from(&run_id);
        }
    }
    started.attempt = started.attempt.clamp(1, i32::MAX / 2);
    let extended = original
        .described
        .and_then(|it| it.workflow_extended_info.as_ref());
    let mut requests = extended.into_iter().flat_map(|it| &it.request_id_infos);
    let start = requests.find(|(_, it)| it.event_type() == EventType::WorkflowExecutionStarted);
    let opening = Opening {
        run: original.run.clone(),
        run_id,
        request_id: start.map(|(id, _)| id.clone()).unwrap_or_default(),
        parent: parent_of(set, original, &started)?,
        started,
        user_metadata: first.user_metadata,
        links: first.links,
        schedule: None,
    };
    let mut run = Box::new(new_run(&opening, original.started_at, true));
    run.original_started_at = time(first.event_time.as_ref()).unwrap_or(original.started_at);
    let mut execution = Execution::new(set, run)?;
    execution.is_new = true;
    // The source has promised these callbacks, whatever the setting is here.
    if original
        .described
        .is_some_and(|it| !it.callbacks.is_empty())
    {
        Arc::make_mut(&mut execution.limits).callbacks.on_updates = true;
    }
    execution.begin_versioning()?;
    execution.as_of(original.started_at, |execution| {
        execution.add_callbacks(&opening.request_id, &opening.started.completion_callbacks);
    });
    execution.remember_request(&opening.request_id, EventType::WorkflowExecutionStarted, 1);
    Ok(execution)
}

/// The parent may not be here yet, so its number stays 0. It finds the child after the release.
fn parent_of(
    set: &WriteSet<'_>,
    original: &Original<'_>,
    started: &WorkflowExecutionStartedEventAttributes,
) -> Result<Option<ParentRef>, Stop> {
    let Some(parent) = started.parent_workflow_execution.clone() else {
        return Ok(None);
    };
    let name = &started.parent_workflow_namespace;
    let namespace = match by_name(set, name)? {
        Some(found) => found.number,
        None if name.is_empty() || original.described.is_none() => original.run.namespace,
        None if original.closed_at.is_some() => NamespaceNumber(0),
        None => {
            return Err(invalid(format!(
                "its parent is in the namespace {name:.300}; import that one too"
            )));
        }
    };
    let root = started.root_workflow_execution.as_ref().unwrap_or(&parent);
    Ok(Some(ParentRef {
        root: (root.workflow_id.clone(), root.run_id.clone()),
        run: RunRef::workflow(namespace, parent.workflow_id, 0),
        run_id: parent.run_id,
        initiated_event_id: started.parent_initiated_event_id,
    }))
}

/// Pauses an open run from a file, so that no worker repeats its work.
pub(crate) fn pause(set: &mut WriteSet<'_>, run: &RunRef) -> Result<(), Stop> {
    let execution = Execution::load(set, run)?.expect("the run was just stored");
    execution.pause(WorkflowExecutionPausedEventAttributes {
        identity: "steadfast import".to_owned(),
        reason: "imported from a file".to_owned(),
        request_id: String::new(),
    })
}

impl Execution<'_, '_> {
    fn as_of<T>(&mut self, at: Timestamp, change: impl FnOnce(&mut Self) -> T) -> T {
        let now = std::mem::replace(&mut self.set.now, at);
        let result = change(self);
        self.set.now = now;
        result
    }

    fn write_imported_batch(&mut self) {
        self.set.uncounted += 1;
        self.write_batches();
    }

    fn replay_imported(&mut self, event: HistoryEvent, pending: &mut Pending) -> Result<(), Stop> {
        let (id, at) = (
            event.event_id,
            time(event.event_time.as_ref()).unwrap_or_default(),
        );
        match self.as_of(at, |execution| execution.replay(event, pending)) {
            _ if self.set.is_full() => Err(invalid(format!(
                "event {id}: the run has more updates and callbacks than an import can take"
            ))),
            Err(Fault::Decode(text)) => Err(invalid(format!("event {id}: {text}"))),
            result => Ok(result?),
        }
    }

    /// Takes what the events do not say, or say less exactly.
    fn take_description(&mut self, described: &Description) {
        let info = described
            .workflow_execution_info
            .clone()
            .unwrap_or_default();
        let (run, extended) = (&mut *self.run, described.workflow_extended_info.as_ref());
        run.times.execution_at =
            time(info.execution_time.as_ref()).unwrap_or(run.times.execution_at);
        run.state_transitions = transitions_before(info.state_transition_count) + 1;
        run.search_attributes = stored_form(info.search_attributes.as_ref());
        // Temporal also describes the attributes that were cleared.
        run.search_attributes
            .retain(|_, value| !removes_attribute(value));
        if let Some(memo) = &info.memo {
            MEMO.replace(run, Some(memo.clone()));
        }
        run.reset_points = carried_reset_points(info.auto_reset_points.as_ref());
        for own in run
            .reset_points
            .iter_mut()
            .filter(|point| point.run_id == run.run_id)
        {
            own.run_id.clear();
        }
        if let Some(priority) = info.priority.clone() {
            run.priority = Some(priority.into());
        }
        if let Some(extended) = extended {
            run.times.execution_expires_at =
                time(extended.execution_expiration_time.as_ref()).unwrap_or_default();
            run.times.run_expires_at =
                time(extended.run_expiration_time.as_ref()).unwrap_or_default();
            run.original_started_at =
                time(extended.original_start_time.as_ref()).unwrap_or(run.original_started_at);
            run.reset_run_id.clone_from(&extended.reset_run_id);
        }
        let pause = extended.and_then(|it| it.pause_info.clone());
        // A closed run keeps its pause. An open one has it only with its status.
        if info.status() == Status::Paused || pause.is_some() && info.status() != Status::Running {
            let pause = pause.unwrap_or_default();
            run.status = Status::Paused.into();
            run.added.pause = Some(PauseFields {
                at: time(pause.paused_time.as_ref()).unwrap_or(self.set.now).0,
                identity: pause.identity,
                reason: pause.reason,
                ..PauseFields::default()
            });
        }
        if let Some(shown) = &info.versioning_info {
            let before = run.behavior();
            take_versioning(run, shown);
            deployment::set_pinned(self.set, &run.run, before.pin(), run.behavior().pin());
        }
    }

    /// The base may have been copied before the reset, and is not copied again if it was closed.
    fn note_reset_of(&mut self, base_run_id: &str) -> Result<(), Fault> {
        let own = &self.run.run;
        if let Some((base, _)) = locate(self.set, own.kind, own.namespace, &own.id, base_run_id)?
            && let Some(mut base) = self
                .set
                .run(&base)?
                .filter(|base| base.run.number < own.number)
        {
            base.reset_run_id.clone_from(&self.run.run_id);
            self.set.put(keys::run_key(&base.run), Record::Run(base));
        }
        Ok(())
    }
}

fn take_versioning(run: &mut Run, shown: &WorkflowExecutionVersioningInfo) {
    let valid = |version: Option<&_>| {
        version
            .map(VersionId::from_proto)
            .filter(|it| it.check().is_ok())
    };
    let versioning = run.versioning_mut();
    versioning.behavior = shown.behavior;
    versioning.version = valid(shown.deployment_version.as_ref()).or(versioning.version.take());
    versioning.revision = shown.revision_number;
    versioning.initial_behavior = shown.continue_as_new_initial_versioning_behavior;
    versioning.transition = shown.version_transition.as_ref().map(|to| RoutingTarget {
        version: valid(to.deployment_version.as_ref()),
        revision: shown.revision_number,
    });
}
