//! The shutdown of worker processes.

use super::Api;
use super::status::convert_fault;
use crate::shard::Class;
use steadfast_engine::Mutation;
use steadfast_engine::proto::Proto;
use steadfast_engine::read::namespace;
use steadfast_engine::rules::Rule;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// Moves tasks from the worker's sticky queue to their normal queues at once. Ends the worker's
/// polls if the request names its instance.
pub(crate) async fn shutdown_worker(
    api: &Api,
    request: Request<wire::ShutdownWorkerRequest>,
) -> Result<wire::ShutdownWorkerResponse, Status> {
    let mut request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    if let Some(heartbeat) = request.worker_heartbeat.take() {
        // A full list must not keep the worker from stopping.
        api.shard
            .as_leader(|leader| leader.workers.record(namespace, heartbeat).ok());
    }
    let longest = api.limits()?.id_length_max;
    let names = |name: &str| {
        !name.is_empty() && u64::try_from(name.len()).is_ok_and(|length| length <= longest)
    };
    let follows = namespace::meta(&api.shard.view())
        .map_err(|fault| convert_fault(&fault))?
        .follows(Rule::WorkersEndTheirPolls);
    if follows && names(&request.worker_instance_key) {
        for optional in [
            &mut request.sticky_task_queue,
            &mut request.task_queue,
            &mut request.identity,
        ] {
            if !names(optional) {
                optional.clear();
            }
        }
        request.reason.clear();
        let mutation = Mutation::ShutdownWorkerInstance(Proto(request));
        api.propose(Class::Drains, mutation).await?;
    } else if names(&request.sticky_task_queue) {
        let mutation = Mutation::ShutdownWorker {
            namespace: request.namespace,
            sticky_task_queue: request.sticky_task_queue,
        };
        api.propose(Class::Drains, mutation).await?;
    }
    Ok(wire::ShutdownWorkerResponse {})
}
