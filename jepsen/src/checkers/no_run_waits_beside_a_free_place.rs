//! A run waits only while all places of its fairness key are taken. So the mutation that frees a place
//! must admit the next run. A child never waits while its parent has a place.

use super::places::{Stay, by_key, taken};
use crate::evidence::Evidence;
use crate::workload::limited::RUNS_PER_KEY;
use std::collections::BTreeSet;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let mut found = Vec::new();
    for stays in by_key(evidence).values() {
        let changes = stays.iter().flat_map(|it| [Some(it.arrived), it.closed]);
        for at in changes.flatten().collect::<BTreeSet<_>>() {
            let taken = taken(stays, at);
            let could_run =
                |it: &&Stay<'_>| taken.len() < RUNS_PER_KEY || taken.contains(it.place());
            if let Some(stay) = stays.iter().filter(could_run).find(|it| it.waits(at)) {
                let waiting = stay.workflow_id;
                found.push(format!("{waiting} waits at {at:?}, while {taken:?} run"));
            }
        }
    }
    found
}
