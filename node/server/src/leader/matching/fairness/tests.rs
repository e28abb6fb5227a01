use super::*;
use std::ops::Range;
use std::time::Duration;
use steadfast_engine::task_queue::first_number;
use tokio::time::advance;

fn backlog(is_fair: bool, key_rate: Option<f64>) -> FairBacklog {
    FairBacklog::new(FairnessSettings {
        sharing: Sharing {
            is_fair,
            key_places: None,
        },
        key_rate,
        weights: BTreeMap::from([("heavy".to_owned(), 3_000)]),
    })
}

#[derive(Default)]
struct Stored {
    /// The tasks that have left the list.
    left: BTreeSet<u64>,
    running: BTreeMap<&'static str, u64>,
}

impl ListState for Stored {
    fn is_waiting(&self, number: u64) -> Result<bool, Fault> {
        Ok(!self.left.contains(&number))
    }

    fn running(&self, key: &str) -> Result<u64, Fault> {
        Ok(self.running.get(key).copied().unwrap_or(0))
    }
}

/// Adds tasks with these sequence numbers.
fn add(backlog: &mut FairBacklog, priority_key: u64, key: &str, sequence: Range<u64>) {
    let task = |sequence| WaitingTask {
        number: first_number(priority_key) + sequence,
        fairness_key: key.to_owned(),
        fairness_weight: 0,
    };
    backlog.add(sequence.map(task).collect());
}

/// Takes up to `count` tasks, and returns their sequence numbers.
fn take(backlog: &mut FairBacklog, count: usize) -> Vec<u64> {
    let next = || backlog.next(&Stored::default()).unwrap();
    let numbers = std::iter::from_fn(next).take(count);
    numbers.map(|number| parts_of_number(number).1).collect()
}

#[tokio::test(start_paused = true)]
async fn keys_of_a_fair_queue_take_turns_by_their_weight() {
    let mut backlog = backlog(true, None);
    add(&mut backlog, 3, "big", 0..100);
    add(&mut backlog, 3, "heavy", 100..130);
    add(&mut backlog, 3, "", 130..140);
    let first = take(&mut backlog, 25);
    let of = |from, to| first.iter().filter(|at| (from..to).contains(*at)).count();
    assert_eq!(
        (of(0, 100), of(100, 130), of(130, 140)),
        (5, 15, 5),
        "{first:?}"
    );
    assert!(
        first
            .windows(4)
            .all(|four| four.iter().any(|at| *at >= 100))
    );
}

#[tokio::test(start_paused = true)]
async fn a_key_that_comes_back_does_not_overtake_the_others() {
    let mut backlog = backlog(true, None);
    add(&mut backlog, 3, "big", 0..100);
    add(&mut backlog, 3, "small", 100..101);
    take(&mut backlog, 50);
    add(&mut backlog, 3, "small", 101..111);
    let next = take(&mut backlog, 10);
    let small = next.iter().filter(|at| **at > 100).count();
    assert_eq!(small, 5, "{next:?}");
}

#[tokio::test(start_paused = true)]
async fn other_queues_give_out_the_oldest_task_of_the_highest_priority() {
    let mut backlog = backlog(false, Some(1_000.0));
    add(&mut backlog, 4, "a", 0..2);
    add(&mut backlog, 3, "b", 2..4);
    add(&mut backlog, 3, "a", 4..6);
    add(&mut backlog, 3, "b", 6..7);
    assert_eq!(take(&mut backlog, 10), [2, 3, 4, 5, 6, 0, 1]);
    assert!(backlog.is_empty() && !backlog.lets_tasks_pass());
}

#[tokio::test(start_paused = true)]
async fn a_key_that_has_reached_its_limit_is_passed_over() {
    let mut backlog = backlog(false, Some(2.0));
    add(&mut backlog, 3, "big", 0..100);
    add(&mut backlog, 3, "heavy", 100..110);
    assert_eq!(
        take(&mut backlog, 100),
        [0, 1, 100, 101, 102, 103, 104, 105]
    );
    assert!(backlog.was_limited() && !backlog.is_reopened());
    advance(Duration::from_millis(501)).await;
    assert!(backlog.is_reopened());
    assert_eq!(take(&mut backlog, 100), [2, 106, 107, 108]);
    advance(Duration::from_secs(60)).await;
    assert_eq!(take(&mut backlog, 100), [3, 4, 109]);
}

#[tokio::test(start_paused = true)]
async fn a_rate_of_zero_stops_every_key() {
    let mut backlog = backlog(true, Some(0.0));
    add(&mut backlog, 3, "a", 0..1);
    advance(Duration::from_secs(60)).await;
    assert!(take(&mut backlog, 1).is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_task_that_has_left_its_queue_costs_its_key_nothing() {
    let mut backlog = backlog(false, Some(1.0));
    add(&mut backlog, 3, "a", 0..5);
    let last = first_number(3) + 4;
    let stored = Stored {
        left: (first_number(3)..last).collect(),
        ..Stored::default()
    };
    let found = backlog.next(&stored).unwrap();
    assert_eq!(found, Some(last));
    assert!(backlog.is_empty() && !backlog.is_idle());
    advance(Duration::from_secs(2)).await;
    assert!(backlog.is_idle());
}

#[tokio::test(start_paused = true)]
async fn many_entries_without_a_task_are_dropped_in_several_looks() {
    let mut backlog = backlog(true, None);
    let last = 3 * u64::try_from(STALE_MAX).unwrap();
    add(&mut backlog, 3, "a", 0..last + 1);
    backlog.is_read = true;
    let stored = Stored {
        left: (first_number(3)..first_number(3) + last).collect(),
        ..Stored::default()
    };
    for _ in 0..3 {
        assert_eq!(backlog.next(&stored).unwrap(), None);
        assert!(backlog.has_more());
    }
    assert!(backlog.next(&stored).unwrap().is_some());
    assert!(!backlog.has_more() && backlog.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_full_backlog_reads_on_when_a_task_has_left() {
    let mut backlog = backlog(true, None);
    add(&mut backlog, 3, "", 0..TASKS_MAX as u64);
    assert!(!backlog.has_more());
    assert_eq!(take(&mut backlog, 1), [0]);
    assert!(backlog.has_more());
}

#[tokio::test(start_paused = true)]
async fn the_lists_of_two_versions_share_the_limit_of_a_key() {
    let mut old = backlog(false, Some(2.0));
    let mut new = backlog(false, Some(2.0)).beside(Some(&old));
    add(&mut old, 3, "a", 0..10);
    add(&mut new, 3, "a", 10..20);
    assert_eq!([take(&mut old, 1), take(&mut new, 9)], [[0], [10]]);
    advance(Duration::from_millis(501)).await;
    assert_eq!(take(&mut old, 9).len() + take(&mut new, 9).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_key_without_a_place_is_passed_over_until_one_is_free() {
    let mut backlog = backlog(false, None);
    backlog.settings.sharing.key_places = Some(2);
    add(&mut backlog, 3, "a", 0..5);
    add(&mut backlog, 3, "b", 5..6);
    let mut stored = Stored::default();
    let look = |backlog: &mut FairBacklog, stored: &Stored| {
        backlog.end_claims(stored).unwrap();
        let numbers = std::iter::from_fn(|| backlog.next(stored).unwrap());
        numbers.map(|it| parts_of_number(it).1).collect::<Vec<_>>()
    };
    assert_eq!(look(&mut backlog, &stored), [0, 1, 5]);
    assert_eq!(look(&mut backlog, &stored), [0; 0], "the claims count");
    // One claim has started its task. The task of the other one was outdated.
    stored.left.extend([first_number(3), first_number(3) + 1]);
    stored.running.insert("a", 1);
    assert_eq!(look(&mut backlog, &stored), [2]);
    stored.left.insert(first_number(3) + 2);
    stored.running.insert("a", 2);
    assert_eq!(look(&mut backlog, &stored), [0; 0]);
    stored.running.insert("a", 1);
    backlog.free_place("a");
    assert_eq!(look(&mut backlog, &stored), [3]);
}
