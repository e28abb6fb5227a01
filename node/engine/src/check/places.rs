//! Counts the places again from the runs and attempts that hold them.

use super::{Report, for_each};
use crate::places::{Lane, WAITS_FOR, read};
use crate::read::namespace::by_number;
use crate::reply::Fault;
use crate::tables::{DueKind, Key, PlaceCounts, Record, Run, Tables, keys};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn check(
    tables: &dyn Tables,
    runs: &[Box<Run>],
    report: &mut Report,
) -> Result<(), Fault> {
    let (mut stored, mut attempts, mut admissions) = (BTreeMap::new(), Vec::new(), Vec::new());
    for_each(tables, &keys::indexes_prefix(), |key, record| {
        if let Record::PlaceCounts(_) | Record::PlaceHolders(_) | Record::WaitingRun(_) = record {
            stored.insert(key.clone(), record.clone());
        } else if let Record::CountedAttempt(attempt) = record {
            attempts.push(attempt.clone());
        } else if let Record::Due(due) = record
            && let DueKind::Admit { from, end } = &due.kind
        {
            admissions.push(from.clone()..end.clone());
        }
    })?;
    let mut expected = Expected::default();
    for run in runs {
        expected.add_run(run, report);
    }
    for attempt in attempts {
        expected.count(&attempt.lane(), 1, 0);
        let (no_run, kind) = attempt.due_item();
        let item = tables.get(&keys::due_key(attempt.check_at, &no_run, &kind))?;
        report.require(item.is_some(), || format!("nothing ends {attempt:?}"));
    }
    for lane in &expected.lines {
        let rules = read::workflow_rules(tables, lane.namespace)?;
        let rule = rules.iter().find(|(rule, _)| rule.name == lane.name);
        let running = lane.counts(tables)?.running;
        let is_full = rule.is_some_and(|(rule, _)| running >= rule.running);
        let prefix = keys::waiting_runs_prefix(lane);
        let is_next = admissions.iter().any(|range| range.contains(&prefix));
        // The new name of a deleted namespace can have other rules.
        let is_deleted = by_number(tables, lane.namespace)?.is_none_or(|it| it.is_deleted());
        report.require(is_full || is_next || is_deleted, || {
            format!("a run waits beside a free place of {lane:?}")
        });
    }
    let expected = expected.records();
    let all = expected.keys().chain(stored.keys());
    for key in all.collect::<BTreeSet<_>>() {
        let (found, wanted) = (stored.get(key), expected.get(key));
        report.require(found == wanted, || {
            format!("{key:?} holds {found:?}, and should hold {wanted:?}")
        });
    }
    Ok(())
}

#[derive(Debug, Default)]
struct Expected {
    counts: BTreeMap<Key, PlaceCounts>,
    holders: BTreeMap<u64, u64>,
    waiting: BTreeMap<Key, Record>,
    /// The lanes with a run that can be admitted.
    lines: BTreeSet<Lane>,
}

impl Expected {
    fn add_run(&mut self, run: &Run, report: &mut Report) {
        let Some(place) = run.added.place.as_ref() else {
            return;
        };
        let waits = run.awaited_place().is_some();
        let is_shown = run.search_attributes.contains_key(WAITS_FOR);
        report.require(
            waits == is_shown && !(waits && run.workflow_task.is_some()),
            || format!("{}: a waiting run has {WAITS_FOR}, and no task", run.run.id),
        );
        let lane = place.lane(run.run.namespace);
        if waits {
            self.count(&lane, 0, 1);
        } else if run.close.is_none() {
            let holders = self.holders.entry(place.number).or_default();
            *holders += 1;
            let is_first = *holders == 1;
            self.count(&lane, u64::from(is_first), 0);
        }
        if run.is_in_line() {
            let key = keys::waiting_run_key(&lane, place.turn);
            let entry = Record::WaitingRun(run.run.clone());
            self.waiting.insert(key, entry);
            self.lines.insert(lane);
        }
    }

    fn count(&mut self, lane: &Lane, running: u64, waiting: u64) {
        let total = keys::place_total_key(lane.namespace, lane.work, &lane.name);
        for key in [keys::lane_key(lane), total] {
            let counts = self.counts.entry(key).or_default();
            counts.running += running;
            counts.waiting += waiting;
        }
    }

    fn records(self) -> BTreeMap<Key, Record> {
        let mut records = self.waiting;
        for (key, counts) in self.counts {
            records.insert(key, Record::PlaceCounts(counts));
        }
        for (number, count) in self.holders {
            records.insert(keys::place_holders_key(number), Record::PlaceHolders(count));
        }
        records
    }
}
