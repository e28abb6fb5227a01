//! ShutdownWorker of a worker that names its instance. The server answers the worker's open polls,
//! so that no task is sent to a poll which the worker has given up.

use super::handler::{Handler, Source};
use super::shutdown_worker::close_sticky_queue;
use crate::effect::Effect;
use crate::execution::namespace_of;
use crate::id::{QueueKey, TaskKind};
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::WriteSet;
use steadfast_proto::temporal::workflowservice::v1::ShutdownWorkerRequest;

pub(super) struct ShutdownWorkerInstance<'a>(pub(super) &'a ShutdownWorkerRequest);

impl Handler for ShutdownWorkerInstance<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        if !set.follows(Rule::WorkersEndTheirPolls) {
            let text = "the engine version in force does not end the polls of workers";
            return Err(Refusal::FailedPrecondition(text.to_owned()).into());
        }
        let namespace = namespace_of(set, &request.namespace)?.number;
        let reply = close_sticky_queue(set, namespace, &request.sticky_task_queue)?;
        let queue = |kind| QueueKey {
            namespace,
            kind,
            name: request.task_queue.clone(),
        };
        set.effects.push(Effect::WorkerShutDown {
            queues: [TaskKind::Workflow, TaskKind::Activity, TaskKind::Nexus]
                .map(queue)
                .into(),
            instance_key: request.worker_instance_key.clone(),
            identity: request.identity.clone(),
        });
        Ok(reply)
    }
}
