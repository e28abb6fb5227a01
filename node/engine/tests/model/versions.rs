//! Gives versions to the pollers, completions and starts of a walk.

use crate::model::walk::Walk;
use steadfast_engine::deployment::VersionId;
use steadfast_engine::id::{Reservation, WorkerVersion};
use steadfast_engine::routing::VersionOverride;
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::keys;
use steadfast_engine::{Mutation, read};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::enums::v1::WorkerVersioningMode;
use steadfast_proto::temporal::workflow::v1::VersioningOverride;

impl Walk {
    fn some_version(&mut self) -> VersionId {
        VersionId::new("shop", &format!("build-{}", self.draw(3)))
    }

    fn some_override(&mut self) -> VersioningOverride {
        let chosen = match self.draw(4) {
            0 => VersionOverride::AutoUpgrade,
            1 => VersionOverride::OneTime(self.some_version()),
            _ => VersionOverride::Pinned(self.some_version()),
        };
        chosen.to_proto()
    }

    /// Gives a poller the version of a task that waits in its queue.
    pub(crate) fn add_version(&mut self, poller: &mut Reservation) {
        let prefix = keys::queue_prefix(&poller.queue);
        let is_first = self.chance(50);
        let mut tasks = self
            .memory
            .0
            .range(prefix.clone()..keys::prefix_end(&prefix));
        let task = if is_first {
            tasks.next()
        } else {
            tasks.next_back()
        };
        if let Some((_, Some(version), _)) = task.and_then(|(key, _)| keys::list_of_key(key)) {
            poller.worker = WorkerVersion {
                build_id: version.build_id,
                use_versioning: true,
                deployment_name: version.deployment,
            };
        }
    }

    pub(crate) fn add_versions(&mut self, mutation: &mut Mutation) {
        // The leader proposes no version to an older engine.
        let meta = read::namespace::meta(&self.memory).unwrap();
        if !meta.follows(Rule::WorkerDeployments) {
            return;
        }
        match mutation {
            Mutation::StartWorkflowExecution(request) if self.chance(4) => {
                request.versioning_override = Some(self.some_override());
            }
            Mutation::UpdateWorkflowExecutionOptions(request) if self.chance(60) => {
                let options = request.workflow_execution_options.get_or_insert_default();
                options.versioning_override = self.chance(80).then(|| self.some_override());
                request.update_mask.get_or_insert_default().paths =
                    vec!["versioning_override".to_owned()];
            }
            Mutation::RespondWorkflowTaskCompleted { token, request } => {
                let run = read::run(&self.memory, &token.run).unwrap();
                let polled = run.and_then(|run| run.added.queued_for.clone());
                let other = self.chance(2).then(|| self.some_version());
                let Some(version) = other.or(polled) else {
                    return;
                };
                request.deployment_options = Some(WorkerDeploymentOptions {
                    deployment_name: version.deployment,
                    build_id: version.build_id,
                    worker_versioning_mode: WorkerVersioningMode::Versioned.into(),
                });
                request.versioning_behavior = i32::try_from(self.draw(3)).unwrap();
                for command in &mut request.commands {
                    if let Some(Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(next)) =
                        &mut command.attributes
                    {
                        next.initial_versioning_behavior = i32::try_from(self.draw(3)).unwrap();
                    }
                }
            }
            _ => {}
        }
    }
}
