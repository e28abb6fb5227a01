//! A cluster that was restored to a time has each signal that was acknowledged before that time, in
//! order and once, and no event of a later time. (The other checkers read the same cluster.)

use crate::evidence::Evidence;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let Some(restored) = &evidence.restored else {
        return Vec::new();
    };
    let (until, mut found) = (restored.until, Vec::new());
    let due = restored.acknowledged.partition_point(|at| *at < until);
    if due == 0 || due == restored.acknowledged.len() {
        found.push("no signals were under way at the time of the restore".to_owned());
    }
    let there = restored.signals.len();
    if there < due {
        found.push(format!(
            "{due} signals were acknowledged, {there} are there"
        ));
    }
    for (place, (number, at)) in restored.signals.iter().enumerate() {
        if *number != place {
            found.push(format!("signal {number} stands in the place of {place}"));
        }
        if *at > until {
            found.push(format!("signal {number} came at {at:?}, after {until:?}"));
        }
    }
    found
}
