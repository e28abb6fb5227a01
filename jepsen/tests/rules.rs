//! The checkers of limits and notifications accept right evidence, and reject small wrong changes of it.

use serde_json::json;
use std::time::Duration;
use steadfast_jepsen::checkers::ALL;
use steadfast_jepsen::evidence::{Evidence, FinalRun};
use steadfast_jepsen::operation::{CallRequest, LimitedAttempt};
use steadfast_jepsen::workload::receiver::Notification;
use steadfast_proto::temporal::common::v1::Priority;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus as Status;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::history::v1::{
    HistoryEvent, WorkflowExecutionStartedEventAttributes as Started,
};

const RUNS: &str = "running_workflows_keep_their_limit";
const FREE: &str = "no_run_waits_beside_a_free_place";
const ORDER: &str = "places_go_by_priority_and_arrival";
const ATTEMPTS: &str = "running_activities_keep_their_limit";
const NOTIFIED: &str = "each_end_is_notified";

fn rejects(checker: &str, evidence: &Evidence) -> bool {
    let (_, check) = ALL.iter().find(|(name, _)| *name == checker).unwrap();
    !check(evidence).is_empty()
}

/// Returns a completed run. Its name begins with its key, and its times are seconds.
fn run(name: &str, arrived: i64, first_task: Option<i64>, closed: i64) -> FinalRun {
    let event = |seconds, attributes| HistoryEvent {
        event_time: Some(prost_types::Timestamp { seconds, nanos: 0 }),
        attributes: Some(attributes),
        ..HistoryEvent::default()
    };
    let started = Event::WorkflowExecutionStartedEventAttributes(Started {
        original_execution_run_id: name.into(),
        ..Started::default()
    });
    let task = Event::WorkflowTaskScheduledEventAttributes(Default::default());
    let completed = Event::WorkflowExecutionCompletedEventAttributes(Default::default());
    let mut events = vec![event(arrived, started)];
    events.extend(first_task.map(|at| event(at, task)));
    events.push(event(closed, completed));
    FinalRun {
        workflow_id: format!("limited-{name}"),
        run_id: name.into(),
        status: Status::Completed.into(),
        events,
    }
}

fn with_start(mut run: FinalRun, change: impl FnOnce(&mut Started)) -> FinalRun {
    if let Some(Event::WorkflowExecutionStartedEventAttributes(it)) = &mut run.events[0].attributes
    {
        change(it);
    }
    run
}

fn after(previous: &str, run: FinalRun) -> FinalRun {
    with_start(run, |it| it.continued_execution_run_id = previous.into())
}

/// Returns the checkers that reject these runs beside two that hold the places until 10 and 20.
fn against(runs: impl IntoIterator<Item = FinalRun>) -> Vec<&'static str> {
    let holders = [run("a-1", 1, Some(1), 10), run("a-2", 2, Some(2), 20)];
    let evidence = Evidence {
        runs: holders.into_iter().chain(runs).collect(),
        ..Evidence::default()
    };
    let checkers = [RUNS, FREE, ORDER].into_iter();
    checkers.filter(|name| rejects(name, &evidence)).collect()
}

#[test]
fn a_run_must_get_its_place_exactly_when_one_is_free() {
    assert!(against([run("a-3", 3, Some(10), 30)]).is_empty());
    assert!(against([run("a-3", 3, None, 9), run("b-4", 4, Some(4), 30)]).is_empty());
    assert_eq!(against([run("a-3", 3, Some(9), 30)]), [RUNS]);
    assert_eq!(against([run("a-3", 3, Some(11), 30)]), [FREE]);
    assert_eq!(against([run("a-3", 3, None, 11)]), [FREE]);
    assert_eq!(against([run("b-3", 3, Some(4), 30)]), [FREE]);
}

#[test]
fn a_retry_holds_the_place_while_it_backs_off() {
    let retry = || after("a-1", run("a-1b", 10, Some(12), 15));
    assert!(against([retry(), run("a-3", 3, Some(15), 30)]).is_empty());
    assert_eq!(against([retry(), run("a-3", 3, Some(10), 11)]), [RUNS]);
}

#[test]
fn a_child_shares_the_place_of_its_parent_until_both_have_closed() {
    let child = |first_task| run("a-1/child", 5, Some(first_task), 12);
    assert!(against([child(5), run("a-3", 3, Some(12), 30)]).is_empty());
    assert_eq!(against([child(5), run("a-3", 3, Some(10), 30)]), [RUNS]);
    assert_eq!(against([child(10)]), [FREE]);
}

#[test]
fn the_reset_of_a_closed_run_does_not_wait_but_counts() {
    let reset = || {
        with_start(run("a-0", 5, Some(5), 15), |it| {
            it.original_execution_run_id = "base".into()
        })
    };
    assert!(against([reset(), run("a-3", 3, Some(15), 30)]).is_empty());
    assert_eq!(against([reset(), run("a-3", 3, Some(10), 30)]), [RUNS]);
}

#[test]
fn a_run_that_overtakes_needs_a_higher_priority() {
    let judged = |priority_key, [older, newer]: [i64; 2]| {
        let priority = Priority {
            priority_key,
            ..Priority::default()
        };
        let older = run("a-3", 3, Some(older), 30);
        let older = with_start(older, |it| it.priority = Some(priority));
        against([older, run("a-4", 4, Some(newer), 30)])
    };
    assert!(judged(0, [10, 20]).is_empty());
    assert_eq!(judged(0, [20, 10]), [ORDER]);
    assert!(judged(5, [20, 10]).is_empty());
    assert_eq!(judged(5, [10, 20]), [ORDER]);
}

/// Returns attempts with these keys. One starts each second from 0 on, and none is answered.
fn attempts(keys: &[&str], timeout_seconds: u64) -> Evidence {
    let mut evidence = Evidence::default();
    for (second, key) in (0..).zip(keys) {
        evidence.journal.limited.push(LimitedAttempt {
            run_id: second.to_string(),
            activity_id: "step".into(),
            attempt: 1,
            key: (*key).into(),
            arrived: Duration::from_secs(second),
            started: Duration::from_secs(1_000 + second),
            timeout: Duration::from_secs(timeout_seconds),
        });
    }
    evidence
}

#[test]
fn an_attempt_beyond_a_limit_needs_an_answer_or_a_time_out_before_it() {
    assert!(!rejects(ATTEMPTS, &attempts(&["a", "a", "b"], 9)));
    for keys in [&["a", "a", "a"][..], &["a", "a", "b", "b"]] {
        let last = keys.len() as u64 - 1;
        assert!(rejects(ATTEMPTS, &attempts(keys, last + 1)));
        assert!(!rejects(ATTEMPTS, &attempts(keys, last)));
        for (answered, is_late) in [(last, false), (last + 1, true)] {
            let mut evidence = attempts(keys, 9);
            let answer = CallRequest::FailActivity {
                run_id: "0".into(),
                activity_id: "step".into(),
                attempt: 1,
            };
            let answered = Duration::from_secs(answered);
            evidence.journal.begin_call(answered, answer);
            assert_eq!(rejects(ATTEMPTS, &evidence), is_late);
        }
    }
}

fn notification(name: &str) -> Notification {
    let workflow = json!({
        "execution": {"workflowId": format!("limited-{name}"), "runId": name},
        "status": "WORKFLOW_EXECUTION_STATUS_COMPLETED",
    });
    let data = json!({"namespace": "default", "rule": "limited", "workflow": workflow});
    Notification {
        id: name.into(),
        body: json!({"type": "workflow.closed", "data": data}),
        is_signed: true,
        is_accepted: true,
    }
}

#[test]
fn a_lost_or_wrong_notification_is_rejected() {
    let rejects_after = |change: fn(&mut Vec<Notification>)| {
        let next = after("a-1", run("a-2", 2, Some(2), 3));
        let mut evidence = Evidence {
            runs: vec![run("a-1", 1, Some(1), 2), next, run("b-3", 1, None, 2)],
            notifications: ["b-3", "a-2", "a-2"].map(notification).into(),
            ..Evidence::default()
        };
        change(&mut evidence.notifications);
        rejects(NOTIFIED, &evidence)
    };
    assert!(!rejects_after(|all| all[1].is_accepted = false));
    assert!(rejects_after(|all| drop(all.remove(0))));
    assert!(rejects_after(|all| all[0].is_accepted = false));
    assert!(rejects_after(|all| all[0].is_signed = false));
    assert!(rejects_after(|all| all[0].id = "a-2".into()));
    assert!(rejects_after(|all| all[2].id = "another".into()));
    assert!(rejects_after(|all| all.push(notification("a-1"))));
    assert!(rejects_after(|all| {
        all[0].body["data"]["workflow"]["status"] = "WORKFLOW_EXECUTION_STATUS_FAILED".into();
    }));
}
