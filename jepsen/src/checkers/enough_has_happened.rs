//! Rejects a run in which little happened, because it proves little.

use crate::evidence::Evidence;
use crate::operation::{Answer, CallRequest};

/// The minimum of acknowledged client calls per second of the run.
const CALLS_A_SECOND: f64 = 2.0;
/// Shorter runs need not have a fault.
const SHORT_SECONDS: u64 = 20;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let mut found = Vec::new();
    let by_client = |asked: &CallRequest| {
        !matches!(
            asked,
            CallRequest::CompleteActivity { .. }
                | CallRequest::FailActivity { .. }
                | CallRequest::HeartbeatActivity { .. }
                | CallRequest::CompleteWorkflowTask { .. }
        )
    };
    let calls = evidence
        .acknowledged()
        .filter(|(_, asked, _)| by_client(asked));
    let (calls, least) = (
        calls.count(),
        evidence.lasted.as_secs_f64() * CALLS_A_SECOND,
    );
    if (calls as f64) < least || calls == 0 {
        found.push(format!("{calls} calls were acknowledged, {least} at least"));
    }
    if evidence.faults.is_empty() && evidence.lasted.as_secs() >= SHORT_SECONDS {
        found.push("no fault happened".to_owned());
    }
    if evidence.journal.deliveries.is_empty() {
        found.push("no worker got a task".to_owned());
    }
    let answers = || evidence.acknowledged().map(|(_, _, answer)| answer);
    if !answers().any(|answer| *answer == Answer::ActionsLeft(0)) {
        found.push("no schedule has ended".to_owned());
    }
    if !evidence.has_moved
        && !answers().any(|answer| matches!(answer, Answer::Batch { completed: 1.., .. }))
    {
        found.push("no batch job has operated".to_owned());
    }
    if !super::an_operation_ends_once::any_ended(evidence) {
        found.push("no Nexus operation has ended".to_owned());
    }
    if !evidence.has_moved && evidence.notifications.is_empty() {
        found.push("no workflow under a limit has notified its end".to_owned());
    }
    if evidence
        .archive
        .as_ref()
        .is_some_and(|it| it.moved_runs == 0)
    {
        found.push("no final history came from the object store".to_owned());
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_simulation_is_rejected() {
        assert_eq!(check(&Evidence::default()).len(), 6);
    }
}
