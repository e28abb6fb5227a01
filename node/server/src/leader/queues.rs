//! Keeps the matching in step with the state and with time: limits, versions, and unused queues.

use super::matching::FairnessSettings;
use super::{Leader, claim};
use crate::shard::{Core, Office};
use std::time::Duration;
use steadfast_engine::id::{QueueKey, TaskKind};
use steadfast_engine::priority::weight_per_mille;
use steadfast_engine::read::{namespace, queue};
use steadfast_engine::rules::Rule;
use steadfast_engine::{Fault, Mutation};
use steadfast_proto::temporal::taskqueue::v1::RateLimitConfig;
use tokio::time::Instant;

/// Interval between checks for queues that have tasks but no polls.
const UNATTENDED_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Interval between checks for unused queues.
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);

/// Applies the limits and weights that an operator has set for a queue.
pub(super) fn limit_rate(core: &Core, leader: &Leader, queue: &QueueKey) {
    match queue::config(&core.view(), queue) {
        Ok(config) => {
            let config = config.unwrap_or_default();
            let rate = |limit: Option<RateLimitConfig>| {
                let limit = limit.and_then(|limit| limit.rate_limit);
                limit.map(|limit| f64::from(limit.requests_per_second))
            };
            let weights = config.fairness_weight_overrides.into_iter();
            let fairness = FairnessSettings {
                key_rate: rate(config.fairness_keys_rate_limit_default),
                weights: weights
                    .map(|(key, weight)| (key, weight_per_mille(weight)))
                    .collect(),
                ..FairnessSettings::default()
            };
            // All Nexus tasks have the empty fairness key.
            let weight = fairness.weights.get("").map(|it| f64::from(*it) / 1_000.0);
            let of_key = fairness.key_rate.filter(|_| queue.kind == TaskKind::Nexus);
            let of_key = of_key.map(|rate| rate * weight.unwrap_or(1.0));
            leader.matching.set_fairness(queue, fairness);
            let limits = rate(config.queue_rate_limit).into_iter().chain(of_key);
            let per_second = limits.reduce(f64::min);
            leader.matching.limit_rate(queue, per_second);
        }
        Err(fault) => tracing::error!(%fault, "the limit of a queue cannot be read"),
    }
}

/// Applies what the state says about queues, before the first poll of an office.
pub(super) fn prepare(core: &Core, leader: &Leader) {
    match queue::configured(&core.view()) {
        Ok(queues) => {
            for queue in queues {
                limit_rate(core, leader, &queue);
            }
        }
        Err(fault) => tracing::error!(%fault, "the limits of queues cannot be read"),
    }
    follow_versions(core, leader);
}

/// Abandons sticky queues that have no polls, continues limited queues, and removes unused queues.
pub(super) async fn watch(core: &Core, office: &Office) {
    let leader = Leader::of(office);
    let mut swept = Instant::now();
    loop {
        core.beat(UNATTENDED_CHECK_INTERVAL).await;
        follow_versions(core, leader);
        if swept.elapsed() >= SWEEP_INTERVAL {
            swept = Instant::now();
            leader.matching.sweep();
            leader.workers.sweep();
        }
        for queue in leader.matching.reopened() {
            claim::request(office, &queue);
        }
        for queue in leader.matching.unattended() {
            match is_sticky(core, &queue) {
                Ok(true) => core.propose_detached(office, Mutation::AbandonStickyQueue(queue)),
                Ok(false) => {}
                Err(fault) => tracing::error!(%fault, "a task queue cannot be read"),
            }
        }
    }
}

/// Tells the matching whether the engine version in force has deployments.
fn follow_versions(core: &Core, leader: &Leader) {
    if let Ok(meta) = namespace::meta(&core.view()) {
        leader
            .matching
            .follow_versions(meta.follows(Rule::WorkerDeployments));
    }
}

fn is_sticky(core: &Core, queue: &QueueKey) -> Result<bool, Fault> {
    let run = queue::first_run(&core.view(), queue)?;
    Ok(run.is_some_and(|run| {
        run.workflow_task
            .as_ref()
            .is_some_and(|task| task.sticky && task.queue == queue.name)
    }))
}
