//! The sentences about limits.

use super::*;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::temporal::common::v1::Payload;

/// Lets the run wait, while no worker polls its queue.
fn wait(run: &mut Run) -> &mut admin::WaitingRun {
    let mut rule = Payload {
        data: r#""sync""#.into(),
        ..Default::default()
    };
    rule.metadata.insert("encoding".into(), "json/plain".into());
    let indexed_fields = [("SteadfastWaitsFor".to_owned(), rule)].into();
    run.info.search_attributes = Some(SearchAttributes { indexed_fields });
    last_poll(run, TaskQueueType::Workflow, None);
    run.limits.waiting_run.insert(admin::WaitingRun {
        rule: "sync".to_owned(),
        key: "customer-7".to_owned(),
        running: 5,
        running_max: 5,
        ahead: 12,
        has_more_ahead: false,
    })
}

/// Adds an activity in a queue whose 8 places are taken.
fn limit(run: &mut Run) -> &mut admin::ActivityLimit {
    activity(run, PendingActivityState::Scheduled);
    run.limits.activity_limits = vec![admin::ActivityLimit {
        task_queue: "orders".to_owned(),
        running_max: Some(8),
        running: 8,
        ..Default::default()
    }];
    &mut run.limits.activity_limits[0]
}

#[test]
fn a_run_without_a_place_names_its_rule_and_blames_no_worker() {
    check(&[
        (
            |run| _ = wait(run),
            "The workflow waits for a place: 5 of 5 of the rule sync run for customer-7, and 12 wait before it.",
        ),
        (
            |run| {
                let place = wait(run);
                (place.running, place.running_max, place.ahead) = (1, 1, 1);
                place.key.clear();
            },
            "The workflow waits for a place: 1 of 1 of the rule sync runs, and 1 waits before it.",
        ),
        (
            |run| wait(run).has_more_ahead = true,
            "The workflow waits for a place: 5 of 5 of the rule sync run for customer-7, and more than 12 wait before it.",
        ),
        (
            |run| {
                let place = wait(run);
                (place.running_max, place.ahead) = (0, 0);
            },
            "The workflow waits for a place: the rule sync has none for customer-7, and it is next.",
        ),
        (
            |run| {
                wait(run);
                run.limits.waiting_run = None;
            },
            "The workflow waits for a place of the rule sync.",
        ),
        (
            |run| {
                wait(run);
                run.info.set_status(WorkflowExecutionStatus::Paused);
            },
            "The workflow is paused.|The workflow waits for a place: 5 of 5",
        ),
    ]);
}

#[test]
fn an_activity_in_a_full_queue_waits_for_a_place() {
    check(&[
        (
            |run| {
                limit(run);
                last_poll(run, TaskQueueType::Activity, None);
            },
            "The activity charge waits for a place: 8 of 8 of the queue orders run.",
        ),
        (
            |run| limit(run).running_max = Some(0),
            "The activity charge waits for a place: the queue orders has none.",
        ),
        (
            |run| limit(run).running = 7,
            "The activity charge has waited for a free worker of the queue orders since",
        ),
        (
            |run| limit(run).task_queue = "other".to_owned(),
            "The activity charge has waited for a free worker of the queue orders since",
        ),
        (
            |run| {
                let limit = limit(run);
                (limit.running_max, limit.per_fairness_key_max) = (None, Some(2));
            },
            "The activity charge has waited for a free worker of the queue orders, or for a place of its fairness key, which has 2, since",
        ),
        (
            |run| {
                limit(run);
                run.activities[0].next_attempt_schedule_time = at(60);
            },
            "The activity charge starts at",
        ),
    ]);
}
