//! Checks that runs, packs, their queues and their objects agree.

use super::{Report, for_each};
use crate::id::NamespaceNumber;
use crate::packs::{FrameSet, Pack, state};
use crate::read::namespace::by_number;
use crate::reply::Fault;
use crate::tables::{DueKind, Key, Record, Run, Tables, keys};
use crate::time::Timestamp;
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn check(
    tables: &dyn Tables,
    runs: &[Box<Run>],
    report: &mut Report,
) -> Result<(), Fault> {
    let mut packs = Vec::new();
    for_each(tables, &keys::packs_prefix(), |_, record| {
        if let Record::Pack(pack) = record {
            packs.push((**pack).clone());
        }
    })?;
    let mut pointers: BTreeMap<(NamespaceNumber, u64), Vec<u32>> = BTreeMap::new();
    for run in runs {
        check_run(tables, run, report)?;
        let packing = run.packing();
        if packing.pack != 0 {
            let frames = pointers.entry((run.run.namespace, packing.pack));
            frames.or_default().push(packing.frame);
        }
    }
    for pack in &packs {
        let frames = pointers.remove(&(pack.namespace, pack.number));
        check_pack(tables, pack, &frames.unwrap_or_default(), report)?;
    }
    report.require(pointers.is_empty(), || {
        format!("runs point to packs that are gone: {pointers:?}")
    });
    let of_runs = runs.iter().filter_map(|run| run.pack_queue_key());
    let mut named: BTreeSet<Key> = of_runs.collect();
    named.extend(packs.iter().flat_map(Pack::queue_keys));
    for_each(tables, &keys::pack_queues_prefix(), |key, record| {
        report.require(named.remove(key), || format!("nothing names {record:?}"));
    })?;
    report.require(named.is_empty(), || {
        format!("the queues of packs lack {named:?}")
    });
    check_objects(tables, &packs, report)?;
    check_overdue(tables, runs, report)
}

fn check_run(tables: &dyn Tables, run: &Run, report: &mut Report) -> Result<(), Fault> {
    let (packing, namespace) = (run.packing(), run.run.namespace);
    let mut require = |holds, text| {
        report.require(holds, || {
            format!("{}/{}: {text}: {packing:?}", run.run.id, run.run.number)
        });
    };
    if run.close.is_none() {
        require(run.added.packing.is_none(), "an open run is packed");
        return Ok(());
    }
    let has = |prefix: Key| {
        let first = tables.keys(&prefix, &keys::prefix_end(&prefix), 1, false);
        first.map(|first| !first.is_empty())
    };
    let is_queued = packing.queued_at.is_some();
    if packing.pack == 0 {
        let is_whole = !packing.lacks_history && !packing.lacks_details;
        require(is_whole, "records have moved without a frame");
        let state = state(tables, namespace)?;
        let is_owed = state.is_some_and(|it| it.queues_runs && it.unqueued_from.is_none());
        let is_owed = is_owed || packing.is_overdue;
        require(is_queued || !is_owed, "no pack will take it");
    } else if run.is_moved() {
        let is_used = has(keys::branch_use_prefix(&run.run))?;
        require(!is_used, "another run needs its history");
        let is_dropped = is_queued || !has(keys::history_prefix(&run.run))?;
        require(is_dropped, "nothing drops the rest of its history");
    } else {
        require(is_queued, "it will never move");
    }
    Ok(())
}

fn check_pack(
    tables: &dyn Tables,
    pack: &Pack,
    pointers: &[u32],
    report: &mut Report,
) -> Result<(), Fault> {
    let mut require = |holds, text| report.require(holds, || format!("{text}: {pack:?}"));
    let pointed: FrameSet = pointers.iter().copied().collect();
    let agrees = pointed == pack.pointed && pointed.len() == pointers.len();
    require(agrees, "the pointers of runs differ from their pack");
    let is_disjoint = pack.live().len() == pack.pointed.len() + pack.archived.len();
    require(is_disjoint, "an archived run is in the state");
    let has_reason = !pack.live().is_empty() || pack.recorded < pack.frames;
    require(has_reason, "an empty pack stays");
    let is_counted = state(tables, pack.namespace)?.is_some_and(|it| pack.number < it.next_pack);
    let is_known = is_counted && by_number(tables, pack.namespace)?.is_some();
    require(is_known, "its namespace does not know a pack");
    Ok(())
}

/// Each object must belong to one pack, or wait for its deletion.
fn check_objects(tables: &dyn Tables, packs: &[Pack], report: &mut Report) -> Result<(), Fault> {
    let mut used: BTreeSet<&str> = packs.iter().map(|it| it.file.object.as_str()).collect();
    report.require(used.len() == packs.len(), || {
        "two packs have one object".to_owned()
    });
    let first = keys::retired_object_key(Timestamp(i64::MIN), "");
    let mut retired = BTreeSet::new();
    // The family's prefix has two bytes.
    for_each(tables, &first[..2], |key, _| {
        retired.insert(key.clone());
    })?;
    for_each(tables, &keys::pack_object_key(""), |_, record| {
        let Record::PackObject(object) = record else {
            return;
        };
        let has_user = match object.retired_at {
            Some(at) => retired.remove(&keys::retired_object_key(at, &object.name)),
            None => used.remove(object.name.as_str()),
        };
        report.require(has_user, || format!("nothing deletes {object:?}"));
    })?;
    report.require(used.is_empty() && retired.is_empty(), || {
        format!("objects are not named, or wrongly retired: {used:?} {retired:?}")
    });
    Ok(())
}

/// A run may outlive its retention only while it waits for the archive.
fn check_overdue(tables: &dyn Tables, runs: &[Box<Run>], report: &mut Report) -> Result<(), Fault> {
    let mut stuck = BTreeSet::new();
    for run in runs.iter().filter(|run| run.packing().is_overdue) {
        let namespace = by_number(tables, run.run.namespace)?;
        if !namespace.is_some_and(|it| it.archives() || it.is_deleted()) {
            stuck.insert(run.run.namespace);
        }
    }
    if stuck.is_empty() {
        return Ok(());
    }
    for_each(tables, &keys::due_prefix(), |_, record| {
        if let Record::Due(due) = record
            && matches!(due.kind, DueKind::ResumeRetention { .. })
        {
            stuck.remove(&due.run.namespace);
        }
    })?;
    report.require(stuck.is_empty(), || {
        format!("runs wait for an archive that is off in {stuck:?}")
    });
    Ok(())
}
