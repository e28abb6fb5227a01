//! Workers never have more attempts than the limits of their queue and of a fairness key allow, also
//! if the attempts are eager or their workflows have closed.
//!
//! An attempt counts from its arrival until its worker begins to answer, or until it can time out.
//! The first two are in the workers' time, the last is in cluster time. Neither is compared with the
//! other, so wrong clocks do not matter.

use crate::evidence::Evidence;
use crate::operation::{CallRequest, LimitedAttempt};
use crate::workload::limited::{ATTEMPTS, ATTEMPTS_PER_KEY};
use std::collections::BTreeMap;
use std::time::Duration;

/// Run id, activity id and attempt.
type Name<'a> = (&'a str, &'a str, i32);

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    // A move leaves the rules behind.
    if evidence.has_moved {
        return Vec::new();
    }
    let (attempts, answers) = (&evidence.journal.limited, first_answers(evidence));
    let mut found = Vec::new();
    for last in attempts {
        // When the cluster started the last of these, it had ended none of them.
        let runs_beside = |it: &&LimitedAttempt| {
            (it.started..it.started + it.timeout).contains(&last.started)
                && it.arrived <= last.arrived
                && answers.get(&name(it)).is_none_or(|at| last.arrived < *at)
        };
        let running: Vec<_> = attempts.iter().filter(runs_beside).collect();
        let of_key = running.iter().filter(|it| it.key == last.key).count();
        if running.len() > ATTEMPTS || of_key > ATTEMPTS_PER_KEY {
            let names: Vec<_> = running.iter().map(|it| (&it.key, name(it))).collect();
            found.push(format!("workers have {names:?} at {:?}", last.arrived));
        }
    }
    // Eager attempts arrive together.
    found.dedup();
    found
}

fn name(attempt: &LimitedAttempt) -> Name<'_> {
    (&attempt.run_id, &attempt.activity_id, attempt.attempt)
}

/// Returns when a worker first sent the result of each attempt.
fn first_answers(evidence: &Evidence) -> BTreeMap<Name<'_>, Duration> {
    let mut answers = BTreeMap::new();
    for operation in &evidence.journal.operations {
        if let CallRequest::CompleteActivity {
            run_id,
            activity_id,
            attempt,
        }
        | CallRequest::FailActivity {
            run_id,
            activity_id,
            attempt,
        } = &operation.asked
        {
            let name = (run_id.as_str(), activity_id.as_str(), *attempt);
            answers.entry(name).or_insert(operation.invoked);
        }
    }
    answers
}
