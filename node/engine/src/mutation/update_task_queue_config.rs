//! UpdateTaskQueueConfig.

use super::handler::{Handler, Source};
use crate::effect::Effect;
use crate::execution::namespace_of;
use crate::id::{QueueKey, TaskKind};
use crate::proto::Proto;
use crate::read::namespace::meta;
use crate::read::queue;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Record, Tables, WriteSet, keys};
use crate::time::Timestamp;
use std::collections::BTreeSet;
use steadfast_proto::temporal::enums::v1::TaskQueueType;
use steadfast_proto::temporal::taskqueue::v1::{
    ConcurrencyLimitConfig, ConfigMetadata, RateLimitConfig, TaskQueueConfig,
};
use steadfast_proto::temporal::workflowservice::v1::UpdateTaskQueueConfigRequest;
use steadfast_proto::temporal::workflowservice::v1::update_task_queue_config_request::{
    ConcurrencyLimitUpdate, RateLimitUpdate,
};

/// Limits the fairness keys with a weight of their own.
const WEIGHTS_MAX: usize = 1_000;
/// Limits a fairness key, in bytes.
const FAIRNESS_KEY_BYTES_MAX: usize = 64;
/// Limits the texts that a limit keeps, in bytes.
const TEXT_BYTES_MAX: usize = 1_000;

pub(super) struct UpdateTaskQueueConfig<'a>(pub(super) &'a UpdateTaskQueueConfigRequest);

impl Handler for UpdateTaskQueueConfig<'_> {
    const SOURCE: Source = Source::Shell;

    /// Older engine versions drop the new field, and the caller would believe that a limit is set.
    fn check(&self, tables: &dyn Tables) -> Result<(), Stop> {
        if self.0.update_queue_concurrency_limit.is_some() {
            meta(tables)?.require(Rule::ActivityLimits, "a concurrency limit")?;
        }
        Ok(())
    }

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(request) = *self;
        let namespace = namespace_of(set, &request.namespace)?.number;
        let kind = match request.task_queue_type() {
            TaskQueueType::Activity => TaskKind::Activity,
            TaskQueueType::Nexus if set.follows(Rule::Nexus) => TaskKind::Nexus,
            TaskQueueType::Workflow | TaskQueueType::Unspecified | TaskQueueType::Nexus => {
                TaskKind::Workflow
            }
        };
        let queue = QueueKey::new(namespace, kind, &request.task_queue);
        let config = queue::config(&*set, &queue)?.unwrap_or_default();
        let config = changed(config, request, set.now)?;
        let key = keys::queue_config_key(&queue);
        set.put(key, Record::QueueConfig(Proto::detached(&config)));
        set.effects.push(Effect::QueueConfigChanged { queue });
        Ok(Reply::QueueConfig(Box::new(config)))
    }
}

/// Applies a request to the configuration of a queue.
///
/// # Errors
/// INVALID_ARGUMENT with Temporal's texts.
pub fn changed(
    mut config: TaskQueueConfig,
    request: &UpdateTaskQueueConfigRequest,
    now: Timestamp,
) -> Result<TaskQueueConfig, Refusal> {
    let invalid = |text: String| Err(Refusal::InvalidArgument(text));
    let of_workflows = request.task_queue_type() == TaskQueueType::Workflow;
    let limits = [
        (
            &request.update_queue_rate_limit,
            &mut config.queue_rate_limit,
            "rate limit",
            "UpdateQueueRateLimit",
        ),
        (
            &request.update_fairness_key_rate_limit_default,
            &mut config.fairness_keys_rate_limit_default,
            "fairness key rate limit",
            "UpdateFairnessKeyRateLimitDefault",
        ),
    ];
    for (update, stored, what, field) in limits {
        let Some(update) = update else { continue };
        if of_workflows {
            return invalid(format!(
                "Setting {what} on workflow task queues is not allowed."
            ));
        }
        let rate = update.rate_limit.as_ref();
        if rate
            .is_some_and(|rate| rate.requests_per_second.is_nan() || rate.requests_per_second < 0.0)
        {
            return invalid(format!(
                "RequestsPerSecond for {field} rate limit must be non-negative."
            ));
        }
        *stored = Some(RateLimitConfig {
            rate_limit: update.rate_limit,
            metadata: Some(metadata(&update.reason, request, now)?),
        });
    }
    if let Some(update) = &request.update_queue_concurrency_limit {
        config.queue_concurrency_limit = Some(concurrency_limit(update, request, now)?);
    }
    let unset: BTreeSet<&String> = request.unset_fairness_weight_overrides.iter().collect();
    for (key, weight) in &request.set_fairness_weight_overrides {
        if key.is_empty() || key.len() > FAIRNESS_KEY_BYTES_MAX {
            return invalid(format!(
                "invalid fairness key {key:?}: it must have 1 to 64 bytes"
            ));
        }
        if weight.is_nan() || *weight <= 0.0 {
            return invalid(format!(
                "invalid fairness weight weight for key \"{key}\": must be greater than zero"
            ));
        }
        if unset.contains(key) {
            return invalid(format!("fairness key {key:?} is both set and unset"));
        }
        let weights = &mut config.fairness_weight_overrides;
        weights.insert(key.clone(), *weight);
    }
    for key in &request.unset_fairness_weight_overrides {
        config.fairness_weight_overrides.remove(key);
    }
    if config.fairness_weight_overrides.len() > WEIGHTS_MAX {
        return invalid(format!(
            "a task queue has at most {WEIGHTS_MAX} fairness weight overrides"
        ));
    }
    Ok(config)
}

fn concurrency_limit(
    update: &ConcurrencyLimitUpdate,
    request: &UpdateTaskQueueConfigRequest,
    now: Timestamp,
) -> Result<ConcurrencyLimitConfig, Refusal> {
    let invalid = |text: &str| Err(Refusal::InvalidArgument(text.to_owned()));
    if request.task_queue_type() != TaskQueueType::Activity {
        return invalid(
            "update_queue_concurrency_limit: only a task queue of the type Activity takes this \
             limit. To limit workflows, set steadfast.workflowLimits.",
        );
    }
    if update
        .concurrency_limit
        .is_some_and(|it| it.concurrent_tasks < 0)
    {
        return invalid("update_queue_concurrency_limit: concurrent_tasks must not be negative.");
    }
    Ok(ConcurrencyLimitConfig {
        concurrency_limit: update.concurrency_limit,
        metadata: Some(metadata(&update.reason, request, now)?),
    })
}

/// Describes a change of a limit. This stays when the limit is removed.
fn metadata(
    reason: &str,
    request: &UpdateTaskQueueConfigRequest,
    now: Timestamp,
) -> Result<ConfigMetadata, Refusal> {
    if reason.len().max(request.identity.len()) > TEXT_BYTES_MAX {
        let text = format!("Reason or identity exceeds the limit of {TEXT_BYTES_MAX} bytes.");
        return Err(Refusal::InvalidArgument(text));
    }
    Ok(ConfigMetadata {
        reason: reason.to_owned(),
        update_identity: request.identity.clone(),
        update_time: Some(now.to_proto()),
    })
}

/// Refuses the configuration of another cluster if no request could set it here.
pub(crate) fn check_imported(config: &TaskQueueConfig, kind: i32) -> Result<(), Refusal> {
    let update = |limit: &Option<RateLimitConfig>| {
        limit.as_ref().map(|limit| RateLimitUpdate {
            rate_limit: limit.rate_limit,
            reason: String::new(),
        })
    };
    let concurrency = config.queue_concurrency_limit.as_ref();
    let concurrency = concurrency.and_then(|it| it.concurrency_limit);
    let request = UpdateTaskQueueConfigRequest {
        task_queue_type: kind,
        update_queue_concurrency_limit: concurrency.map(|limit| ConcurrencyLimitUpdate {
            concurrency_limit: Some(limit),
            reason: String::new(),
        }),
        update_queue_rate_limit: update(&config.queue_rate_limit)
            .filter(|it| it.rate_limit.is_some()),
        update_fairness_key_rate_limit_default: update(&config.fairness_keys_rate_limit_default)
            .filter(|it| it.rate_limit.is_some()),
        set_fairness_weight_overrides: config.fairness_weight_overrides.clone(),
        ..Default::default()
    };
    changed(TaskQueueConfig::default(), &request, Timestamp(0)).map(drop)
}
