//! Removes records from the states of walks. The invariants must detect each loss.

use crate::model::memory::Memory;
use crate::model::walk::Walk;
use std::collections::BTreeSet;
use steadfast_engine::check::check_state;
use steadfast_engine::id::RunRef;
use steadfast_engine::read;
use steadfast_engine::tables::{Key, MessageBody, Record, keys, run_prefix};

const FAMILIES: [&str; 9] = [
    "Activity",
    "ActivityById",
    "Child",
    "Due",
    "HistoryBatch",
    "LargePart",
    "QueueTask",
    "Run",
    "Visibility",
];

#[test]
fn the_invariants_detect_a_lost_record() {
    let mut seen = BTreeSet::new();
    for seed in 0..8 {
        let mut walk = Walk::new(seed);
        walk.walk(200);
        let mut memory = walk.memory;
        for (key, record) in memory.0.clone() {
            let Some(family) = family_of_open_run(&memory, &key, &record) else {
                continue;
            };
            memory.0.remove(&key);
            let sound = check_state(&memory).is_ok_and(|violations| violations.is_empty());
            assert!(!sound, "seed {seed}: nothing misses {record:?}");
            memory.0.insert(key, record);
            seen.insert(family);
        }
    }
    assert!(seen.is_superset(&FAMILIES.into()), "{seen:?}");
}

/// Returns the record's family if the checks must detect its loss. What closed runs leave in
/// queues and due times may disappear at any time.
fn family_of_open_run(memory: &Memory, key: &Key, record: &Record) -> Option<&'static str> {
    let is_open = |run: &RunRef| {
        let key = keys::run_key(run);
        let found = memory.0.get(&key).map(|record| &**record);
        matches!(found, Some(Record::Run(run)) if run.close.is_none() && run.quarantined.is_empty())
    };
    let owner = memory.0.values().find_map(|record| match &**record {
        Record::Run(run) if key.starts_with(&run_prefix(&run.run)) => Some(&run.run),
        _ => None,
    });
    let of_open = owner.is_some_and(is_open);
    match record {
        Record::Child(_) => of_open.then_some("Child"),
        Record::External(_) => of_open.then_some("External"),
        Record::Message(message) => match message.body {
            MessageBody::StartChild(_)
            | MessageBody::SignalExternal(_)
            | MessageBody::RequestCancelExternal(_) => {
                is_open(&message.source).then_some("Message")
            }
            _ => None,
        },
        Record::Activity(_) => of_open.then_some("Activity"),
        Record::ActivityById(_) => of_open.then_some("ActivityById"),
        Record::Due(due) => is_open(&due.run).then_some("Due"),
        Record::HistoryBatch(_) => {
            let is_local = |run: &&RunRef| !read::run(memory, run).unwrap().unwrap().is_moved();
            owner.filter(is_local).map(|_| "HistoryBatch")
        }
        Record::LargePart(_) => owner.map(|_| "LargePart"),
        Record::QueueTask(task) => is_open(&task.run).then_some("QueueTask"),
        Record::Run(_) => Some("Run"),
        Record::Visibility(_) => Some("Visibility"),
        _ => None,
    }
}
