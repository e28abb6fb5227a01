//! Tests of the contents of commands.

use crate::runs::played::{ScriptedRun, types};
use steadfast_proto::temporal::command::v1::command::Attributes as Given;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::{CommandType, EventType};
use steadfast_proto::temporal::history::v1::ChildWorkflowExecutionStartedEventAttributes;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_sdk::workflow::{self as wf, ContinueAsNewOptions};
use steadfast_sdk::{Result, RetryPolicy, Workflow, workflow};

const SHIP: Workflow<(), (), u64> = Workflow::named("ship");

#[workflow]
async fn parent() -> Result<u64> {
    wf::child(SHIP, ()).id("ship").await
}

/// The child may have continued as a new run, so the command names no run.
#[test]
fn the_current_run_of_a_child_is_asked_to_cancel() {
    let mut run = ScriptedRun::start::<Parent>(());
    run.task().unwrap();
    run.add_event(Event::ChildWorkflowExecutionStartedEventAttributes(
        ChildWorkflowExecutionStartedEventAttributes {
            initiated_event_id: run.last(EventType::StartChildWorkflowExecutionInitiated),
            workflow_execution: Some(WorkflowExecution {
                workflow_id: "ship".to_string(),
                run_id: "first".to_string(),
            }),
            ..Default::default()
        },
    ));
    run.cancel();
    let answer = run.task().unwrap();
    let Some(Given::RequestCancelExternalWorkflowExecutionCommandAttributes(cancel)) =
        &answer.commands[0].attributes
    else {
        panic!("{answer:?}");
    };
    assert_eq!((&*cancel.workflow_id, &*cancel.run_id), ("ship", ""));
    assert!(cancel.child_workflow_only);
    run.replay();
}

#[workflow]
async fn chain(attempts: Option<u32>) -> Result<()> {
    let retry_policy = attempts.map(|attempts| RetryPolicy::attempts(attempts).into());
    let options = ContinueAsNewOptions {
        retry_policy,
        ..ContinueAsNewOptions::default()
    };
    wf::continue_as_new_with(None::<u32>, options)
}

#[test]
fn the_next_run_is_tried_again_as_this_one_or_as_it_says() {
    for (given, expected) in [(None, 3), (Some(5), 5)] {
        let mut run = ScriptedRun::start::<Chain>(given);
        let answer = run.task().unwrap();
        let next = CommandType::ContinueAsNewWorkflowExecution;
        assert_eq!(types(&answer), [next]);
        let Some(Given::ContinueAsNewWorkflowExecutionCommandAttributes(next)) =
            &answer.commands[0].attributes
        else {
            panic!("{answer:?}");
        };
        let policy = next.retry_policy.as_ref().expect("a policy");
        assert_eq!(policy.maximum_attempts, expected);
        run.replay();
    }
}
