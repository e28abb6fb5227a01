//! Sets aside an execution that breaks `apply`, so that all others continue.
//!
//! A quarantined execution can be read, deleted and released. Its due items and queue entries are
//! dropped when they come up, because [`crate::repair`] derives them again. Work that cannot be
//! derived, such as a message, is held until the release.

use crate::id::{ExecutionKind, RunRef};
use crate::proto::keyword_list_payload;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{DueKind, Key, MessageBody, Record, Tables, WriteSet, keys, wrong_record};
use crate::{Effect, execution};
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::Payload;

/// Returns why an execution is quarantined; an empty text if it is not. Returns `None` if it does
/// not exist, or is a batch job.
pub fn reason(tables: &dyn Tables, run: &RunRef) -> Result<Option<String>, Fault> {
    Ok(match tables.get(&keys::run_key(run))?.as_deref() {
        Some(Record::Run(run)) => Some(run.quarantined.clone()),
        Some(Record::ActivityRun(run)) => Some(run.quarantined.clone()),
        Some(Record::NexusRun(run)) => Some(run.quarantined.clone()),
        Some(Record::Schedule(schedule)) => Some(schedule.quarantined.clone()),
        Some(_) | None => None,
    })
}

pub(crate) fn contains(tables: &dyn Tables, run: &RunRef) -> Result<bool, Fault> {
    Ok(reason(tables, run)?.is_some_and(|reason| !reason.is_empty()))
}

/// Returns up to `limit` quarantined executions whose runs have this number or a higher one.
pub fn list(tables: &dyn Tables, from: u64, limit: usize) -> Result<Vec<RunRef>, Fault> {
    let end = keys::prefix_end(&keys::quarantine_prefix());
    let entries = tables.scan(&keys::quarantine_key(from), &end, limit, false)?;
    let runs = entries.iter().map(|(_, record)| match &**record {
        Record::Quarantine(run) => Ok(run.clone()),
        other => Err(wrong_record(other)),
    });
    runs.collect()
}

/// Adds a quarantine to the search attributes that a description shows.
pub(crate) fn describe(reason: &str, attributes: &mut BTreeMap<String, Payload>) {
    if !reason.is_empty() {
        let problem = ["category=Quarantined".to_owned(), format!("cause={reason}")];
        attributes.insert(
            execution::REPORTED_PROBLEMS.to_owned(),
            keyword_list_payload(&problem),
        );
    }
}

/// Stores the reason in the execution's record. Returns false if there is no such record.
pub(crate) fn set_reason(
    set: &mut WriteSet<'_>,
    run: &RunRef,
    reason: &str,
) -> Result<bool, Fault> {
    let key = keys::run_key(run);
    let mut record = match set.get(&key)? {
        Some(record) if run.kind != ExecutionKind::BatchJob => (*record).clone(),
        Some(_) | None => return Ok(false),
    };
    let stored = match &mut record {
        Record::Run(run) => &mut run.quarantined,
        Record::ActivityRun(run) => &mut run.quarantined,
        Record::NexusRun(run) => &mut run.quarantined,
        Record::Schedule(schedule) => &mut schedule.quarantined,
        other => return Err(wrong_record(other)),
    };
    reason.clone_into(stored);
    if let Record::Run(run) = &record {
        run.follow_in_line(set);
    }
    set.put(key, record);
    Ok(true)
}

pub(crate) fn add_to_index(set: &mut WriteSet<'_>, run: &RunRef) {
    if set.follows(Rule::QuarantineRelease) {
        set.put(
            keys::quarantine_key(run.number),
            Record::Quarantine(run.clone()),
        );
    }
}

/// Takes a message or due item out of its index until a run is released or deleted.
pub(crate) fn hold(set: &mut WriteSet<'_>, run: &RunRef, key: Key, record: Record) {
    // Older rules may have quarantined the run.
    add_to_index(set, run);
    set.put(keys::held_key(run.number, &key), record);
    set.delete(key);
}

/// Ends the quarantine of an execution that is being deleted, if it has a reason. Others may wait
/// for the held messages. Returns whether a quarantine ended.
pub(crate) fn end_by_deletion(set: &mut WriteSet<'_>, run: &RunRef, reason: &str) -> bool {
    let ends = !reason.is_empty() && set.follows(Rule::QuarantineRelease);
    if ends {
        set.delete(keys::quarantine_key(run.number));
        set.add_due(set.now, run.clone(), DueKind::Repair { from: Key::new() });
    }
    ends
}

/// Returns the held records of these run numbers to their indexes, until the budget is spent. Returns
/// whether all are back.
pub(crate) fn return_held(
    set: &mut WriteSet<'_>,
    numbers: std::ops::Range<u64>,
) -> Result<bool, Fault> {
    let prefix = keys::held_key(numbers.start, &[]);
    let (mut from, end) = (prefix.clone(), keys::held_key(numbers.end, &[]));
    // One at a time, because a message can have megabytes.
    while let Some((held, record)) = set.scan(&from, &end, 1, false)?.pop() {
        let key = held.slice(prefix.len()..);
        from = keys::key_after(&held);
        set.delete(held);
        let effect = match &*record {
            Record::Due(_) => Some(Effect::DueAt(set.now)),
            Record::ReadyCall(ready) => Some(Effect::CallReady(ready.destination)),
            // If this start broke `apply` again, there would be no run to quarantine.
            Record::Message(message)
                if matches!(message.body, MessageBody::StartChild(_))
                    && set.run(&message.source)?.is_none() =>
            {
                None
            }
            Record::Message(_) => keys::message_of_key(&key).map(Effect::OutboxReady),
            other => return Err(wrong_record(other)),
        };
        if let Some(effect) = effect {
            set.put(key, (*record).clone());
            set.effects.push(effect);
        }
        if set.must_pause() {
            return Ok(false);
        }
    }
    Ok(true)
}
