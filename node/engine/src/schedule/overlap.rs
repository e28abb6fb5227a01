//! Overlap policies: decide which of the due actions start, wait or are skipped.

use crate::tables::BufferedStart;
use steadfast_proto::temporal::enums::v1::ScheduleOverlapPolicy as Policy;

/// Limits the workflows that one mutation starts.
pub(super) const STARTS_MAX: usize = 10;
/// Limits the actions that wait to replace a workflow. Only the newest will start, so the older
/// ones must not fill the buffer.
const REPLACING_MAX: usize = 100;

/// What happens to a running workflow that a newer one replaces. The stronger one is greater.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Replacement {
    Cancel,
    Terminate,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// Actions that start even if a workflow runs.
    pub(super) overlapping: Vec<BufferedStart>,
    /// The action that starts because nothing runs.
    pub(super) alone: Option<BufferedStart>,
    /// Actions that stay in the buffer.
    pub(super) waiting: Vec<BufferedStart>,
    pub(super) skipped: i64,
    /// How to end the running workflow, if a newer one replaces it.
    pub(super) replacement: Option<Replacement>,
}

/// Returns the policy of an action. `own` is the schedule's.
pub(super) fn policy_of(start: &BufferedStart, own: Policy) -> Policy {
    let given = Policy::try_from(start.overlap_policy).unwrap_or(Policy::Skip);
    match (given, own) {
        (Policy::Unspecified, Policy::Unspecified) => Policy::Skip,
        (Policy::Unspecified, own) => own,
        (given, _) => given,
    }
}

fn replacement_of(policy: Policy) -> Option<Replacement> {
    match policy {
        Policy::CancelOther => Some(Replacement::Cancel),
        Policy::TerminateOther => Some(Replacement::Terminate),
        _ => None,
    }
}

/// Decides which actions of the buffer start, oldest first. `has_more` says that newer actions are
/// due, but not in the buffer yet. `in_order` keeps the actions that replace a running workflow at
/// their places; older rules keep only the last one.
pub(super) fn plan(
    buffer: Vec<BufferedStart>,
    own: Policy,
    is_running: bool,
    has_more: bool,
    in_order: bool,
) -> Plan {
    let mut plan = Plan::default();
    // The last action that ends the running workflow replaces the ones before it.
    let mut replacing = None;
    let mut kept = 0;
    let policies = buffer.iter().map(|start| policy_of(start, own));
    let mut replacing_left = policies.filter_map(replacement_of).count();
    for start in buffer {
        let policy = policy_of(&start, own);
        let is_free = !is_running && plan.alone.is_none() && replacing.is_none();
        match policy {
            Policy::AllowAll if plan.overlapping.len() < STARTS_MAX => plan.overlapping.push(start),
            Policy::AllowAll => plan.waiting.push(start),
            Policy::CancelOther | Policy::TerminateOther if is_running && in_order => {
                plan.replacement = plan.replacement.max(replacement_of(policy));
                if replacing_left <= REPLACING_MAX {
                    kept += 1;
                    plan.waiting.push(start);
                }
                replacing_left -= 1;
            }
            Policy::CancelOther | Policy::TerminateOther => {
                plan.replacement = replacement_of(policy);
                replacing = Some(start);
            }
            _ if is_free => plan.alone = Some(start),
            Policy::BufferAll => {
                kept += 1;
                plan.waiting.push(start);
            }
            Policy::BufferOne if kept == 0 => {
                kept += 1;
                plan.waiting.push(start);
            }
            Policy::BufferOne | Policy::Skip | Policy::Unspecified => plan.skipped += 1,
        }
    }
    if is_running || (has_more && replacing.is_some()) {
        // The action waits until the running workflow ends, or until a newer action replaces it.
        plan.waiting.extend(replacing);
    } else if replacing.is_some() {
        plan.alone = replacing;
    }
    if !is_running {
        plan.replacement = None;
    }
    plan
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Timestamp;

    /// Returns an action for each policy. Their times are 1, 2, 3 and so on.
    fn due(policies: &[Policy]) -> Vec<BufferedStart> {
        let start = |(at, policy): (i64, &Policy)| BufferedStart {
            nominal: Timestamp(at),
            actual: Timestamp(at),
            overlap_policy: (*policy).into(),
            manual: false,
        };
        (1..).zip(policies).map(start).collect()
    }

    /// Describes a plan: what starts, what waits, and how many are skipped.
    fn shown(buffer: Vec<BufferedStart>, is_running: bool, has_more: bool) -> String {
        let plan = plan(buffer, Policy::Unspecified, is_running, has_more, true);
        let times = |starts: &[BufferedStart]| -> Vec<i64> {
            starts.iter().map(|start| start.nominal.0).collect()
        };
        let (alone, overlapping) = (plan.alone.as_slice(), &plan.overlapping);
        let starts = [times(overlapping), times(alone)].concat();
        let (waiting, skipped) = (times(&plan.waiting), plan.skipped);
        let ends = plan
            .replacement
            .map_or(String::new(), |end| format!(", {end:?}"));
        format!("{starts:?} start, {waiting:?} wait, {skipped} skipped{ends}")
    }

    #[test]
    fn each_policy_decides_about_three_actions() {
        for (policy, idle, running) in [
            (
                Policy::Unspecified,
                "[1] start, [] wait, 2 skipped",
                "[] start, [] wait, 3 skipped",
            ),
            (
                Policy::Skip,
                "[1] start, [] wait, 2 skipped",
                "[] start, [] wait, 3 skipped",
            ),
            (
                Policy::BufferOne,
                "[1] start, [2] wait, 1 skipped",
                "[] start, [1] wait, 2 skipped",
            ),
            (
                Policy::BufferAll,
                "[1] start, [2, 3] wait, 0 skipped",
                "[] start, [1, 2, 3] wait, 0 skipped",
            ),
            (
                Policy::CancelOther,
                "[3] start, [] wait, 0 skipped",
                "[] start, [1, 2, 3] wait, 0 skipped, Cancel",
            ),
            (
                Policy::TerminateOther,
                "[3] start, [] wait, 0 skipped",
                "[] start, [1, 2, 3] wait, 0 skipped, Terminate",
            ),
            (
                Policy::AllowAll,
                "[1, 2, 3] start, [] wait, 0 skipped",
                "[1, 2, 3] start, [] wait, 0 skipped",
            ),
        ] {
            let buffer = due(&[policy; 3]);
            assert_eq!(shown(buffer.clone(), false, false), idle, "{policy:?}");
            assert_eq!(shown(buffer, true, false), running, "{policy:?}");
        }
    }

    #[test]
    fn a_replacing_action_waits_for_the_newest_that_is_due() {
        let buffer = due(&[Policy::TerminateOther; 2]);
        let text = "[] start, [2] wait, 0 skipped";
        assert_eq!(shown(buffer, false, true), text);
    }

    #[test]
    fn replacing_actions_wait_in_order_up_to_a_limit() {
        let mixed = due(&[
            Policy::TerminateOther,
            Policy::BufferOne,
            Policy::CancelOther,
        ]);
        let text = "[] start, [1, 3] wait, 1 skipped, Terminate";
        assert_eq!(shown(mixed, true, false), text);
        let many = due(&[Policy::CancelOther; REPLACING_MAX + 1]);
        let plan = plan(many.clone(), Policy::Skip, true, false, true);
        assert_eq!(plan.waiting, many[1..]);
    }

    #[test]
    fn a_mutation_starts_a_limited_number() {
        let buffer = due(&[Policy::AllowAll; STARTS_MAX + 1]);
        let plan = plan(buffer, Policy::Skip, false, false, true);
        assert_eq!(
            (plan.overlapping.len(), plan.waiting.len()),
            (STARTS_MAX, 1)
        );
    }
}
