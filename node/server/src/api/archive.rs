//! Temporal's archival: the settings of a namespace, and runs that only the archive has.
//!
//! Only a call with a run id asks the archive, as on Temporal. The records of the packs rule out
//! almost every id that never existed, so an ordinary NOT_FOUND does not need the store.

mod list;

pub(super) use list::list_archived_workflow_executions;

use super::Api;
use super::status::invalid;
use crate::packs::{self, Laid, PackError};
use crate::readers::{Lane, ReadError};
use crate::shard::Class;
use futures::future::join_all;
use std::ops::Range;
use steadfast_engine::Mutation;
use steadfast_engine::budget::Budget;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::mutation::ExecutionTarget;
use steadfast_engine::packs::{Pack, PackStep, pack, packs_below};
use steadfast_engine::read::{StoredRun, namespace};
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::Namespace;
use steadfast_proto::temporal::enums::v1::ArchivalState;
use steadfast_proto::temporal::namespace::v1::NamespaceConfig;
use tonic::{Code, Status};

/// Limits the Bloom filters that one call reads at a time.
const FILTERS_AT_ONCE: usize = 16;
/// Limits the records of packs that are read at once, and gives the steps of each.
const RECORDS_AT_ONCE: usize = 64;
const RECORD_STEPS: u64 = 20;

/// Refuses settings that these nodes cannot follow.
pub(super) fn check_settings(
    api: &Api,
    states: [ArchivalState; 2],
    uris: [&str; 2],
) -> Result<(), Status> {
    let enables = states.contains(&ArchivalState::Enabled);
    let Some(url) = packs::store_url(&api.shard.core) else {
        // A user who trusted the archive would lose the histories at the end of their retention.
        return match enables {
            true => Err(invalid(format!("archival {}", packs::NEEDS_STORE))),
            false => Ok(()),
        };
    };
    let is_other = |uri: &&str| uri.trim_end_matches('/') != url.trim_end_matches('/');
    // The message leaves the caller's URI out, because it could contain a password.
    if uris.iter().filter(|uri| !uri.is_empty()).any(is_other) {
        return Err(invalid(format!(
            "the archive lies in the object store of the nodes; leave the URI out, or give {url}"
        )));
    }
    match enables {
        true => api.require_rule(Rule::Packs),
        false => Ok(()),
    }
}

/// Adds the states and the place of a namespace's archive to its description.
pub(super) fn describe(namespace: &Namespace, url: Option<&str>, config: &mut NamespaceConfig) {
    let Some(archival) = namespace.added.archival else {
        return;
    };
    let state = |is_enabled| match is_enabled {
        true => ArchivalState::Enabled,
        false => ArchivalState::Disabled,
    };
    config.set_history_archival_state(state(archival.history));
    config.set_visibility_archival_state(state(archival.visibility));
    config.history_archival_uri = url.unwrap_or_default().to_owned();
    config.visibility_archival_uri = url.unwrap_or_default().to_owned();
}

/// The place of an archived run.
struct Found {
    pack: Pack,
    frame: u32,
    range: Range<u64>,
}

/// Reads a run for which a linearizable read has returned `refusal`. Returns that refusal if the
/// archive does not have the run either.
pub(super) async fn find(
    api: &Api,
    namespace: NamespaceNumber,
    target: &ExecutionTarget,
    refusal: Status,
) -> Result<(Laid, StoredRun), Status> {
    if !may_be_archived(target, &refusal) {
        return Err(refusal);
    }
    // The box keeps the futures of calls small that never need the archive.
    let found = Box::pin(search_packs(api, namespace, target)).await?;
    let Found { pack, frame, range } = found.ok_or(refusal)?;
    let frame = packs::frame(&api.shard.core, &pack, frame, range).await?;
    let reference = frame.run().run.clone();
    let laid = Laid::new(api.shard.view(), Some(frame));
    let run = laid.run(&reference).map_err(PackError::from)?;
    Ok((laid, run))
}

/// Deletes a run from the archive. `outcome` is that of its deletion from the state.
pub(super) async fn delete(
    api: &Api,
    namespace: NamespaceNumber,
    target: &ExecutionTarget,
    mut outcome: Result<(), Status>,
) -> Result<(), Status> {
    let stored = namespace::by_number(&api.shard.view(), namespace).map_err(PackError::from)?;
    // An archived run can come back from a file, and be archived again.
    let has_copies = stored.is_some_and(|it| it.has_imports());
    let may_remain = |outcome: &Result<(), Status>| match outcome {
        Ok(()) => has_copies && !target.run_id.is_empty(),
        Err(refusal) => may_be_archived(target, refusal),
    };
    while may_remain(&outcome)
        && let Some(found) = Box::pin(search_packs(api, namespace, target)).await?
    {
        let step = PackStep::DeleteArchived {
            namespace,
            number: found.pack.number,
            frame: found.frame,
        };
        api.propose_without_reply(Class::Drains, Mutation::Packs(step))
            .await?;
        outcome = Ok(());
    }
    outcome
}

fn may_be_archived(target: &ExecutionTarget, refusal: &Status) -> bool {
    refusal.code() == Code::NotFound && !target.run_id.is_empty()
}

async fn search_packs(
    api: &Api,
    namespace: NamespaceNumber,
    target: &ExecutionTarget,
) -> Result<Option<Found>, PackError> {
    let stored = namespace::by_number(&api.shard.view(), namespace)?;
    if stored.is_none_or(|it| it.added.archival.is_none()) {
        return Ok(None);
    }
    let run_id = target.run_id.clone();
    let choose = move |pack: Pack, _: &Budget| {
        (pack.has_archived() && pack.may_hold(&run_id)).then_some(pack.number)
    };
    let mut numbers = select(api, namespace, u64::MAX, usize::MAX, choose).await?;
    // Most runs close soon after their start.
    numbers.reverse();
    let mut loss = None;
    for numbers in numbers.chunks(FILTERS_AT_ONCE) {
        let mut searches = Vec::new();
        for number in numbers {
            searches.push(search(api, namespace, *number, target));
        }
        for searched in join_all(searches).await {
            match searched {
                Ok(Some(found)) => return Ok(Some(found)),
                Ok(None) | Err(PackError::Gone) => {}
                // Another pack may have the run.
                Err(lost @ PackError::Lost(_)) => loss = Some(lost),
                Err(error @ (PackError::Unavailable(_) | PackError::Read(_))) => return Err(error),
            }
        }
    }
    loss.map_or(Ok(None), Err)
}

async fn search(
    api: &Api,
    namespace: NamespaceNumber,
    number: u64,
    target: &ExecutionTarget,
) -> Result<Option<Found>, PackError> {
    let core = &api.shard.core;
    let pack = pack(&api.shard.view(), namespace, number)?.ok_or(PackError::Gone)?;
    let filter = packs::filter(core, &pack).await?;
    if !filter.may_have(&target.workflow_id) {
        return Ok(None);
    }
    let tail = packs::tail(core, &pack).await?;
    let entry = tail.entries.iter().find(|entry| {
        entry.run_id.eq_ignore_ascii_case(&target.run_id)
            && entry.workflow_id == target.workflow_id
            && pack.is_archived(entry.frame)
    });
    Ok(entry.map(|entry| Found {
        frame: entry.frame,
        range: entry.range.clone(),
        pack,
    }))
}

/// Goes through the records of the packs below a number, the newest first, until `choose` has
/// accepted `limit` of them. Does not ask the store.
async fn select<T: Send + 'static>(
    api: &Api,
    namespace: NamespaceNumber,
    mut below: u64,
    limit: usize,
    choose: impl Fn(Pack, &Budget) -> Option<T> + Send + 'static,
) -> Result<Vec<T>, ReadError> {
    let (view, mut records) = (api.shard.view(), Vec::new().into_iter());
    let advance = move |chosen: &mut Vec<T>, budget: &Budget| {
        let Some(pack): Option<Pack> = records.next() else {
            records = packs_below(&view, namespace, below, RECORDS_AT_ONCE)?.into_iter();
            return Ok(records.len() == 0);
        };
        budget.spend(RECORD_STEPS);
        below = pack.number;
        chosen.extend(choose(pack, budget));
        Ok(chosen.len() == limit)
    };
    let readers = api.shard.readers();
    readers.run(Lane::Short, Vec::new(), advance).await
}
