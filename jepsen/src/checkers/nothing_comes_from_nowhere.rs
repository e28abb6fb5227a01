//! A client, a parent or a schedule requested each workflow, and a client requested each update.
//! `acknowledged_signals_are_there_once` checks signals.

use super::scheduled_actions_are_taken_once::scheduled_time;
use crate::evidence::{Evidence, FinalRun};
use crate::operation::CallRequest;
use std::collections::BTreeSet;
use steadfast_proto::temporal::history::v1::WorkflowExecutionStartedEventAttributes as Started;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let operations = evidence.journal.operations.iter();
    let mut asked: BTreeSet<&str> = BTreeSet::new();
    let mut updates: BTreeSet<&str> = BTreeSet::new();
    let mut schedules: BTreeSet<&str> = BTreeSet::new();
    for operation in operations {
        match &operation.asked {
            CallRequest::Start { workflow_id, .. } | CallRequest::Reset { workflow_id, .. } => {
                asked.insert(workflow_id);
            }
            CallRequest::Update { update_id, .. } => {
                updates.insert(update_id);
            }
            CallRequest::CreateSchedule { schedule_id, .. } => {
                schedules.insert(schedule_id);
            }
            _ => {}
        }
    }
    let mut found = Vec::new();
    for run in &evidence.runs {
        let Some(started) = started(run) else {
            found.push(format!(
                "{} {} was never started",
                run.workflow_id, run.run_id
            ));
            continue;
        };
        let child = started.parent_workflow_execution.is_some();
        let mut schedules = schedules.iter();
        let scheduled = schedules.any(|id| scheduled_time(id, &run.workflow_id).is_some());
        if !child && !scheduled && !asked.contains(run.workflow_id.as_str()) {
            found.push(format!("nobody asked for {}", run.workflow_id));
        }
        for event in &run.events {
            if let Some(Event::WorkflowExecutionUpdateAcceptedEventAttributes(it)) =
                &event.attributes
                && !updates.contains(it.protocol_instance_id.as_str())
            {
                let id = &it.protocol_instance_id;
                found.push(format!(
                    "{} {}: nobody asked for update {id}",
                    run.workflow_id, run.run_id
                ));
            }
        }
    }
    found
}

pub(super) fn started(run: &FinalRun) -> Option<&Started> {
    match run.events.first()?.attributes.as_ref()? {
        Event::WorkflowExecutionStartedEventAttributes(it) => Some(it),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::planted::{acknowledge, evidence, run};
    use crate::operation::Answer;
    use steadfast_proto::temporal::history::v1::WorkflowExecutionUpdateAcceptedEventAttributes;

    #[test]
    fn runs_and_updates_that_nobody_asked_for_are_found() {
        let mut planted = evidence(vec![run("w", "r")]);
        assert_eq!(check(&planted).len(), 1);
        let start = CallRequest::Start {
            workflow_id: "w".into(),
            request_id: "q".into(),
            signal: None,
        };
        acknowledge(&mut planted, 1, start, Answer::Run("r".into()));
        assert!(check(&planted).is_empty());
        let update = WorkflowExecutionUpdateAcceptedEventAttributes {
            protocol_instance_id: "u".into(),
            ..Default::default()
        };
        let update = Event::WorkflowExecutionUpdateAcceptedEventAttributes(update);
        planted.runs[0].add(update);
        assert_eq!(check(&planted).len(), 1);
        planted.runs[0].events.clear();
        assert_eq!(check(&planted).len(), 1);
    }
}
