//! Claims queued tasks for waiting polls.
//!
//! A look at a queue can be requested at any time. The proposer looks when it builds its next
//! entries, after the mutations in them have reserved their polls. So a poll that gets its task from
//! such a mutation needs no claim of its own.

use super::Leader;
use super::matching::{BacklogScan, Claim};
use crate::shard::{Core, Office, View};
use steadfast_engine::id::QueueKey;
use steadfast_engine::read::{namespace, queue};
use steadfast_engine::rules::Rule;
use steadfast_engine::{Fault, Mutation};

/// Limit of tasks that one look claims in each list. The end of each claim requests the next look.
const CLAIMS_MAX: usize = 64;
/// The setting that lets the fairness keys of a queue take turns.
const FAIRNESS_KEY: &str = "matching.enableFairness";

/// Requests a look at a queue's backlog, if waiting polls may find a task there.
pub(super) fn request(office: &Office, queue: &QueueKey) {
    if Leader::of(office).matching.request_backlog_scan(queue) {
        office.look_at(queue.clone());
    }
}

/// Holds waiting polls for the queued tasks that no pending claim will take.
pub(super) fn look(core: &Core, office: &Office, queue: &QueueKey) -> Vec<Claim> {
    let scans = Leader::of(office).matching.begin_backlog_scans(queue);
    let mut claims = Vec::new();
    if core.proposes_nothing(office) {
        return claims;
    }
    for before in &scans {
        match find_claims(core, office, queue, before) {
            Ok(found) => claims.extend(found),
            Err(fault) => tracing::error!(%fault, "a task queue cannot be read"),
        }
    }
    claims
}

fn find_claims(
    core: &Core,
    office: &Office,
    queue: &QueueKey,
    before: &BacklogScan,
) -> Result<Vec<Claim>, Fault> {
    let (matching, view) = (&Leader::of(office).matching, core.view());
    let claims_max = core.sizes.batch(CLAIMS_MAX);
    let is_fair = is_fair(&view, queue)?;
    if let Some(fair) = matching.claim_by_fairness(queue, is_fair, before, &view, claims_max)? {
        if fair.has_more {
            request(office, queue);
        }
        return Ok(fair.claims);
    }
    let limit = before.claims + before.waiting.min(claims_max);
    let backlog = queue::list_backlog(&view, queue.list(before.version.as_ref()), limit)?;
    Ok(matching.finish_backlog_scan(queue, before, backlog.count))
}

/// Adds a claim to the pending proposals. Returns its sequence number and its bytes.
pub(super) fn add(core: &Core, office: &Office, claim: Claim) -> Option<(u64, Vec<u8>)> {
    let (queue, poll) = (claim.reservation.queue.clone(), claim.reservation.poll);
    let reservation = claim.reservation;
    let mutation = match claim.task {
        Some(task) => Mutation::ClaimQueuedTask { reservation, task },
        None => Mutation::ClaimTask(reservation),
    };
    match core.add_claim(office, &mutation, poll, (queue, claim.version)) {
        Ok(added) => Some(added),
        Err((queue, version)) => {
            let matching = &Leader::of(office).matching;
            matching.end_claim(queue.list(version.as_ref()));
            // Requests no new look, because the same claim would fail again.
            matching.give_back(poll);
            None
        }
    }
}

/// Returns whether the fairness keys of a queue take turns.
fn is_fair(view: &View, queue: &QueueKey) -> Result<bool, Fault> {
    let of_queue = Some((&*queue.name, queue.kind));
    let setting = view.setting(FAIRNESS_KEY, queue.namespace, of_queue)?;
    Ok(setting.is_some_and(|value| value == true)
        && namespace::meta(view)?.follows(Rule::FairnessKeys))
}
