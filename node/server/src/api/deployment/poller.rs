//! Polls of versioned workers create deployments and versions.

use super::{Scope, faulted};
use crate::api::status::{convert_refusal, invalid};
use crate::api::{Api, validate};
use crate::leader::version_pollers::OpenPoll;
use std::time::Duration;
use steadfast_engine::deployment::{self, DeploymentChange, VersionId};
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_engine::rules::Rule;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::enums::v1::TaskQueueKind;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use tokio::time::{Instant, sleep_until};
use tonic::{Code, Status};

/// A poll that exceeds a limit waits this long for its refusal. Workers repeat it, and each attempt
/// is a log entry.
const REFUSAL_DELAY: Duration = Duration::from_secs(5);

/// Registers the version of a versioned worker with its queue, unless the state has that already.
/// The version has a poller while the caller keeps the result. Other workers cost nothing.
pub(crate) async fn register_poller(
    api: &Api,
    namespace: &str,
    (queue, kind): (&TaskQueue, TaskKind),
    (options, instance_key): (Option<&WorkerDeploymentOptions>, &str),
    deadline: Instant,
) -> Result<Option<OpenPoll>, Status> {
    let is_sticky = queue.kind == i32::from(TaskQueueKind::Sticky);
    let name = if is_sticky {
        &queue.normal_name
    } else {
        &queue.name
    };
    if name.is_empty() && options.is_some() {
        return Err(invalid(
            "NormalName must be set on sticky queue when UseVersioning is true or DeploymentOptions are set.",
        ));
    }
    let Some(id) = options.and_then(VersionId::of_options) else {
        return Ok(None);
    };
    id.check().map_err(convert_refusal)?;
    let limits = api.limits()?;
    validate::id_length(instance_key, "WorkerInstanceKey", &limits)?;
    validate::task_queue_name(name, &limits)?;
    let scope = Scope::any(api, namespace).await?;
    if !scope.settings.is_enabled || api.require_rule(Rule::WorkerDeployments).is_err() {
        return Ok(None);
    }
    // Boxed, so that the polls of other workers stay small.
    Box::pin(scope.register(id, (name, kind), instance_key, deadline)).await
}

impl Scope<'_> {
    async fn register(
        &self,
        id: VersionId,
        (name, kind): (&str, TaskKind),
        instance_key: &str,
        deadline: Instant,
    ) -> Result<Option<OpenPoll>, Status> {
        let shard = &self.api.shard;
        if shard.as_leader(|_| ()).is_none() {
            // Waits for the office, which must see each poll.
            self.api.read().await?;
        }
        let queue = QueueKey::new(self.number, kind, name);
        let is_known = deployment::has_queue(&shard.view(), &id, &queue).map_err(faulted)?;
        let is_first = !is_known && {
            let stored =
                deployment::find_version(&shard.view(), self.number, &id).map_err(faulted)?;
            stored.is_none_or(|stored| stored.queues.is_empty())
        };
        let version = (self.number, id);
        let open = shard.as_leader(|leader| {
            let retention = self.poller_retention();
            leader
                .version_pollers
                .begin(version.clone(), instance_key, is_first, retention)
        });
        if is_known {
            return Ok(open);
        }
        let change = DeploymentChange::Register {
            build_id: version.1.build_id.clone(),
            queue: queue.name,
            kind,
        };
        match self.change(&version.1.deployment, "", change).await {
            Ok(_) => Ok(open),
            Err(refusal) if refusal.code() == Code::ResourceExhausted => {
                drop(open);
                if is_first {
                    shard.as_leader(|leader| leader.version_pollers.forget_refused(&version));
                }
                sleep_until(deadline.min(Instant::now() + REFUSAL_DELAY)).await;
                Err(refusal)
            }
            Err(other) => Err(other),
        }
    }
}
