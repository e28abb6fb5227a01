//! An acknowledged signal is in the history of its workflow. No run has a signal twice, or one that
//! no client sent. `a_batch_operates_once` checks the signals of batch jobs.

use crate::evidence::Evidence;
use crate::operation::CallRequest;
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;

/// Returns the workflow id and the name of the signal that a request sends.
fn signal_of(asked: &CallRequest) -> Option<(&str, &str)> {
    match asked {
        CallRequest::Signal {
            workflow_id,
            signal,
        }
        | CallRequest::Start {
            workflow_id,
            signal: Some(signal),
            ..
        } => Some((workflow_id, signal)),
        CallRequest::Start { signal: None, .. }
        | CallRequest::Cancel { .. }
        | CallRequest::Terminate { .. }
        | CallRequest::Reset { .. }
        | CallRequest::Update { .. }
        | CallRequest::Query { .. }
        | CallRequest::Describe { .. }
        | CallRequest::Result { .. }
        | CallRequest::History { .. }
        | CallRequest::List
        | CallRequest::CreateSchedule { .. }
        | CallRequest::PatchSchedule { .. }
        | CallRequest::DescribeSchedule { .. }
        | CallRequest::SetVersion { .. }
        | CallRequest::StartBatch { .. }
        | CallRequest::DescribeBatch { .. }
        | CallRequest::CompleteActivity { .. }
        | CallRequest::FailActivity { .. }
        | CallRequest::HeartbeatActivity { .. }
        | CallRequest::CompleteWorkflowTask { .. } => None,
    }
}

pub(super) fn check(evidence: &Evidence) -> Vec<String> {
    let mut found = Vec::new();
    let operations = evidence.journal.operations.iter();
    let sent: BTreeSet<(&str, &str)> = operations
        .filter_map(|operation| signal_of(&operation.asked))
        .collect();
    let mut jobs: BTreeSet<&str> = BTreeSet::new();
    for operation in &evidence.journal.operations {
        if let CallRequest::StartBatch { job_id, .. } = &operation.asked {
            jobs.insert(job_id);
        }
    }
    let mut there: BTreeSet<(&str, &str)> = BTreeSet::new();
    for run in &evidence.runs {
        let mut times: BTreeMap<&str, u32> = BTreeMap::new();
        for event in &run.events {
            if let Some(Event::WorkflowExecutionSignaledEventAttributes(it)) = &event.attributes {
                *times.entry(&it.signal_name).or_default() += 1;
            }
        }
        for (signal, times) in times {
            let by_client = !signal.starts_with("from ") && !jobs.contains(signal);
            if times > 1 {
                found.push(format!(
                    "{} {} has {signal} {times} times",
                    run.workflow_id, run.run_id
                ));
            }
            if by_client && !sent.contains(&(run.workflow_id.as_str(), signal)) {
                found.push(format!(
                    "{} has {signal}, which nobody sent",
                    run.workflow_id
                ));
            }
            there.insert((&run.workflow_id, signal));
        }
    }
    for (_, asked, _) in evidence.acknowledged() {
        if let Some(signal) = signal_of(asked)
            && !there.contains(&signal)
        {
            found.push(format!("{signal:?} is lost"));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::planted::{acknowledge, evidence, run};
    use crate::operation::Answer;
    use steadfast_proto::temporal::history::v1::WorkflowExecutionSignaledEventAttributes;

    #[test]
    fn lost_doubled_and_invented_signals_are_found() {
        let event = |name: &str| {
            let signal = WorkflowExecutionSignaledEventAttributes {
                signal_name: name.into(),
                ..Default::default()
            };
            Event::WorkflowExecutionSignaledEventAttributes(signal)
        };
        let asked = |signal: &str| CallRequest::Signal {
            workflow_id: "w".into(),
            signal: signal.into(),
        };
        let mut with = run("w", "r");
        with.add(event("a"));
        let mut planted = evidence(vec![with]);
        acknowledge(&mut planted, 1, asked("a"), Answer::Done);
        assert!(check(&planted).is_empty());
        acknowledge(&mut planted, 1, asked("lost"), Answer::Done);
        assert_eq!(check(&planted).len(), 1);
        planted.runs[0].add(event("a"));
        planted.runs[0].add(event("invented"));
        assert_eq!(check(&planted).len(), 3);
    }
}
