//! The receiver has accepted a notification for the last run of each chain that the rule selects.
//! Each notification is signed and tells of such an end, and its id stands for this end alone.

use super::nothing_comes_from_nowhere::started;
use super::places::is_ended_by_reset;
use crate::evidence::{Evidence, FinalRun};
use crate::workload::NAMESPACE;
use crate::workload::limited::{LIMITED, key_of};
use crate::workload::receiver::Notification;
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus as Status;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let ends = ends(evidence);
    let mut found = Vec::new();
    let (mut runs, mut ids) = (BTreeMap::new(), BTreeMap::new());
    let mut accepted = BTreeSet::new();
    for notification in &evidence.notifications {
        let (id, run_id) = (notification.id.as_str(), notification.run_id());
        if !ends
            .get(run_id)
            .is_some_and(|run| tells_of(notification, run))
        {
            found.push(format!("no such end: {notification:?}"));
        }
        if !notification.is_signed {
            found.push(format!("the signature of {id} is wrong"));
        }
        // Receivers drop repeats by the id.
        if *runs.entry(id).or_insert(run_id) != run_id || *ids.entry(run_id).or_insert(id) != id {
            found.push(format!("{id} is not the one id of {run_id} alone"));
        }
        accepted.extend(notification.is_accepted.then_some(run_id));
    }
    // A namespace that moves has no such rule, and an unended run did not wait for the notifications.
    if !evidence.has_moved && !evidence.unended {
        let lost = ends.values().filter(|run| !accepted.contains(&*run.run_id));
        found.extend(lost.map(|run| {
            let (workflow_id, run_id) = (&run.workflow_id, &run.run_id);
            format!("the receiver accepted no notification of {workflow_id} {run_id}")
        }));
    }
    found
}

/// Returns the selected runs that have closed without a next run, by run id.
fn ends(evidence: &Evidence) -> BTreeMap<&str, &FinalRun> {
    let starts = evidence.runs.iter().filter_map(started);
    let continued: BTreeSet<_> = starts.map(|it| &it.continued_execution_run_id).collect();
    let ends = evidence.runs.iter().filter(|run| {
        key_of(&run.workflow_id).is_some()
            && run.status != i32::from(Status::Running)
            && !continued.contains(&run.run_id)
            && !is_ended_by_reset(run)
    });
    ends.map(|run| (run.run_id.as_str(), run)).collect()
}

fn tells_of(notification: &Notification, run: &FinalRun) -> bool {
    let (body, status) = (&notification.body, Status::try_from(run.status));
    let data = &body["data"];
    body["type"] == "workflow.closed"
        && data["namespace"] == NAMESPACE
        && data["rule"] == LIMITED
        && notification.workflow_id() == run.workflow_id
        && status.is_ok_and(|status| data["workflow"]["status"] == status.as_str_name())
}
