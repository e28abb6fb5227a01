//! Claims queued tasks for waiting polls.
//!
//! A look at a queue can be requested at any time. The proposer looks when it builds its next
//! entries, after the mutations in them have reserved their polls. So a poll that gets its task from
//! such a mutation needs no claim of its own.

use super::item::encode_mutation;
use super::pending::Waiting;
use super::propose::Queued;
use super::{Core, Office};
use crate::matching::{BacklogScan, Claim, FairnessSettings};
use steadfast_engine::id::QueueKey;
use steadfast_engine::priority::weight_per_mille;
use steadfast_engine::read::namespace;
use steadfast_engine::read::queue;
use steadfast_engine::rules::Rule;
use steadfast_engine::{Fault, Mutation};
use steadfast_proto::temporal::taskqueue::v1::RateLimitConfig;

/// Limit of tasks that one look claims in each list. The end of each claim requests the next look.
const CLAIMS_MAX: usize = 64;
/// The setting that lets the fairness keys of a queue take turns.
const FAIRNESS_KEY: &str = "matching.enableFairness";

impl Core {
    /// Requests a look at a queue's backlog, if waiting polls may find a task there.
    pub(super) fn request_claims(&self, office: &Office, queue: &QueueKey) {
        if office.matching.request_backlog_scan(queue) {
            // The send fails only after the proposer loop has ended, and then the office ends.
            drop(office.queue.send(Queued::Look(queue.clone())));
        }
    }

    /// Applies the limits and weights that an operator has set for a queue.
    pub(super) fn limit_rate(&self, office: &Office, queue: &QueueKey) {
        match queue::config(&self.view(), queue) {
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
                office.matching.set_fairness(queue, fairness);
                let per_second = rate(config.queue_rate_limit);
                office.matching.limit_rate(queue, per_second);
            }
            Err(fault) => tracing::error!(%fault, "the limit of a queue cannot be read"),
        }
    }

    /// Applies the limits that operators have set for queues.
    pub(super) fn limit_rates(&self, office: &Office) {
        match queue::configured(&self.view()) {
            Ok(queues) => {
                for queue in queues {
                    self.limit_rate(office, &queue);
                }
            }
            Err(fault) => tracing::error!(%fault, "the limits of queues cannot be read"),
        }
    }

    /// Holds waiting polls for the queued tasks that no pending claim will take.
    pub(super) fn claims_of(&self, office: &Office, queue: &QueueKey) -> Vec<Claim> {
        let scans = office.matching.begin_backlog_scans(queue);
        let mut claims = Vec::new();
        if self.proposes_nothing(office) {
            return claims;
        }
        for before in &scans {
            match self.find_claims(office, queue, before) {
                Ok(found) => claims.extend(found),
                Err(fault) => tracing::error!(%fault, "a task queue cannot be read"),
            }
        }
        claims
    }

    fn find_claims(
        &self,
        office: &Office,
        queue: &QueueKey,
        before: &BacklogScan,
    ) -> Result<Vec<Claim>, Fault> {
        let (matching, view) = (&office.matching, self.view());
        let claims_max = self.sizes.batch(CLAIMS_MAX);
        let is_fair = is_fair(&view, queue)?;
        if let Some(fair) = matching.claim_by_fairness(queue, is_fair, before, &view, claims_max)? {
            if fair.has_more {
                self.request_claims(office, queue);
            }
            return Ok(fair.claims);
        }
        let limit = before.claims + before.waiting.min(claims_max);
        let backlog = queue::list_backlog(&view, queue.list(before.version.as_ref()), limit)?;
        Ok(matching.finish_backlog_scan(queue, before, backlog.count))
    }

    /// Encodes a claim for a held poll, and adds it to the pending proposals. Returns its sequence number and its bytes.
    pub(super) fn encode_claim(&self, office: &Office, claim: Claim) -> Option<(u64, Vec<u8>)> {
        let Claim {
            reservation,
            version,
            task,
        } = claim;
        let (queue, poll) = (reservation.queue.clone(), reservation.poll);
        let mutation = match task {
            Some(task) => Mutation::ClaimQueuedTask { reservation, task },
            None => Mutation::ClaimTask(reservation),
        };
        match encode_mutation(&mutation) {
            Ok(bytes) => {
                self.telemetry.claims.add(1);
                self.telemetry.proposals.add(1);
                let sequence = self.next_sequence();
                office.pending.insert(
                    sequence,
                    Waiting {
                        answer: None,
                        _admitted: None,
                        polls: vec![poll],
                        claim: Some((queue, version)),
                    },
                );
                Some((sequence, bytes))
            }
            Err(error) => {
                tracing::error!(%error, "a claim was not proposed");
                office.matching.end_claim(queue.list(version.as_ref()));
                // Requests no new look, because the same claim would fail again.
                office.matching.give_back(poll);
                None
            }
        }
    }
}

/// Returns whether the fairness keys of a queue take turns.
fn is_fair(view: &super::View, queue: &QueueKey) -> Result<bool, Fault> {
    let of_queue = Some((&*queue.name, queue.kind));
    let setting = view.setting(FAIRNESS_KEY, queue.namespace, of_queue)?;
    Ok(setting.is_some_and(|value| value == true)
        && namespace::meta(view)?.follows(Rule::FairnessKeys))
}
