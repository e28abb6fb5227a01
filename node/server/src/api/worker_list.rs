//! Workers that send heartbeats: recorded, listed, described.

use super::Api;
use super::page::{Entries, PAGE_BYTES_MAX};
use super::status::{convert_unavailable, invalid, not_found};
use super::token::{self, ListToken};
use crate::leader::workers::{NotListed, Workers};
use crate::readers::Lane;
use crate::shard::Unavailable;
use prost::Message;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::read::visibility::WorkerFilter;
use steadfast_proto::temporal::worker::v1::{WorkerHeartbeat, WorkerInfo, WorkerListInfo};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// Limits the heartbeats that a search copies while it locks the list of workers.
const COPIED_MAX: usize = 32;
/// Prefix of the queues of a Temporal cluster's own workers.
const SYSTEM_QUEUES: &str = "temporal-sys-";

pub(crate) async fn record_worker_heartbeat(
    api: &Api,
    request: Request<wire::RecordWorkerHeartbeatRequest>,
) -> Result<wire::RecordWorkerHeartbeatResponse, Status> {
    let request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let mut heartbeats = request.worker_heartbeat.into_iter();
    let recorded = with_workers(api, |workers| {
        heartbeats.try_for_each(|heartbeat| workers.record(namespace, heartbeat))
    });
    recorded?.map_err(not_listed)?;
    Ok(wire::RecordWorkerHeartbeatResponse {})
}

/// Uses the list of workers, which only the leader has.
fn with_workers<R>(api: &Api, step: impl FnOnce(&Workers) -> R) -> Result<R, Status> {
    let done = api.shard.as_leader(|leader| step(&leader.workers));
    done.ok_or_else(|| convert_unavailable(Unavailable::NotLeader))
}

fn not_listed(why: NotListed) -> Status {
    match why {
        NotListed::Full { .. } => Status::resource_exhausted(why.to_string()),
        NotListed::LongKey => invalid(why.to_string()),
    }
}

pub(crate) async fn describe_worker(
    api: &Api,
    request: Request<wire::DescribeWorkerRequest>,
) -> Result<wire::DescribeWorkerResponse, Status> {
    let request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let key = request.worker_instance_key;
    let heartbeat = with_workers(api, |workers| workers.get(namespace, &key))?;
    let heartbeat = heartbeat.ok_or_else(|| not_found(format!("Worker {key} not found")))?;
    Ok(wire::DescribeWorkerResponse {
        worker_info: Some(WorkerInfo {
            worker_heartbeat: Some(heartbeat),
        }),
    })
}

pub(crate) async fn list_workers(
    api: &Api,
    request: Request<wire::ListWorkersRequest>,
) -> Result<wire::ListWorkersResponse, Status> {
    let request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let after = match token::read_list(&request.next_page_token)? {
        Some(token) => String::from_utf8(token.after.to_vec())
            .map_err(|_| invalid("Invalid NextPageToken."))?,
        None => String::new(),
    };
    let rows_max = match usize::try_from(request.page_size) {
        Ok(0) | Err(_) => usize::MAX,
        Ok(size) => size,
    };
    let search = Search {
        namespace,
        query: request.query,
        with_system_workers: request.include_system_workers,
        after,
    };
    let read = search.run(api, Entries::new(rows_max), |entries, worker| {
        let short = short_form(&worker);
        let bytes = short.encoded_len() + worker.encoded_len();
        // If both forms exceed a page, only DescribeWorker shows the whole heartbeat.
        let whole = (bytes <= PAGE_BYTES_MAX).then_some(WorkerInfo {
            worker_heartbeat: Some(worker),
        });
        entries.add((short, whole), bytes)
    });
    let entries = read.await?;
    let (short, whole): (Vec<_>, Vec<_>) = entries.taken.into_iter().unzip();
    let next_page_token = match short.last() {
        Some(last) if entries.has_more => token::list(&ListToken {
            after: last.worker_instance_key.clone().into(),
        }),
        Some(_) | None => bytes::Bytes::new(),
    };
    #[expect(deprecated, reason = "the command line reads the whole heartbeats")]
    Ok(wire::ListWorkersResponse {
        workers_info: whole.into_iter().flatten().collect(),
        workers: short,
        next_page_token,
    })
}

pub(crate) async fn count_workers(
    api: &Api,
    request: Request<wire::CountWorkersRequest>,
) -> Result<wire::CountWorkersResponse, Status> {
    let request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let search = Search {
        namespace,
        query: request.query,
        with_system_workers: request.include_system_workers,
        after: String::new(),
    };
    let read = search.run(api, 0, |count, _| {
        *count += 1;
        true
    });
    Ok(wire::CountWorkersResponse { count: read.await? })
}

/// A search through the workers of a namespace.
struct Search {
    namespace: NamespaceNumber,
    query: String,
    with_system_workers: bool,
    /// The search continues after this instance key.
    after: String,
}

impl Search {
    /// Calls `visit` for each worker that the query selects, until it returns false.
    async fn run<S: Send + 'static>(
        mut self,
        api: &Api,
        state: S,
        visit: fn(&mut S, WorkerHeartbeat) -> bool,
    ) -> Result<S, Status> {
        let (shard, readers) = (api.shard.clone(), api.shard.readers());
        let filter = readers.parse(&self.query, filter).await??;
        let read = readers.run(Lane::of(&self.query), state, move |state, budget| {
            let mut copied = Vec::new();
            let copy = |worker: &WorkerHeartbeat| {
                budget.spend((worker.encoded_len() + self.query.len()) as u64 / 16);
                copied.push(worker.clone());
                copied.len() < COPIED_MAX && !budget.is_spent()
            };
            let led =
                shard.as_leader(|leader| leader.workers.visit(self.namespace, &self.after, copy));
            led.ok_or(Unavailable::NotLeader)?;
            let Some(last) = copied.last() else {
                return Ok(true);
            };
            self.after.clone_from(&last.worker_instance_key);
            copied.retain(|worker| is_selected(worker, &filter, self.with_system_workers));
            Ok(!copied.into_iter().all(|worker| visit(state, worker)))
        });
        Ok(read.await?)
    }
}

fn filter(query: &str) -> Result<WorkerFilter, Status> {
    WorkerFilter::parse(query).map_err(|error| {
        // Temporal words this error differently for workers and for workflows.
        let text = error.0.trim_start_matches("malformed SQL query: ");
        invalid(format!("malformed query: {text}"))
    })
}

fn is_selected(worker: &WorkerHeartbeat, filter: &WorkerFilter, with_system_workers: bool) -> bool {
    let is_system = worker.task_queue.starts_with(SYSTEM_QUEUES);
    (with_system_workers || !is_system) && filter.matches(worker)
}

fn short_form(worker: &WorkerHeartbeat) -> WorkerListInfo {
    let host = worker.host_info.clone().unwrap_or_default();
    WorkerListInfo {
        worker_instance_key: worker.worker_instance_key.clone(),
        worker_identity: worker.worker_identity.clone(),
        task_queue: worker.task_queue.clone(),
        deployment_version: worker.deployment_version.clone(),
        sdk_name: worker.sdk_name.clone(),
        sdk_version: worker.sdk_version.clone(),
        status: worker.status,
        start_time: worker.start_time,
        host_name: host.host_name,
        worker_grouping_key: host.worker_grouping_key,
        process_id: host.process_id,
        plugins: worker.plugins.clone(),
        drivers: worker.drivers.clone(),
    }
}
