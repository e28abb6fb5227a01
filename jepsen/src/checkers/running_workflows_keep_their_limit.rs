//! No run gets a place beyond the limit of its fairness key. Only the reset of a closed run may exceed
//! the limit, because it does not wait.

use super::places::{Stay, by_key};
use crate::evidence::Evidence;
use crate::workload::limited::RUNS_PER_KEY;
use std::collections::BTreeSet;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let mut found = Vec::new();
    for (key, stays) in by_key(evidence) {
        let turns: BTreeSet<_> = stays.iter().filter_map(|stay| stay.turn(&stays)).collect();
        for at in turns {
            // A reset at the same time may have come after the admission.
            let counts = |it: &&Stay<'_>| it.holds(at) && !(it.reopens && it.arrived == at);
            let taken: BTreeSet<_> = stays.iter().filter(counts).map(Stay::place).collect();
            if taken.len() > RUNS_PER_KEY {
                found.push(format!("{taken:?} of the key {key} run at {at:?}"));
            }
        }
    }
    found
}
