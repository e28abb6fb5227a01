//! Changes of a run's version: by workflow tasks, transitions and overrides.

mod search_attributes;

use super::{Execution, activity};
use crate::deployment::{self, VersionId};
use crate::reply::Fault;
use crate::routing::{self, Behavior, CompletingWorker, Postponement};
use crate::rules::Rule;
use crate::tables::{Key, RoutingTarget, Run, WorkflowTaskKind};
use crate::time::Span;
use steadfast_proto::temporal::workflow::v1::VersioningOverride;
use steadfast_proto::temporal::workflowservice::v1::RespondWorkflowTaskCompletedRequest;

impl Execution<'_, '_> {
    fn ignores_versions(&self) -> bool {
        self.run.has_no_versioning() || !self.set.follows(Rule::WorkerDeployments)
    }

    /// Shows the override or the inherited version of a new run in the lists, and to drainage.
    pub(super) fn begin_versioning(&mut self) -> Result<(), Fault> {
        if self.ignores_versions() {
            return Ok(());
        }
        let behavior = self.run.behavior();
        deployment::set_pinned(self.set, &self.run.run, None, behavior.pin());
        if behavior != Behavior::Unversioned {
            self.write_version_attributes(None)?;
        }
        Ok(())
    }

    /// Lets the version of a closing run drain.
    pub(super) fn end_versioning(&mut self) {
        if !self.ignores_versions() {
            deployment::set_pinned(self.set, &self.run.run, self.run.behavior().pin(), None);
        }
    }

    /// Changes the versioning of the open run, and moves its waiting tasks. `took` is the duration of
    /// the workflow task that brings the change.
    fn change_versioning(
        &mut self,
        took: Span,
        change: impl FnOnce(&mut Run),
    ) -> Result<(), Fault> {
        let (before, was_moving) = (self.run.behavior(), self.run.is_in_transition());
        change(&mut self.run);
        let after = self.run.behavior();
        deployment::set_pinned(self.set, &self.run.run, before.pin(), after.pin());
        let has_moved = before != after || was_moving && !self.run.is_in_transition();
        let postpones = has_moved
            && took > Span::ZERO
            && self.run.pending_activities > 0
            && self.set.follows(Rule::MovesPostponeActivities);
        if postpones {
            self.run.versioning_mut().postponement = Some(Postponement {
                by: took.0,
                from_event_id: 0,
                end_event_id: self.run.next_event_id,
            });
        }
        if postpones || before.pin() != after.pin() || was_moving != self.run.is_in_transition() {
            let list = self.run.added.queued_for.clone();
            self.route_workflow_task_again(list.as_ref())?;
            activity::route_all_again(self, Key::new())?;
        }
        Ok(())
    }

    /// Puts the run on the version that has completed its workflow task. `build_id` is the build of
    /// an unversioned worker. `took` counts from the time at which the task was scheduled.
    pub(crate) fn note_completing_worker(
        &mut self,
        worker: &CompletingWorker,
        build_id: Option<&str>,
        took: Span,
    ) -> Result<(), Fault> {
        let is_plain = self.run.has_no_versioning() && *worker == CompletingWorker::default();
        if !is_plain && self.set.follows(Rule::WorkerDeployments) {
            self.change_versioning(took, |run| run.take_version_of(worker))?;
            if self.run.is_in_transition() {
                // The next task goes to another version than this worker's.
                self.run.sticky = None;
            }
            self.write_version_attributes(worker.version.as_ref())?;
            if self.run.behavior() != Behavior::Unversioned {
                return Ok(());
            }
        }
        self.note_build_id(build_id);
        Ok(())
    }

    /// Sets or removes the override. A started workflow task stays with its worker.
    pub(crate) fn set_override(&mut self, given: Option<VersioningOverride>) -> Result<(), Fault> {
        if given == self.run.added.versioning_override || !self.set.follows(Rule::WorkerDeployments)
        {
            self.run.added.versioning_override = given;
            return Ok(());
        }
        let before = self.run.behavior();
        self.change_versioning(Span::ZERO, |run| run.added.versioning_override = given)?;
        if self.run.behavior() != before {
            self.run.sticky = None;
            self.write_version_attributes(None)?;
        }
        Ok(())
    }

    /// Makes the version to which the run is pinned drain again, if it is drained or inactive.
    pub(crate) fn reactivate_pin(&mut self) -> Result<(), Fault> {
        match self.run.behavior().pin() {
            Some(version) => deployment::reactivate(self.set, self.run.run.namespace, version),
            None => Ok(()),
        }
    }

    /// Handles the version of the poller that starts the workflow task: begins a transition, or tells
    /// a pinned run of a new target.
    pub(super) fn meet_poller(&mut self, poller: Option<VersionId>) -> Result<(), Fault> {
        if poller.is_none() && self.run.added.versioning.is_none() {
            return Ok(());
        }
        if let Some(pinned) = self.run.pinned_version() {
            return self.compare_with_target(&pinned);
        }
        let versioning = self.run.versioning_mut();
        versioning.notified = None;
        let present = match versioning.transition.clone() {
            Some(to) => to.version,
            None => self.run.behavior().version().cloned(),
        };
        let task = self.run.workflow_task.as_ref();
        let is_speculative = task.is_some_and(|task| task.kind == WorkflowTaskKind::Speculative);
        if poller != present && !is_speculative {
            let revision = routing::target_of(self.set, &self.run)?.revision;
            self.begin_transition(RoutingTarget {
                version: poller,
                revision,
            });
        }
        Ok(())
    }

    /// Waiting activities stay in their lists until a claim finds that they must wait.
    fn begin_transition(&mut self, to: RoutingTarget) {
        self.run.sticky = None;
        let versioning = self.run.versioning_mut();
        versioning.revision = to.revision;
        versioning.transition = Some(to);
    }

    /// Decides whether the started event tells a pinned run that its queue has another target.
    fn compare_with_target(&mut self, pinned: &VersionId) -> Result<(), Fault> {
        let is_told = self.limits.deployments.sends_target_change
            && self.run.added.versioning_override.is_none();
        let target = is_told.then(|| routing::target_of(self.set, &self.run));
        let target = target.transpose()?;
        let target = target.filter(|target| target.version.as_ref() != Some(pinned));
        let versioning = self.run.versioning_mut();
        let is_declined = matches!((&target, &versioning.declined), (Some(target), Some(declined))
            if declined.version == target.version && declined.revision >= target.revision);
        if !is_declined {
            (versioning.notified, versioning.declined) = (target, None);
        }
        // An override has pinned the run during its transition.
        versioning.transition = None;
        Ok(())
    }

    /// Begins a transition with a workflow task, because a worker of the new version wants an
    /// activity.
    pub(crate) fn move_before_activity(&mut self, to: RoutingTarget) -> Result<(), Fault> {
        self.begin_transition(to);
        let list = self.run.added.queued_for.clone();
        self.route_workflow_task_again(list.as_ref())?;
        self.schedule_workflow_task()
    }

    /// Returns whether the worker that has sent this completion may get more tasks with the answer.
    pub(crate) fn stays_with_worker(&self, request: &RespondWorkflowTaskCompletedRequest) -> bool {
        if self.ignores_versions() {
            return true;
        }
        let worker = request.deployment_options.as_ref();
        match self.run.pinned_version() {
            Some(pinned) => worker.and_then(VersionId::of_options) == Some(pinned),
            None => !self.run.is_in_transition(),
        }
    }

    /// Returns the version that gets the workflow task. Takes the task off the sticky queue of a
    /// worker that has another version.
    pub(crate) fn route_workflow_task(&mut self) -> Result<Option<VersionId>, Fault> {
        let version = routing::workflow_version(self.set, &self.run)?;
        if version.as_ref() != self.run.last_version() {
            self.run.sticky = None;
            self.leave_sticky_queue();
        }
        Ok(version)
    }

    /// Moves a workflow task that waits in the list of this version, if another version must get it.
    /// Returns whether the task has moved.
    pub(crate) fn route_workflow_task_again(
        &mut self,
        list: Option<&VersionId>,
    ) -> Result<bool, Fault> {
        let Some(task) = self.run.workflow_task.as_ref() else {
            return Ok(false);
        };
        let (number, scheduled_at) = (task.queued_number(), task.scheduled_at);
        if number == 0 || routing::workflow_version(self.set, &self.run)?.as_ref() == list {
            return Ok(false);
        }
        let queue = task.queue.clone();
        self.remove_from_queue(&queue, number);
        let version = self.route_workflow_task()?;
        self.queue_workflow_task(version, scheduled_at);
        Ok(true)
    }
}
