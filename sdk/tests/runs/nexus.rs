//! Tests of Nexus operations whose events race with their cancellation, and of events that code never sees.

use crate::runs::played::{ScriptedRun, encode_payloads, types};
use steadfast_proto::temporal::enums::v1::{CommandType, EventType};
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::history::v1::{self as history, HistoryEvent};
use steadfast_sdk::workflow::{self as wf, NexusCancellationType, Shared};
use steadfast_sdk::{History, NexusOperation, ReplayError, Replayer, Result, workflow};

const CHARGE: NexusOperation<(), u64> = NexusOperation::named("payments", "charge");
const CANCEL: CommandType = CommandType::RequestCancelNexusOperation;
const CANCELED: CommandType = CommandType::CancelWorkflowExecution;

#[derive(Default)]
struct Order {
    withdrawn: bool,
}

#[workflow]
impl Order {
    #[run]
    async fn run(state: Shared<Self>, how: String) -> Result<u64> {
        let cancellation = match how.as_str() {
            "abandon" => NexusCancellationType::Abandon,
            "try" => NexusCancellationType::TryCancel,
            "requested" => NexusCancellationType::WaitCancellationRequested,
            _ => NexusCancellationType::WaitCancellationCompleted,
        };
        let charge = wf::nexus_operation("bank", CHARGE, ()).cancellation(cancellation);
        wf::select! {
            charged = async { charge.start().await?.await } => charged,
            withdrawn = state.wait_until(|order| order.withdrawn) => withdrawn.map(|()| 0),
        }
    }

    #[signal]
    fn withdraw(&mut self) {
        self.withdrawn = true;
    }
}

/// Waits for the operation alone, so that only the operation ends a cancelled run.
#[workflow]
async fn patient(requested: bool) -> Result<u64> {
    let charge = wf::nexus_operation("bank", CHARGE, ());
    let charge = match requested {
        true => charge.cancellation(NexusCancellationType::WaitCancellationRequested),
        false => charge,
    };
    charge.start().await?.await
}

/// Runs the first task, and returns the event that scheduled the operation.
fn schedule(run: &mut ScriptedRun) -> i64 {
    assert_eq!(
        types(&run.task().unwrap()),
        [CommandType::ScheduleNexusOperation]
    );
    run.last(EventType::NexusOperationScheduled)
}

fn complete(run: &mut ScriptedRun, scheduled_event_id: i64) {
    let completed = history::NexusOperationCompletedEventAttributes {
        scheduled_event_id,
        result: encode_payloads(7_u64).unwrap().payloads.pop(),
        ..Default::default()
    };
    run.add_event(Event::NexusOperationCompletedEventAttributes(completed));
}

#[test]
fn a_dropped_operation_is_cancelled_unless_it_is_abandoned_or_has_ended() {
    for how in ["abandon", "try", "requested", "completed"] {
        for has_ended in [false, true] {
            let mut run = ScriptedRun::start::<Order>(how.to_owned());
            let scheduled = schedule(&mut run);
            run.signal("withdraw", ());
            if has_ended {
                complete(&mut run, scheduled);
            }
            let cancels = types(&run.task().unwrap()).contains(&CANCEL);
            assert_eq!(cancels, how != "abandon" && !has_ended, "{how}");
            run.replay();
        }
    }
}

#[test]
fn a_cancellation_before_the_start_waits_for_the_answer_or_for_the_end() {
    for (requested, accepted, then) in [
        (true, true, Some(CANCELED)),
        (true, false, Some(CommandType::FailWorkflowExecution)),
        (false, true, None),
        (false, false, None),
    ] {
        let mut run = ScriptedRun::start::<Patient>(requested);
        let scheduled_event_id = schedule(&mut run);
        run.cancel();
        assert_eq!(types(&run.task().unwrap()), [CANCEL]);
        let started = history::NexusOperationStartedEventAttributes {
            scheduled_event_id,
            ..Default::default()
        };
        run.add_event(Event::NexusOperationStartedEventAttributes(started));
        assert_eq!(types(&run.task().unwrap()), []);
        run.add_event(match accepted {
            true => Event::NexusOperationCancelRequestCompletedEventAttributes(
                history::NexusOperationCancelRequestCompletedEventAttributes {
                    scheduled_event_id,
                    ..Default::default()
                },
            ),
            false => Event::NexusOperationCancelRequestFailedEventAttributes(
                history::NexusOperationCancelRequestFailedEventAttributes {
                    scheduled_event_id,
                    ..Default::default()
                },
            ),
        });
        assert_eq!(types(&run.task().unwrap()), Vec::from_iter(then));
        if then.is_none() {
            complete(&mut run, scheduled_event_id);
            let last = types(&run.task().unwrap());
            assert_eq!(last, [CommandType::CompleteWorkflowExecution]);
        }
        run.replay();
    }
}

async fn replay(mut events: Vec<HistoryEvent>) -> Result<(), ReplayError> {
    for (event_id, event) in (1..).zip(&mut events) {
        event.event_id = event_id;
    }
    let history = History::from_events(events).unwrap();
    Replayer::new().workflow::<Patient>().replay(&history).await
}

#[tokio::test]
async fn a_replay_finds_another_operation() {
    let mut run = ScriptedRun::start::<Patient>(false);
    schedule(&mut run);
    let mut events = run.events();
    if let Some(Event::NexusOperationScheduledEventAttributes(found)) = &mut events[4].attributes {
        found.operation = "refund".to_owned();
    }
    let error = replay(events).await.unwrap_err().to_string();
    assert!(
        error.contains("TMPRL1100") && error.contains("`refund`"),
        "{error}"
    );
}

#[tokio::test]
async fn events_of_a_pause_and_of_options_may_stand_anywhere() {
    let mut run = ScriptedRun::start::<Patient>(false);
    schedule(&mut run);
    let plain = run.events();
    run.add_event(Event::WorkflowExecutionPausedEventAttributes(
        Default::default(),
    ));
    run.add_event(Event::WorkflowExecutionOptionsUpdatedEventAttributes(
        Default::default(),
    ));
    run.add_event(Event::WorkflowExecutionUnpausedEventAttributes(
        Default::default(),
    ));
    let invisible = run.events().split_off(plain.len());
    assert_eq!(types(&run.task().unwrap()), []);
    for at in 1..=plain.len() {
        let events = [&plain[..at], &invisible, &plain[at..]].concat();
        replay(events).await.unwrap();
    }
}
