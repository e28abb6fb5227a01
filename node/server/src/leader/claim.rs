//! Claims queued tasks for waiting polls.
//!
//! A look at a queue can be requested at any time. The proposer looks when it builds its next
//! entries, after the mutations in them have reserved their polls. So a poll that gets its task from
//! such a mutation needs no claim of its own.

use super::Leader;
use super::matching::{BacklogScan, Claim, Sharing};
use crate::shard::{Core, Office, View};
use steadfast_engine::id::QueueKey;
use steadfast_engine::places::read::{activity_limit, running_activities};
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

/// Requests a look at each queue with waiting polls.
pub(super) fn request_all(office: &Office) {
    let (_, queues) = Leader::of(office).matching.waiting();
    for queue in queues {
        request(office, &queue);
    }
}

/// Requests a look at a queue in which an activity has freed its place.
pub(super) fn free_place(office: &Office, queue: &QueueKey, fairness_key: String) {
    Leader::of(office).matching.free_place(queue, fairness_key);
    request(office, queue);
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
    let limit = activity_limit(&view, queue)?;
    let mut free_places = usize::MAX;
    if let Some(most) = limit.running {
        let free = most.saturating_sub(running_activities(&view, queue, None)?);
        let free = usize::try_from(free).unwrap_or(usize::MAX);
        free_places = free.saturating_sub(matching.claims_in(queue));
    }
    // A freed place and the end of a claim both request the next look.
    if free_places == 0 {
        return Ok(Vec::new());
    }
    let sharing = Sharing {
        is_fair: is_fair(&view, queue)?,
        key_places: limit.per_fairness_key,
    };
    let limits = (claims_max, free_places);
    if let Some(fair) = matching.claim_by_fairness(queue, sharing, before, &view, limits)? {
        if fair.has_more {
            request(office, queue);
        }
        return Ok(fair.claims);
    }
    let limit = before.claims + before.waiting.min(claims_max).min(free_places);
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
