//! Tests of operations that end in the same task in which they are cancelled. The server knows that they have
//! ended, and refuses a command to cancel them.

use crate::runs::played::{ScriptedRun, encode_payloads, types};
use std::time::Duration;
use steadfast_proto::temporal::enums::v1::{CommandType, EventType};
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::history::v1::{
    ActivityTaskCompletedEventAttributes, ChildWorkflowExecutionCompletedEventAttributes,
    ChildWorkflowExecutionStartedEventAttributes, TimerFiredEventAttributes,
};
use steadfast_sdk::workflow::{self as wf, CancellationType, ChildCancellationType, Shared};
use steadfast_sdk::{Activity, Args, Result, Workflow, workflow};

const HOUR: Duration = Duration::from_secs(3_600);
const CHARGE: Activity<(), u64> = Activity::named("charge");
const SHIP: Workflow<(), (), u64> = Workflow::named("ship");

/// The operation that an order waits for until it is approved.
#[derive(Debug, Clone, Copy, PartialEq, serde::Serialize, serde::Deserialize)]
enum Operation {
    Timer,
    Activity,
    Child,
}

async fn wait(what: Operation, patiently: bool) -> Result<u64> {
    let (activity, child) = match patiently {
        true => (
            CancellationType::WaitCancellationCompleted,
            ChildCancellationType::WaitCancellationCompleted,
        ),
        false => (
            CancellationType::TryCancel,
            ChildCancellationType::TryCancel,
        ),
    };
    match what {
        Operation::Timer => wf::sleep(HOUR).await.map(|()| 1),
        Operation::Activity => {
            let charge = wf::activity(CHARGE, ()).start_to_close(HOUR);
            charge.cancellation(activity).await
        }
        Operation::Child => wf::child(SHIP, ()).id("ship").cancellation(child).await,
    }
}

#[derive(Default)]
struct Order {
    approved: bool,
}

#[workflow]
impl Order {
    #[run]
    async fn run(state: Shared<Self>, what: Operation) -> Result<u64> {
        wf::select! {
            waited = wait(what, false) => waited,
            approved = state.wait_until(|order| order.approved) => approved.map(|()| 0),
        }
    }

    #[signal]
    fn approve(&mut self) {
        self.approved = true;
    }
}

/// Waits for the operation alone, also after a request to cancel the workflow.
#[workflow]
async fn patient(what: Operation, patiently: bool) -> Result<u64> {
    wait(what, patiently).await
}

/// Adds the event with the end of the operation.
fn add_end_event(run: &mut ScriptedRun, what: Operation) {
    let event = match what {
        Operation::Timer => Event::TimerFiredEventAttributes(TimerFiredEventAttributes {
            timer_id: "1".to_string(),
            started_event_id: run.last(EventType::TimerStarted),
        }),
        Operation::Activity => {
            Event::ActivityTaskCompletedEventAttributes(ActivityTaskCompletedEventAttributes {
                scheduled_event_id: run.last(EventType::ActivityTaskScheduled),
                result: encode_payloads(7_u64),
                ..Default::default()
            })
        }
        Operation::Child => Event::ChildWorkflowExecutionCompletedEventAttributes(
            ChildWorkflowExecutionCompletedEventAttributes {
                initiated_event_id: run.last(EventType::StartChildWorkflowExecutionInitiated),
                result: encode_payloads(7_u64),
                ..Default::default()
            },
        ),
    };
    run.add_event(event);
}

/// Runs the first tasks, so that the run waits. A child has started then.
fn run_until_waiting(mut run: ScriptedRun, what: Operation) -> ScriptedRun {
    run.task().unwrap();
    if what == Operation::Child {
        let initiated_event_id = run.last(EventType::StartChildWorkflowExecutionInitiated);
        run.add_event(Event::ChildWorkflowExecutionStartedEventAttributes(
            ChildWorkflowExecutionStartedEventAttributes {
                initiated_event_id,
                ..Default::default()
            },
        ));
        run.task().unwrap();
    }
    run
}

#[test]
fn what_has_ended_is_dropped_without_a_command() {
    for what in [Operation::Timer, Operation::Activity, Operation::Child] {
        for signal_first in [true, false] {
            let mut run = run_until_waiting(ScriptedRun::start::<Order>(what), what);
            if signal_first {
                run.signal("approve", ());
            }
            add_end_event(&mut run, what);
            if !signal_first {
                run.signal("approve", ());
            }
            let given = types(&run.task().unwrap());
            assert_eq!(given, [CommandType::CompleteWorkflowExecution], "{what:?}");
            run.replay();
        }
    }
}

#[test]
fn what_has_ended_is_not_cancelled_with_its_workflow() {
    for what in [Operation::Activity, Operation::Child] {
        for patiently in [true, false] {
            let started = ScriptedRun::start::<Patient>(Args((what, patiently)));
            let mut run = run_until_waiting(started, what);
            run.cancel();
            add_end_event(&mut run, what);
            // The operation has a result, and so has the workflow.
            let given = types(&run.task().unwrap());
            assert_eq!(given, [CommandType::CompleteWorkflowExecution], "{what:?}");
            run.replay();
        }
    }
    let started = ScriptedRun::start::<Patient>(Args((Operation::Timer, false)));
    let mut run = run_until_waiting(started, Operation::Timer);
    run.cancel();
    add_end_event(&mut run, Operation::Timer);
    let given = types(&run.task().unwrap());
    assert_eq!(given, [CommandType::CancelWorkflowExecution]);
    run.replay();
}

#[test]
fn what_has_not_ended_is_cancelled() {
    for (what, command) in [
        (Operation::Timer, CommandType::CancelTimer),
        (Operation::Activity, CommandType::RequestCancelActivityTask),
        (
            Operation::Child,
            CommandType::RequestCancelExternalWorkflowExecution,
        ),
    ] {
        let mut run = run_until_waiting(ScriptedRun::start::<Order>(what), what);
        run.signal("approve", ());
        let given = types(&run.task().unwrap());
        assert_eq!(given, [command, CommandType::CompleteWorkflowExecution]);
        run.replay();
    }
}
