//! UpdateWorkflowExecutionOptions: changes the versioning override and the priority of an open run.

use super::handler::{Handler, Source};
use crate::deployment::VersionId;
use crate::event::{Attributes, NewEvent};
use crate::execution::Execution;
use crate::mutation::ExecutionTarget;
use crate::priority;
use crate::proto::Proto;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::routing::{accept_override, pin_without_version};
use crate::rules::Rule;
use crate::tables::{Run, WriteSet};
use prost_types::FieldMask;
use steadfast_proto::temporal::common::v1::Priority;
use steadfast_proto::temporal::history::v1::WorkflowExecutionOptionsUpdatedEventAttributes;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionOptions;
use steadfast_proto::temporal::workflowservice::v1::UpdateWorkflowExecutionOptionsRequest;

pub(super) struct UpdateWorkflowExecutionOptions<'a>(
    pub(super) &'a UpdateWorkflowExecutionOptionsRequest,
);

impl Handler for UpdateWorkflowExecutionOptions<'_> {
    const SOURCE: Source = Source::Call;

    /// Writes no event if nothing changes, as in Temporal.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let named = request.workflow_execution.as_ref();
        let target = ExecutionTarget::of(&request.namespace, named);
        let mut execution = Execution::find(set, &target)?;
        execution.check_open()?;
        let before = options(&execution.run);
        let given = request.workflow_execution_options.as_ref();
        let mask = request.update_mask.as_ref();
        let mut after = update(&mut execution, given, mask, &request.identity)?;
        if after != before {
            execution.finish()?;
        }
        // The answer has the override in the caller's form, which may be the only one that it reads.
        let mut own_form = given.and_then(|given| given.versioning_override.clone());
        if mask.is_some_and(|mask| mask.paths.iter().any(|path| path == "versioning_override"))
            && own_form.as_mut().and_then(pin_without_version).is_none()
        {
            after.versioning_override = own_form;
        }
        Ok(Reply::WorkflowOptions(Box::new(after)))
    }
}

/// Changes the options that the mask names, and returns all options.
pub(super) fn update(
    execution: &mut Execution<'_, '_>,
    given: Option<&WorkflowExecutionOptions>,
    mask: Option<&FieldMask>,
    identity: &str,
) -> Result<WorkflowExecutionOptions, Stop> {
    let before = options(&execution.run);
    let mut after = before.clone();
    let mut given = given.cloned().unwrap_or_default();
    if let Some(pinned) = given
        .versioning_override
        .as_mut()
        .and_then(pin_without_version)
        && execution.set.follows(Rule::PinWithoutVersion)
    {
        pinned.version = execution.run.behavior().pin().map(VersionId::to_proto);
    }
    // Of a repeated path only the last counts, which overwrites the others.
    let mut distinct = Vec::new();
    for path in mask.iter().flat_map(|mask| &mask.paths) {
        if !distinct.contains(&path) {
            change(&mut before.clone(), &given, path)?;
        }
        distinct.retain(|earlier| *earlier != path);
        distinct.push(path);
    }
    for path in distinct {
        change(&mut after, &given, path)?;
    }
    priority::validate(after.priority.as_ref()).map_err(Refusal::InvalidArgument)?;
    if after.versioning_override != before.versioning_override
        && let Some(given) = &mut after.versioning_override
    {
        accept_override(execution.set, &execution.run.normal_queue(), given)?;
    }
    if after == before {
        return Ok(after);
    }
    let attributes = WorkflowExecutionOptionsUpdatedEventAttributes {
        versioning_override: after.versioning_override.clone(),
        unset_versioning_override: after.versioning_override.is_none(),
        priority: after.priority.clone(),
        identity: identity.to_owned(),
        ..WorkflowExecutionOptionsUpdatedEventAttributes::default()
    };
    let mut event = NewEvent::from(Attributes::WorkflowExecutionOptionsUpdatedEventAttributes(
        attributes,
    ));
    event.worker_may_ignore = true;
    execution.add_or_buffer(event)?;
    apply_options(execution, &after)?;
    if after.versioning_override != before.versioning_override {
        execution.reactivate_pin()?;
    }
    Ok(after)
}

/// Returns the options of a run that can change.
fn options(run: &Run) -> WorkflowExecutionOptions {
    WorkflowExecutionOptions {
        versioning_override: run.added.versioning_override.clone(),
        priority: run.priority.as_ref().map(|priority| priority.0.clone()),
        ..WorkflowExecutionOptions::default()
    }
}

fn apply_options(
    execution: &mut Execution<'_, '_>,
    options: &WorkflowExecutionOptions,
) -> Result<(), Fault> {
    execution.run.priority = options.priority.clone().map(Proto);
    execution.run.follow_priority(execution.set);
    execution.set_override(options.versioning_override.clone())
}

/// Applies the event of an earlier change to a run that a reset creates.
pub(crate) fn replay(
    execution: &mut Execution<'_, '_>,
    updated: &WorkflowExecutionOptionsUpdatedEventAttributes,
) -> Result<(), Fault> {
    if !updated.attached_request_id.is_empty() {
        return Ok(());
    }
    let options = WorkflowExecutionOptions {
        versioning_override: updated.versioning_override.clone(),
        priority: updated.priority.clone(),
        ..WorkflowExecutionOptions::default()
    };
    apply_options(execution, &options)
}

/// Takes the field at a path from the given options.
///
/// # Errors
/// INVALID_ARGUMENT with Temporal's text if there is no such field.
fn change(
    options: &mut WorkflowExecutionOptions,
    given: &WorkflowExecutionOptions,
    path: &str,
) -> Result<(), Refusal> {
    let priority = given.priority.clone().unwrap_or_default();
    let mut changed: Priority = options.priority.clone().unwrap_or_default();
    match path {
        "versioning_override" => {
            options
                .versioning_override
                .clone_from(&given.versioning_override);
            return Ok(());
        }
        "priority" => {
            options.priority.clone_from(&given.priority);
            return Ok(());
        }
        "priority.priority_key" => changed.priority_key = priority.priority_key,
        "priority.fairness_key" => changed.fairness_key = priority.fairness_key,
        "priority.fairness_weight" => changed.fairness_weight = priority.fairness_weight,
        _ if path.starts_with("versioning_override.") => {
            let text = "error applying update_options: versioning_override fields must be updated \
                        together";
            return Err(Refusal::InvalidArgument(text.to_owned()));
        }
        _ => {
            return Err(Refusal::InvalidArgument(format!(
                "error parsing UpdateMask: proto: invalid path \"{path}\" for message \
                 \"temporal.api.workflow.v1.WorkflowExecutionOptions\""
            )));
        }
    }
    options.priority = Some(changed);
    Ok(())
}
