//! Each case changes a run that waits for nothing, and names the sentences that follow.

mod places;
mod versions_and_calls;

use super::*;
use crate::text::tests::without_tags;
use prost_types::{Duration, Timestamp};
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::common::v1::{ActivityType, SearchAttributes};
use steadfast_proto::temporal::enums::v1::{PendingActivityState, TimeoutType};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1 as history;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1 as workflow;

const NOON_SECONDS: i64 = 12 * 3600;
const NOW: Now = Now(NOON_SECONDS * 1000);

type Case = (fn(&mut Run), &'static str);

fn at(seconds_from_now: i64) -> Option<Timestamp> {
    Some(Timestamp {
        seconds: NOON_SECONDS + seconds_from_now,
        nanos: 0,
    })
}

fn failure(message: &str) -> Option<Failure> {
    Some(Failure {
        message: message.to_owned(),
        ..Failure::default()
    })
}

fn add(run: &mut Run, attributes: Attributes) {
    run.recent.push(history::HistoryEvent {
        event_id: run.recent.len() as i64 + 1,
        event_time: at(-60),
        attributes: Some(attributes),
        ..Default::default()
    });
}

fn last_poll(run: &mut Run, kind: TaskQueueType, seconds_from_now: Option<i64>) {
    let at_ms = seconds_from_now.map(|seconds| NOW.0 + seconds * 1000);
    run.last_polls.insert((kind, "orders".to_owned()), at_ms);
}

fn task(run: &mut Run, attempt: i32) -> &mut workflow::PendingWorkflowTaskInfo {
    run.task.insert(workflow::PendingWorkflowTaskInfo {
        state: PendingWorkflowTaskState::Scheduled.into(),
        scheduled_time: at(-60),
        attempt,
        ..Default::default()
    })
}

fn fail_task(run: &mut Run, cause: WorkflowTaskFailedCause, attempt: i32) {
    task(run, attempt);
    let failed = history::WorkflowTaskFailedEventAttributes {
        cause: cause.into(),
        failure: failure("boom"),
        ..Default::default()
    };
    add(run, Attributes::WorkflowTaskFailedEventAttributes(failed));
}

fn activity(run: &mut Run, state: PendingActivityState) -> &mut workflow::PendingActivityInfo {
    let task_queue = Some(TaskQueue {
        name: "orders".to_owned(),
        ..TaskQueue::default()
    });
    run.activities.push(workflow::PendingActivityInfo {
        activity_type: Some(ActivityType {
            name: "charge".to_owned(),
        }),
        activity_options: Some(ActivityOptions {
            task_queue,
            ..Default::default()
        }),
        state: state.into(),
        scheduled_time: at(-60),
        last_started_time: at(-5),
        attempt: 1,
        ..Default::default()
    });
    run.activities.last_mut().unwrap()
}

fn retry(run: &mut Run, attempt: i32) {
    let activity = activity(run, PendingActivityState::Scheduled);
    activity.attempt = attempt;
    activity.next_attempt_schedule_time = at(180);
    activity.last_failure = failure("connection refused");
}

fn timer(run: &mut Run, seconds: i64) {
    let started = history::TimerStartedEventAttributes {
        start_to_fire_timeout: Some(Duration { seconds, nanos: 0 }),
        ..Default::default()
    };
    add(run, Attributes::TimerStartedEventAttributes(started));
}

fn delay(run: &mut Run) -> &mut history::WorkflowExecutionStartedEventAttributes {
    run.info.execution_time = at(60);
    run.started.insert(Default::default())
}

fn close(run: &mut Run, status: WorkflowExecutionStatus) {
    run.info.set_status(status);
    run.info.close_time = at(-60);
}

/// The expected text is the beginning of all sentences, with `|` between them.
fn check(cases: &[Case]) {
    for (change, expected) in cases {
        let mut run = Run::default();
        run.info.set_status(WorkflowExecutionStatus::Running);
        run.info.task_queue = "orders".to_owned();
        add(
            &mut run,
            Attributes::WorkflowExecutionStartedEventAttributes(Default::default()),
        );
        last_poll(&mut run, TaskQueueType::Workflow, Some(-60));
        last_poll(&mut run, TaskQueueType::Activity, Some(-60));
        change(&mut run);
        let reasons = reasons(&run, &spans::of(&run.recent), NOW);
        let said: Vec<_> = reasons
            .iter()
            .map(|it| without_tags(&it.sentence))
            .collect();
        let expected: Vec<_> = expected.split('|').collect();
        let agree = said
            .iter()
            .zip(&expected)
            .all(|(said, start)| said.starts_with(start));
        assert!(
            agree && said.len() == expected.len(),
            "{said:#?} is not {expected:#?}"
        );
    }
}

#[test]
fn a_queue_without_a_worker_comes_first() {
    use TaskQueueType::{Activity, Workflow};
    check(&[
        (
            |run| {
                task(run, 1);
                last_poll(run, Workflow, None);
            },
            "No worker polls the queue orders, where the workflow task has waited since 11:59:00 (1 min ago).",
        ),
        (
            |run| {
                task(run, 1);
                last_poll(run, Workflow, Some(-120));
            },
            "No worker has polled the queue orders for 2 min,",
        ),
        (
            |run| {
                task(run, 1);
                run.last_polls.clear();
            },
            "The workflow task has waited for a free worker of the queue orders",
        ),
        (
            |run| {
                retry(run, 2);
                activity(run, PendingActivityState::Scheduled);
                last_poll(run, Activity, None);
            },
            "No worker polls the queue orders, where the activity charge has waited|Attempt 2",
        ),
        (
            |run| {
                timer(run, 120);
                last_poll(run, Workflow, None);
            },
            "The workflow waits for a timer|No worker polls the queue orders, so the next step",
        ),
        (
            |run| {
                task(run, 1).set_state(PendingWorkflowTaskState::Started);
                last_poll(run, Workflow, None);
            },
            "A worker has been running the workflow's code",
        ),
    ]);
}

#[test]
fn a_failing_workflow_task_shows_its_failure() {
    use WorkflowTaskFailedCause as Cause;
    check(&[
        (
            |run| fail_task(run, Cause::NonDeterministicError, 7),
            "The workflow task fails, because the code does not match the history (nondeterminism), and is at attempt 7: “boom”.",
        ),
        (
            |run| fail_task(run, Cause::WorkflowWorkerUnhandledFailure, 1),
            "The workflow task fails on its worker: “boom”.",
        ),
        (
            |run| fail_task(run, Cause::BadSearchAttributes, 2),
            "The workflow task fails (bad search attributes)",
        ),
        (
            |run| fail_task(run, Cause::ResetWorkflow, 1),
            "The workflow task has waited",
        ),
        (
            |run| {
                fail_task(run, Cause::NonDeterministicError, 1);
                add(
                    run,
                    Attributes::WorkflowTaskCompletedEventAttributes(Default::default()),
                );
            },
            "The workflow task has waited",
        ),
        (
            |run| {
                task(run, 3);
                let mut timed_out = history::WorkflowTaskTimedOutEventAttributes::default();
                timed_out.set_timeout_type(TimeoutType::StartToClose);
                add(
                    run,
                    Attributes::WorkflowTaskTimedOutEventAttributes(timed_out),
                );
            },
            "The workflow task times out",
        ),
    ]);
}

#[test]
fn an_activity_says_what_it_does() {
    use PendingActivityState::{CancelRequested, Paused, Scheduled, Started};
    check(&[
        (
            |run| retry(run, 4),
            "Attempt 4 of charge starts at 12:03:00 (in 3 min), after “connection refused”.",
        ),
        (
            |run| {
                retry(run, 2);
                retry(run, 9);
                activity(run, Started);
            },
            "Attempt 9 of charge starts at 12:03:00 (in 3 min), after “connection refused” (one of 2 such activities).|The activity",
        ),
        (
            |run| activity(run, Started).last_worker_identity = "7@a".to_owned(),
            "The activity charge has been running since 11:59:55 (5 s ago) on 7@a.",
        ),
        (
            |run| {
                let options = activity(run, Started).activity_options.as_mut().unwrap();
                options.start_to_close_timeout = "65s".parse().ok();
                last_poll(run, TaskQueueType::Activity, None);
            },
            "The activity charge has been running since 11:59:55 (5 s ago). No worker polls the \
             queue orders, so that worker is fully busy or dead. The attempt times out by 12:01:00",
        ),
        (
            |run| _ = activity(run, Scheduled),
            "The activity charge has waited for a free worker of the queue orders since 11:59:00 \
             (1 min ago); the last poll was 1 min ago.",
        ),
        (
            |run| _ = activity(run, Paused),
            "The activity charge is paused.",
        ),
        (
            |run| _ = activity(run, CancelRequested),
            "The activity charge was asked to cancel",
        ),
    ]);
}

#[test]
fn timers_children_and_updates_are_named() {
    check(&[
        (
            |run| timer(run, 3660),
            "The workflow waits for a timer that fires at 13:00:00 (in 1 h).",
        ),
        (
            |run| {
                timer(run, 3660);
                timer(run, 120);
            },
            "The workflow waits for 2 timers, and the next fires at 12:01:00",
        ),
        (
            |run| {
                timer(run, 1);
                let fired = history::TimerFiredEventAttributes {
                    started_event_id: 2,
                    ..Default::default()
                };
                add(run, Attributes::TimerFiredEventAttributes(fired));
            },
            "Nothing is pending: the workflow waits for a signal or an update.",
        ),
        (
            |run| run.recent[0].event_id = 49_000,
            "The workflow waits for a signal, an update, or a timer from before its newest 1 event.",
        ),
        (
            |run| {
                let (workflow_id, run_id) = ("part".to_owned(), "r".to_owned());
                run.children = vec![
                    workflow::PendingChildExecutionInfo {
                        workflow_id,
                        run_id,
                        ..Default::default()
                    };
                    3
                ];
            },
            "The workflow waits for its child part and 2 others.",
        ),
        (
            |run| {
                let mut child = Run::default();
                child.info.set_status(WorkflowExecutionStatus::Running);
                child.execution.workflow_id = "part".to_owned();
                fail_task(&mut child, WorkflowTaskFailedCause::BadBinary, 2);
                run.child_runs.push(child);
            },
            "The workflow waits for its child part. There: The workflow task fails",
        ),
        (
            |run| {
                let accepted = history::WorkflowExecutionUpdateAcceptedEventAttributes {
                    protocol_instance_id: "pay".to_owned(),
                    ..Default::default()
                };
                add(
                    run,
                    Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(accepted),
                );
            },
            "The update pay has been running since 11:59:00",
        ),
        (
            |run| run.extended.cancel_requested = true,
            "A cancellation was requested|Nothing is pending",
        ),
    ]);
}

#[test]
fn a_run_that_cannot_begin_or_go_on_says_why() {
    check(&[
        (
            |run| _ = delay(run),
            "The start is delayed until 12:01:00 (in 1 min).",
        ),
        (
            |run| delay(run).cron_schedule = "@daily".to_owned(),
            "The cron schedule @daily starts this run at 12:01:00",
        ),
        (
            |run| {
                let started = delay(run);
                started.set_initiator(ContinueAsNewInitiator::Retry);
                (started.attempt, started.continued_failure) = (2, failure("boom"));
            },
            "Attempt 2 of the workflow starts at 12:01:00 (in 1 min), after “boom”.",
        ),
        (
            |run| {
                delay(run);
                task(run, 1);
            },
            "The workflow task has waited",
        ),
        (
            |run| {
                let problems = payload::parse(r#"["category=Quarantined","cause=a bug"]"#);
                let problems = problems.unwrap().unwrap().payloads.remove(0);
                let indexed_fields = [("TemporalReportedProblems".to_owned(), problems)].into();
                run.info.search_attributes = Some(SearchAttributes { indexed_fields });
            },
            "The run is in quarantine until an operator releases it: “a bug”.",
        ),
    ]);
}

#[test]
fn a_closed_run_shows_its_outcome() {
    use WorkflowExecutionStatus::{Completed, ContinuedAsNew, Failed, TimedOut};
    check(&[
        (
            |run| {
                timer(run, 120);
                close(run, Completed);
            },
            "The workflow completed at 11:59:00 (1 min ago).",
        ),
        (|run| close(run, TimedOut), "The workflow timed out at"),
        (
            |run| close(run, ContinuedAsNew),
            "The workflow continued as a new run at",
        ),
        (
            |run| {
                close(run, Failed);
                let failed = history::WorkflowExecutionFailedEventAttributes {
                    failure: failure("card declined"),
                    new_execution_run_id: "next".to_owned(),
                    ..Default::default()
                };
                add(
                    run,
                    Attributes::WorkflowExecutionFailedEventAttributes(failed),
                );
            },
            "The workflow failed at 11:59:00 (1 min ago): “card declined”, and a new run follows.",
        ),
    ]);
}
