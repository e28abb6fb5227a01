//! Describes and configures task queues.

mod enhanced;
mod nexus;

use super::status::{convert_fault, convert_refusal, invalid};
use super::{Api, RequiredState, validate};
use crate::leader::matching::QueueRates;
use crate::shard::{Class, View};
use std::collections::BTreeMap;
use steadfast_engine::deployment::VersionId;
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_engine::priority::KEY_DEFAULT;
use steadfast_engine::read::{self, queue};
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::Limits;
use steadfast_engine::{Mutation, Reply, queue_config};
use steadfast_proto::temporal::enums::v1::{
    DescribeTaskQueueMode, RateLimitSource, TaskQueueKind, TaskQueueType,
};
use steadfast_proto::temporal::taskqueue::v1 as taskqueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};

/// A backlog is counted only up to this number.
const BACKLOG_MAX: usize = 10_000;

/// The limit that Temporal reports for a queue without a limit.
pub(super) const TASKS_PER_SECOND: f64 = 100_000.0;

#[expect(deprecated, reason = "clients read the old fields")]
pub(crate) async fn describe_task_queue(
    api: &Api,
    request: Request<wire::DescribeTaskQueueRequest>,
) -> Result<wire::DescribeTaskQueueResponse, Status> {
    let request = request.into_inner();
    let namespace = api.namespace_number(&request.namespace).await?;
    let name = described(request.task_queue.as_ref(), &api.limits()?)?;
    let view = api.read().await?;
    let key = |kind| QueueKey {
        namespace,
        kind,
        name: name.to_owned(),
    };
    if request.api_mode == i32::from(DescribeTaskQueueMode::Enhanced) {
        return enhanced::describe(api, &view, &request, key);
    }
    let sticky = request.task_queue.as_ref().is_some_and(is_sticky);
    let Some(kind) = kind(request.task_queue_type) else {
        return Ok(Default::default());
    };
    let versioning_info = (!sticky).then(|| read::deployment::versioning_info(&view, &key(kind)));
    let versioning_info = versioning_info
        .transpose()
        .map_err(|fault| convert_fault(&fault))?;
    let rates = api.queue_rates(&key(kind));
    let by_priority = if request.report_stats || request.include_task_queue_status {
        stats_by_priority(api, &view, &key(kind))?
    } else {
        BTreeMap::new()
    };
    let stats = total(&by_priority, rates);
    let status = request
        .include_task_queue_status
        .then(|| taskqueue::TaskQueueStatus {
            backlog_count_hint: stats.approximate_backlog_count,
            rate_per_second: rates.limit.unwrap_or(TASKS_PER_SECOND),
            // A queue has one partition, which all task ids belong to.
            task_id_block: Some(taskqueue::TaskIdBlock {
                start_id: 1,
                end_id: i64::MAX,
            }),
            ..Default::default()
        });
    Ok(wire::DescribeTaskQueueResponse {
        pollers: api.pollers(&key(kind), |_| true),
        stats_by_priority_key: if request.report_stats {
            by_priority
        } else {
            BTreeMap::new()
        },
        config: if request.report_config {
            queue::config(&view, &key(kind)).map_err(|fault| convert_fault(&fault))?
        } else {
            None
        },
        effective_rate_limit: effective_rate_limit(rates),
        stats: request.report_stats.then_some(stats),
        versioning_info,
        task_queue_status: status,
        ..Default::default()
    })
}

/// Returns the only partition of a queue.
pub(crate) async fn list_task_queue_partitions(
    api: &Api,
    request: Request<wire::ListTaskQueuePartitionsRequest>,
) -> Result<wire::ListTaskQueuePartitionsResponse, Status> {
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    let name = described(request.task_queue.as_ref(), &api.limits()?)?;
    let partition = || {
        vec![taskqueue::TaskQueuePartitionMetadata {
            key: name.to_owned(),
            owner_host_name: api.shard.leading_grpc_address().unwrap_or_default(),
        }]
    };
    Ok(wire::ListTaskQueuePartitionsResponse {
        activity_task_queue_partitions: partition(),
        workflow_task_queue_partitions: partition(),
    })
}

fn described<'queue>(
    queue: Option<&'queue taskqueue::TaskQueue>,
    limits: &Limits,
) -> Result<&'queue str, Status> {
    let Some(queue) = queue.filter(|queue| !queue.name.is_empty()) else {
        return Err(invalid("taskQueue is not set"));
    };
    if queue.name.starts_with("/_sys/") {
        return Err(invalid(format!(
            "invalid task queue partition name {}",
            queue.name
        )));
    }
    validate::task_queue_name(&queue.name, limits)?;
    Ok(&queue.name)
}

/// Returns the kind for a type's number. Unspecified means workflow tasks; unknown numbers return
/// `None`.
fn kind(task_queue_type: i32) -> Option<TaskKind> {
    match TaskQueueType::try_from(task_queue_type) {
        Ok(TaskQueueType::Unspecified | TaskQueueType::Workflow) => Some(TaskKind::Workflow),
        Ok(TaskQueueType::Activity) => Some(TaskKind::Activity),
        Ok(TaskQueueType::Nexus) => Some(TaskKind::Nexus),
        Err(_) => None,
    }
}

fn is_sticky(queue: &taskqueue::TaskQueue) -> bool {
    queue.kind == i32::from(TaskQueueKind::Sticky)
}

/// Adds up the backlogs of all priorities.
fn total(
    by_priority: &BTreeMap<i32, taskqueue::TaskQueueStats>,
    rates: QueueRates,
) -> taskqueue::TaskQueueStats {
    let age = |stats: &taskqueue::TaskQueueStats| {
        let age = stats.approximate_backlog_age;
        age.map_or((0, 0), |age| (age.seconds, age.nanos))
    };
    let oldest = by_priority.values().max_by_key(|stats| age(stats));
    taskqueue::TaskQueueStats {
        approximate_backlog_count: by_priority
            .values()
            .map(|stats| stats.approximate_backlog_count)
            .sum(),
        approximate_backlog_age: oldest.and_then(|stats| stats.approximate_backlog_age),
        tasks_add_rate: rates.tasks.added,
        tasks_dispatch_rate: rates.tasks.dispatched,
        rate_limiting_active: rates.is_limited,
    }
}

/// Returns the backlog of each priority. The default priority is always there.
fn stats_by_priority(
    api: &Api,
    tables: &dyn steadfast_engine::Tables,
    queue: &QueueKey,
) -> Result<BTreeMap<i32, taskqueue::TaskQueueStats>, Status> {
    let backlogs = match queue.kind {
        TaskKind::Nexus => nexus::backlog(api, tables, queue),
        TaskKind::Workflow | TaskKind::Activity => {
            queue::backlog_by_priority(tables, queue, BACKLOG_MAX)
        }
    };
    Ok(stats_of(
        api,
        backlogs.map_err(|fault| convert_fault(&fault))?,
    ))
}

fn stats_of(
    api: &Api,
    mut backlogs: BTreeMap<i32, queue::Backlog>,
) -> BTreeMap<i32, taskqueue::TaskQueueStats> {
    backlogs.entry(KEY_DEFAULT).or_default();
    // The time in the state does not advance while nothing changes.
    let now = api.shard.known_time();
    let stats = |backlog: queue::Backlog| taskqueue::TaskQueueStats {
        approximate_backlog_count: i64::try_from(backlog.count).unwrap_or(i64::MAX),
        approximate_backlog_age: Some(
            backlog
                .oldest
                .map(|oldest| now.since(oldest).to_proto())
                .unwrap_or_default(),
        ),
        ..Default::default()
    };
    let backlogs = backlogs.into_iter();
    backlogs
        .map(|(key, backlog)| (key, stats(backlog)))
        .collect()
}

/// Returns whether a queue has a backlog, or had tasks lately.
pub(super) fn is_active(api: &Api, view: &View, queue: &QueueKey) -> Result<bool, Status> {
    let backlog = queue::backlog(view, queue, 1).map_err(|fault| convert_fault(&fault))?;
    Ok(backlog.count > 0 || api.queue_rates(queue).tasks.added > 0.0)
}

/// Returns the tasks of a queue that wait for one version: in all, and by priority.
pub(super) fn version_stats(
    api: &Api,
    view: &View,
    queue: &QueueKey,
    version: Option<&VersionId>,
) -> Result<
    (
        taskqueue::TaskQueueStats,
        BTreeMap<i32, taskqueue::TaskQueueStats>,
    ),
    Status,
> {
    let list = queue.list(version);
    let tasks = api
        .shard
        .as_leader(|leader| leader.matching.list_rates(list));
    let rates = QueueRates {
        tasks: tasks.unwrap_or_default(),
        ..api.queue_rates(queue)
    };
    let backlogs = match queue.kind {
        TaskKind::Nexus => nexus::backlog_of_version(api, view, queue, version),
        TaskKind::Workflow | TaskKind::Activity => {
            queue::list_backlog_by_priority(view, list, BACKLOG_MAX)
        }
    };
    let by_priority = stats_of(api, backlogs.map_err(|fault| convert_fault(&fault))?);
    Ok((total(&by_priority, rates), by_priority))
}

/// Returns the limit of a queue, if it has one.
fn effective_rate_limit(
    rates: QueueRates,
) -> Option<wire::describe_task_queue_response::EffectiveRateLimit> {
    let source = if rates.by_operator {
        RateLimitSource::Api
    } else {
        RateLimitSource::Worker
    };
    #[expect(
        clippy::cast_possible_truncation,
        reason = "the answer has no more digits"
    )]
    rates.limit.map(
        |limit| wire::describe_task_queue_response::EffectiveRateLimit {
            requests_per_second: limit as f32,
            rate_limit_source: source.into(),
        },
    )
}

/// Changes the rate limits and the fairness weights of a task queue.
pub(crate) async fn update_task_queue_config(
    api: &Api,
    request: Request<wire::UpdateTaskQueueConfigRequest>,
) -> Result<wire::UpdateTaskQueueConfigResponse, Status> {
    super::stack::note(&request, &request.get_ref().task_queue);
    let request = request.into_inner();
    api.namespace(&request.namespace, RequiredState::Open)
        .await?;
    let has_type = match request.task_queue_type() {
        TaskQueueType::Workflow | TaskQueueType::Activity => true,
        TaskQueueType::Nexus => api.require_rule(Rule::Nexus).is_ok(),
        TaskQueueType::Unspecified => false,
    };
    let has_name = validate::task_queue_name(&request.task_queue, &api.limits()?).is_ok()
        && !request.task_queue.is_empty();
    if !has_type || !has_name {
        // No task queue has this name or type. Temporal accepts the change, and it has no effect.
        let config = queue_config(Default::default(), &request, api.shard.known_time())
            .map_err(convert_refusal)?;
        return Ok(wire::UpdateTaskQueueConfigResponse {
            config: Some(config),
        });
    }
    let mutation = Mutation::UpdateTaskQueueConfig(request.into());
    match api.propose(Class::Drains, mutation).await? {
        Reply::QueueConfig(config) => Ok(wire::UpdateTaskQueueConfigResponse {
            config: Some(*config),
        }),
        other => Err(Api::unexpected_reply(&other)),
    }
}
