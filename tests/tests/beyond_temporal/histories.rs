//! Reads the limits from the histories, not from the server's counts.

use super::LIMIT;
use futures::TryStreamExt;
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::SystemTime;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_sdk::{Client, ClientOptions, RawClient};

/// The time in which a run or an attempt has held a place.
type Held = Range<SystemTime>;
type History = Vec<HistoryEvent>;

pub(super) async fn check(address: &str, rounds: &[String]) {
    let raw = RawClient::connect(&[address.to_owned()], "default", LIMIT).await;
    let client = Client::new(raw.unwrap(), ClientOptions::new());
    for round in rounds {
        let of = async |suffix: &str| history(&client, &format!("{round}{suffix}")).await;
        let holders = [of("/first").await, of("/second").await];
        let first_end = holders.iter().map(|holder| held(holder).end).min();
        let signalled = of("/signalled").await;
        // The mutation that frees a place admits the next run.
        assert_eq!(Some(held(&signalled).start), first_end, "{round}");
        let kept = signalled[1].event_type();
        assert_eq!(kept, EventType::WorkflowExecutionSignaled, "{round}");

        for suffix in ["/cancelled", "/child"] {
            let events = of(suffix).await;
            let events: Vec<_> = events.iter().map(HistoryEvent::event_type).collect();
            let without_a_task = [
                EventType::WorkflowExecutionStarted,
                EventType::WorkflowExecutionCancelRequested,
                EventType::WorkflowExecutionCanceled,
            ];
            assert_eq!(events, without_a_task, "{round}{suffix}");
        }

        let steps = [
            of("-order/1").await,
            of("-order/2").await,
            of("-order/3").await,
        ];
        for pair in steps.windows(2) {
            assert_eq!(held(&pair[0]).end, held(&pair[1]).start, "{round}");
        }
    }
    check_activities(&client, rounds.len()).await;
}

async fn check_activities(client: &Client, rounds: usize) {
    let fans = client.list("WorkflowType = 'Fan'").try_collect::<Vec<_>>();
    let mut queues = BTreeMap::<String, Vec<(String, Held)>>::new();
    for fan in fans.await.unwrap() {
        for (queue, key, held) in attempts(&history(client, fan.workflow_id()).await) {
            queues.entry(queue).or_default().push((key, held));
        }
    }
    assert_eq!(queues.values().flatten().count(), rounds * 2 * 6);
    for (queue, attempts) in queues {
        for (key, one) in &attempts {
            let running = attempts
                .iter()
                .filter(|(_, held)| held.contains(&one.start));
            let keys: Vec<_> = running.map(|(key, _)| key).collect();
            assert!(keys.len() <= 2, "{queue} runs {keys:?} at {one:?}");
            // Only the configuration has a limit for each key.
            let is_allowed = queue.ends_with("-call") || keys != [key, key];
            assert!(is_allowed, "{queue} runs {keys:?} at {one:?}");
        }
    }
}

async fn history(client: &Client, workflow_id: &str) -> History {
    let workflow = client.workflow::<(), ()>(workflow_id);
    workflow.history().await.expect(workflow_id)
}

fn time(event: &HistoryEvent) -> SystemTime {
    event.event_time.unwrap().try_into().unwrap()
}

/// A closed run has held its place since its first task.
fn held(history: &[HistoryEvent]) -> Held {
    let is_task = |event: &&HistoryEvent| event.event_type() == EventType::WorkflowTaskScheduled;
    let last = history.last().unwrap();
    assert_eq!(last.event_type(), EventType::WorkflowExecutionCompleted);
    time(history.iter().find(is_task).unwrap())..time(last)
}

/// Returns the queue, the fairness key and the time of each attempt that has completed.
fn attempts(history: &[HistoryEvent]) -> Vec<(String, String, Held)> {
    let event = |id: i64| &history[usize::try_from(id).unwrap() - 1];
    let attempt = |end: &HistoryEvent| {
        let Some(Attributes::ActivityTaskCompletedEventAttributes(ids)) = &end.attributes else {
            return None;
        };
        let Some(Attributes::ActivityTaskScheduledEventAttributes(scheduled)) =
            event(ids.scheduled_event_id).attributes.clone()
        else {
            return None;
        };
        let held = time(event(ids.started_event_id))..time(end);
        Some((
            scheduled.task_queue?.name,
            scheduled.priority?.fairness_key,
            held,
        ))
    };
    history.iter().filter_map(attempt).collect()
}
