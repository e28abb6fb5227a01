//! ResetWorkflowExecution: starts a new run from a point of a run's history, and ends the open run.

use super::deliver_message::moved_children;
use super::handler::{Handler, Source};
use super::target;
use super::update_workflow_execution_options::update as update_options;
use crate::execution::{Execution, Fork, ReapplyFilter, namespace_of};
use crate::id::{ExecutionKind, QueueKey};
use crate::packs;
use crate::read;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Record, Run, Tables, WriteSet, keys};
use steadfast_proto::temporal::workflow::v1::PostResetOperation;
use steadfast_proto::temporal::workflow::v1::post_reset_operation::{
    UpdateWorkflowOptions, Variant,
};
use steadfast_proto::temporal::workflowservice::v1::ResetWorkflowExecutionRequest;

/// Identity in the event that ends the replaced run.
const HISTORY_RESETTER: &str = "history-resetter";
/// Limits the runs before the current one in which a repeated reset looks for its request id.
const EARLIER_RUNS_MAX: usize = 100;
/// Limits the operations after one reset. Each can move the run's waiting activities.
const POST_OPERATIONS_MAX: usize = 10;

pub(super) struct ResetWorkflowExecution<'a>(pub(super) &'a ResetWorkflowExecutionRequest);

impl Handler for ResetWorkflowExecution<'_> {
    const SOURCE: Source = Source::Shell;

    fn check(&self, tables: &dyn Tables) -> Result<(), Stop> {
        let Self(request) = *self;
        let named = request.workflow_execution.clone().unwrap_or_default();
        match target::find_run(
            tables,
            &request.namespace,
            &named.workflow_id,
            &named.run_id,
        )? {
            Some(base) => reapply_filter(request).check_later_runs(tables, base),
            None => Ok(()),
        }
    }

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let namespace = namespace_of(set, &request.namespace)?;
        let named = request.workflow_execution.clone().unwrap_or_default();
        let (number, workflow_id) = (namespace.number, &named.workflow_id);
        let base = read::resolve(&*set, number, workflow_id, &named.run_id)??;
        let current = match read::resolve(&*set, number, workflow_id, "")? {
            // The newest run has expired, so the base is closed, and no run ends here.
            Err(_) if set.follows(Rule::RetentionByStatus) => base.clone(),
            found => found?,
        };
        if let Some(run_id) = find_repeated(set, &current, &request.request_id)? {
            return Ok(Reply::Reset { run_id });
        }
        let finish_event_id = request.workflow_task_finish_event_id;
        if finish_event_id <= 1 || finish_event_id >= base.next_event_id {
            let text = "Workflow task finish ID must be > 1 && <= workflow last event ID.";
            return Err(Refusal::InvalidArgument(text.to_owned()).into());
        }
        let updates = post_operations(set, &request.post_reset_operations)?;
        if !reapply_filter(request).excludes_all() && packs::state(set, number)?.is_some() {
            packs::require_local_chain(set, base.clone())?;
        }
        let (parent, schedule) = (base.parent.clone(), base.added.schedule.clone());
        let first_run_id = base.first_execution_run_id.clone();
        let (base, current) = (base.run.clone(), current.run.clone());
        let mut leaves_callbacks = false;
        for run in [&base, &current] {
            let Some(mut execution) = Execution::load(set, run)? else {
                continue;
            };
            execution.check_quarantine()?;
            if run == &current && execution.is_open() {
                execution.leaves_children = current == base;
                execution.leaves_parent = execution.run.parent == parent;
                // The new run reports the end of the base's chain only.
                execution.leaves_schedule = execution.run.added.schedule == schedule
                    && execution.run.first_execution_run_id == first_run_id;
                leaves_callbacks = execution.has_callbacks();
                execution.leaves_callbacks = true;
                terminate_run(execution, &request.reason)?;
            }
        }
        let Some(base) = set.run(&base)? else {
            return Err(Fault::Decode("a run that was found is gone".to_owned()).into());
        };
        let fork = Fork {
            base: &base,
            last_event_id: finish_event_id - 1,
            reason: &request.reason,
            request_id: &request.request_id,
            reapply: reapply_filter(request),
        };
        let mut execution = Execution::fork(set, &fork)?;
        for update in updates {
            let given = update.workflow_execution_options.as_ref();
            let mask = update.update_mask.as_ref();
            update_options(&mut execution, given, mask, &request.identity)?;
        }
        execution.reactivate_pin()?;
        execution.schedule_workflow_task()?;
        let run_id = execution.run.run_id.clone();
        let new_run = execution.run.run.clone();
        let set = execution.finish_into_set()?;
        note_reset(set, base, &run_id);
        packs::require_local(moved_children(set, &new_run)?)?;
        if leaves_callbacks && let Some(ended) = Execution::load(set, &current)? {
            ended.schedule_callbacks_left_by_reset(&new_run)?;
        }
        Ok(Reply::Reset { run_id })
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let named = self.0.workflow_execution.as_ref();
        let workflow_id = named.map_or("", |named| &named.workflow_id);
        let current = target::find_run(tables, &self.0.namespace, workflow_id, "")?;
        Ok(target::normal_queue(current))
    }
}

/// Returns the id of the run that an earlier reset with this request id created.
fn find_repeated(
    set: &WriteSet<'_>,
    current: &Run,
    request_id: &str,
) -> Result<Option<String>, Fault> {
    if request_id.is_empty() {
        return Ok(None);
    }
    if current.reset_request_id == request_id {
        return Ok(Some(current.run_id.clone()));
    }
    if !set.follows(Rule::RepeatedRequests) {
        return Ok(None);
    }
    let (kind, own) = (ExecutionKind::Workflow, &current.run);
    let earlier = read::target::runs_below(set, kind, own.namespace, &own.id, Some(own.number));
    for reference in earlier.take(EARLIER_RUNS_MAX) {
        if let Some(run) = read::run(set, &reference?)?
            && run.reset_request_id == request_id
        {
            return Ok(Some(run.run_id.clone()));
        }
    }
    Ok(None)
}

#[expect(deprecated, reason = "clients still send it")]
fn reapply_filter(request: &ResetWorkflowExecutionRequest) -> ReapplyFilter {
    ReapplyFilter::of(
        &request.reset_reapply_exclude_types,
        request.reset_reapply_type,
    )
}

fn terminate_run(mut execution: Execution<'_, '_>, reason: &str) -> Result<(), Fault> {
    execution.terminate(reason, None, HISTORY_RESETTER, Vec::new())?;
    execution.finish()
}

fn note_reset(set: &mut WriteSet<'_>, mut base: Box<Run>, run_id: &str) {
    run_id.clone_into(&mut base.reset_run_id);
    set.put(keys::run_key(&base.run.clone()), Record::Run(base));
}

/// Returns the changes of options that follow a reset. Temporal supports no other operation.
fn post_operations<'a>(
    set: &WriteSet<'_>,
    operations: &'a [PostResetOperation],
) -> Result<Vec<&'a UpdateWorkflowOptions>, Refusal> {
    let unsupported = |name: &str| {
        let text = format!("unsupported post reset operation: {name}");
        Err(Refusal::InvalidArgument(text))
    };
    let mut updates = Vec::new();
    for operation in operations {
        match &operation.variant {
            None => return unsupported("<nil>"),
            Some(Variant::SignalWorkflow(_)) => {
                return unsupported("*workflow.PostResetOperation_SignalWorkflow_");
            }
            Some(Variant::UpdateWorkflowOptions(_)) if !set.follows(Rule::WorkerDeployments) => {
                let text = "changes of options after a reset need engine version 3";
                return Err(Refusal::Unimplemented(text.to_owned()));
            }
            Some(Variant::UpdateWorkflowOptions(update)) => updates.push(update),
        }
    }
    if updates.len() > POST_OPERATIONS_MAX {
        let text = format!("a reset takes at most {POST_OPERATIONS_MAX} post reset operations");
        return Err(Refusal::InvalidArgument(text));
    }
    Ok(updates)
}
