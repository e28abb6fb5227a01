//! Starts the workflows of a schedule.

use super::overlap::{self, Replacement, STARTS_MAX, policy_of};
use super::{Disk, OpenSchedule};
use crate::event::{Attributes, NewEvent};
use crate::execution::{Execution, namespace_by_number};
use crate::id::uuid_text;
use crate::mutation::request_cancel_workflow_execution::request_cancel;
use crate::mutation::scheduled_start::start_scheduled_workflow;
use crate::proto::json_payload;
use crate::read::target::current_run;
use crate::reply::{Fault, Stop};
use crate::rules::Rule;
use crate::search_attribute::wrap_plain_strings;
use crate::tables::{BufferedStart, Namespace, RecentAction, ScheduleRef, ScheduledWorkflow};
use crate::time::Timestamp;
use steadfast_proto::temporal::enums::v1::{
    ScheduleOverlapPolicy as Policy, WorkflowExecutionStatus, WorkflowIdReusePolicy,
};
use steadfast_proto::temporal::history::v1::WorkflowExecutionCancelRequestedEventAttributes;
use steadfast_proto::temporal::workflowservice::v1::StartWorkflowExecutionRequest;

/// Limits the actions that a description shows.
pub(super) const RECENT_MAX: usize = 10;
const CANCELED: &str = "cancelled by schedule overlap policy";
const TERMINATED: &str = "terminated by schedule overlap policy";

impl OpenSchedule<'_, '_> {
    fn is_running(&self) -> bool {
        !self.progress.running.is_empty()
    }

    pub(super) fn own_policy(&self) -> Policy {
        self.schedule.policies.overlap_policy()
    }

    fn allows_overlap(&self, start: &BufferedStart) -> bool {
        policy_of(start, self.own_policy()) == Policy::AllowAll
    }

    /// Whether an action waits until the disk has room.
    fn is_held(&self, start: &BufferedStart) -> bool {
        start.manual && self.disk == Disk::Low
    }

    /// Whether an action in the buffer can start now.
    pub(super) fn has_ready_start(&self) -> bool {
        let mut starts = self.progress.buffer.iter();
        starts
            .any(|start| !self.is_held(start) && (!self.is_running() || self.allows_overlap(start)))
    }

    /// Whether the buffer has at least [`STARTS_MAX`] actions that start even if a workflow runs.
    pub(super) fn has_many_ready_starts(&self) -> bool {
        let ready = self.progress.buffer.iter();
        // Without backfills: a long one would keep regular times waiting until they are too late.
        let ready = ready.filter(|start| !start.manual && self.allows_overlap(start));
        ready.count() >= STARTS_MAX
    }

    /// Starts the buffered actions that the overlap policies allow. `has_more` says that more times
    /// are due than the buffer holds.
    pub(super) fn start_buffered(&mut self, has_more: bool) -> Result<(), Fault> {
        let is_running = self.is_running();
        let buffer = std::mem::take(&mut self.progress.buffer).into_iter();
        let (held, mut buffer): (Vec<_>, Vec<_>) = buffer.partition(|start| self.is_held(start));
        if !self.acts_by_itself() {
            // A schedule that is paused or has no actions left drops the regular actions that could
            // start.
            buffer.retain(|start| start.manual || (is_running && !self.allows_overlap(start)));
        }
        let in_order = self.set.follows(Rule::ActionsKeepTheirPlace);
        let plan = overlap::plan(buffer, self.own_policy(), is_running, has_more, in_order);
        self.progress.buffer = [held, plan.waiting].concat();
        self.progress.overlap_skipped += plan.skipped;
        if let Some(replacement) = plan.replacement {
            self.end_running(replacement)?;
        }
        if plan.overlapping.is_empty() && plan.alone.is_none() {
            return Ok(());
        }
        let namespace = namespace_by_number(self.set, self.schedule.run.namespace)?;
        for (started, start) in plan.overlapping.iter().enumerate() {
            if self.must_stop_after(started) {
                let rest = plan.overlapping[started..].iter().cloned();
                self.progress.buffer.splice(..0, rest);
                break;
            }
            self.start(&namespace, start, true)?;
        }
        if let Some(start) = &plan.alone {
            self.start(&namespace, start, false)?;
        }
        Ok(())
    }

    /// Cancels or terminates the running workflows. The schedule learns of their end later.
    fn end_running(&mut self, replacement: Replacement) -> Result<(), Fault> {
        let namespace = namespace_by_number(self.set, self.schedule.run.namespace)?;
        let identity = self.identity(&namespace);
        for workflow in self.progress.running.clone() {
            let current = current_run(&*self.set, namespace.number, &workflow.workflow_id)?;
            let current = current.filter(|run| run.first_execution_run_id == workflow.run_id);
            let Some(run) = current.map(|run| run.run.clone()) else {
                continue;
            };
            let Some(mut execution) = Execution::load(self.set, &run)? else {
                continue;
            };
            if !execution.is_open() || !execution.run.quarantined.is_empty() {
                continue;
            }
            match replacement {
                Replacement::Terminate => {
                    execution.terminate(TERMINATED, None, &identity, Vec::new())?;
                    execution.finish()?;
                }
                Replacement::Cancel if execution.run.cancel_requested => {}
                Replacement::Cancel => {
                    let attributes = WorkflowExecutionCancelRequestedEventAttributes {
                        cause: CANCELED.to_owned(),
                        identity: identity.clone(),
                        ..WorkflowExecutionCancelRequestedEventAttributes::default()
                    };
                    let event =
                        Attributes::WorkflowExecutionCancelRequestedEventAttributes(attributes);
                    let request_id = uuid_text(&execution.set.draw());
                    request_cancel(execution, NewEvent::from(event), &request_id)?;
                }
            }
        }
        Ok(())
    }

    /// Uses one of the limited actions. Returns false if the schedule may not act.
    fn use_action(&mut self) -> bool {
        if !self.acts_by_itself() {
            return false;
        }
        if self.progress.state.limited_actions {
            self.progress.state.remaining_actions -= 1;
            self.progress.conflict_token += 1;
        }
        true
    }

    /// Starts a workflow. As in Temporal, an action whose start is refused is dropped.
    fn start(
        &mut self,
        namespace: &Namespace,
        start: &BufferedStart,
        overlaps: bool,
    ) -> Result<(), Fault> {
        if !start.manual && !self.use_action() {
            return Ok(());
        }
        let Some(request) = self.start_request(namespace, start, overlaps) else {
            return Ok(());
        };
        let schedule = ScheduleRef {
            schedule_id: self.schedule.run.id.clone(),
            number: self.schedule.run.number,
        };
        let run_id = match start_scheduled_workflow(self.set, &request, schedule) {
            Ok(run_id) => run_id,
            Err(Stop::Refused(_) | Stop::RefusedWithChanges(_)) => return Ok(()),
            Err(Stop::Faulted(fault)) => return Err(fault),
        };
        let workflow = ScheduledWorkflow {
            workflow_id: request.workflow_id,
            run_id,
        };
        if !overlaps {
            self.progress.running.push(workflow.clone());
        }
        self.progress.action_count += 1;
        if self.progress.recent.len() == RECENT_MAX {
            self.progress.recent.remove(0);
        }
        self.progress.recent.push(RecentAction {
            scheduled_at: start.actual,
            started_at: self.set.now,
            workflow,
            status: WorkflowExecutionStatus::Running.into(),
        });
        Ok(())
    }

    fn identity(&self, namespace: &Namespace) -> String {
        let schedule_id = &self.schedule.run.id;
        format!("temporal-scheduler-{}-{schedule_id}", namespace.name)
    }

    /// Makes the request that starts an action's workflow; `None` without an action.
    fn start_request(
        &mut self,
        namespace: &Namespace,
        start: &BufferedStart,
        overlaps: bool,
    ) -> Option<StartWorkflowExecutionRequest> {
        let action = self.schedule.action.as_ref()?.0.clone();
        let time = utc_text(start.nominal);
        let mut search_attributes = action.search_attributes.unwrap_or_default();
        wrap_plain_strings(&self.set.meta, namespace, &mut search_attributes);
        let schedule_id = &self.schedule.run.id;
        for (name, value) in [
            ("TemporalScheduledStartTime", &time),
            ("TemporalScheduledById", schedule_id),
        ] {
            let fields = &mut search_attributes.indexed_fields;
            fields.insert(name.to_owned(), json_payload(value));
        }
        // Each time of the spec starts one workflow. A trigger or a backfill may start another one.
        let reuse_policy = if start.manual {
            WorkflowIdReusePolicy::AllowDuplicate
        } else {
            WorkflowIdReusePolicy::RejectDuplicate
        };
        let mut request = StartWorkflowExecutionRequest {
            namespace: namespace.name.clone(),
            workflow_id: format!("{}-{time}", action.workflow_id),
            workflow_type: action.workflow_type,
            task_queue: action.task_queue,
            input: action.input,
            workflow_execution_timeout: action.workflow_execution_timeout,
            workflow_run_timeout: action.workflow_run_timeout,
            workflow_task_timeout: action.workflow_task_timeout,
            identity: self.identity(namespace),
            request_id: uuid_text(&self.set.draw()),
            workflow_id_reuse_policy: reuse_policy.into(),
            retry_policy: action.retry_policy,
            memo: action.memo,
            search_attributes: Some(search_attributes),
            header: action.header,
            user_metadata: action.user_metadata,
            versioning_override: action.versioning_override,
            priority: action.priority,
            ..StartWorkflowExecutionRequest::default()
        };
        let stands_apart = if self.set.follows(Rule::OnlyTrackedEnds) {
            start.overlap_policy == i32::from(Policy::AllowAll)
        } else {
            start.manual && overlaps
        };
        if !stands_apart {
            let (result, failure) = (
                self.progress.last_completion_result.clone(),
                self.progress.continued_failure.clone(),
            );
            request.last_completion_result = result.map(|result| result.0);
            request.continued_failure = failure.map(|failure| failure.0);
        }
        Some(request)
    }
}

/// Formats a time in whole seconds, such as `2026-12-24T08:00:00Z`.
fn utc_text(at: Timestamp) -> String {
    let seconds = at.to_proto().seconds;
    jiff::Timestamp::from_second(seconds).map_or_else(|_| seconds.to_string(), |at| at.to_string())
}
