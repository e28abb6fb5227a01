//! A free place goes to the waiting run with the smallest priority key, and among those to the oldest.

use super::places::by_key;
use crate::evidence::Evidence;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let mut found = Vec::new();
    for stays in by_key(evidence).values() {
        for stay in stays {
            let Some(at) = stay.turn(stays) else {
                continue;
            };
            // A run that arrived at the same time may have come after the admission.
            let mut waiting = stays.iter().filter(|it| it.arrived < at && it.waits(at));
            let turn = (stay.priority_key, stay.arrived);
            if let Some(passed) = waiting.find(|it| (it.priority_key, it.arrived) < turn) {
                found.push(format!("{stay:?} went before {passed:?}"));
            }
        }
    }
    found
}
