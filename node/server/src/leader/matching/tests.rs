use super::*;
use steadfast_engine::effect::AssignedActivityTask;
use steadfast_engine::id::{NamespaceNumber, RunRef, TaskKind};
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::time::Span;

fn queue() -> QueueKey {
    QueueKey {
        namespace: NamespaceNumber(1),
        kind: TaskKind::Activity,
        name: "q".into(),
    }
}

const VISIT: Visit = Visit {
    at: Timestamp(1),
    has_deployment_options: false,
};

fn poll(sequence: u64) -> Poll {
    Poll {
        id: PollId { boot: 1, sequence },
        queue: queue(),
        sticky: false,
        identity: format!("worker-{sequence}"),
        worker: WorkerVersion::default(),
        tasks_per_second: None,
    }
}

fn task() -> AssignedTask {
    let run = RunRef::workflow(NamespaceNumber(1), "w".into(), 1);
    AssignedTask::Activity(AssignedActivityTask {
        token: TaskToken {
            kind: TaskKind::Activity,
            run,
            run_id: "r".into(),
            scheduled_event_id: 5,
            started_event_id: 0,
            attempt: 1,
            claim: 1,
        },
        scheduled_at: Timestamp(0),
        attempt_scheduled_at: Timestamp(0),
        started_at: Timestamp(0),
        heartbeat_timeout: Span::ZERO,
    })
}

fn waiting(matching: &Matching, sequence: u64, seconds: u64) -> oneshot::Receiver<Found> {
    let deadline = Instant::now() + Duration::from_secs(seconds);
    matching.register(&poll(sequence), deadline, VISIT).unwrap()
}

/// Looks at the backlog and finds this many tasks.
fn look(matching: &Matching, found: usize) -> Vec<Reservation> {
    let before = matching.begin_backlog_scans(&queue()).pop().unwrap();
    let claims = matching.finish_backlog_scan(&queue(), &before, found);
    claims.into_iter().map(|claim| claim.reservation).collect()
}

/// Queues a task and reserves a poll for the task.
fn claim_queued(matching: &Matching) -> Option<Reservation> {
    matching.task_queued(queue().list(None));
    let before = matching.begin_backlog_scans(&queue()).pop()?;
    let mut claims = matching.finish_backlog_scan(&queue(), &before, before.claims + 1);
    assert!(claims.len() <= 1);
    claims.pop().map(|claim| claim.reservation)
}

#[tokio::test(start_paused = true)]
async fn a_poll_is_given_to_one_proposal_only() {
    let matching = Matching::new();
    let mut first = waiting(&matching, 1, 60);
    let _second = waiting(&matching, 2, 60);
    let one = matching.reserve(&queue()).pop().unwrap();
    let other = claim_queued(&matching).unwrap();
    assert_eq!(
        (one.poll.sequence, other.poll.sequence),
        (1, 2),
        "oldest first"
    );
    assert!(matching.reserve(&queue()).pop().is_none());
    assert!(claim_queued(&matching).is_none());
    assert_eq!(matching.assign(one.poll, &task()), Some(Ok(())));
    assert!(matches!(first.try_recv(), Ok(Found::Task(_))));
    assert_eq!(matching.assign(one.poll, &task()), None, "answered once");
}

#[tokio::test(start_paused = true)]
async fn an_unused_reservation_goes_back_to_the_head_and_looks_again() {
    let matching = Matching::new();
    let _first = waiting(&matching, 1, 60);
    let one = matching.reserve(&queue()).pop().unwrap();
    let _second = waiting(&matching, 2, 60);
    assert_eq!(matching.give_back(one.poll), Some(queue()));
    assert_eq!(matching.reserve(&queue()).pop().unwrap().poll.sequence, 1);
}

#[tokio::test(start_paused = true)]
async fn a_task_of_a_poll_that_left_is_for_nobody() {
    let matching = Matching::new();
    let first = waiting(&matching, 1, 60);
    let one = matching.reserve(&queue()).pop().unwrap();
    assert!(!matching.leave(&queue(), one.poll), "it is held");
    drop(first);
    assert_eq!(matching.assign(one.poll, &task()), Some(Err(())));
    let second = waiting(&matching, 2, 60);
    drop(second);
    assert!(
        matching.reserve(&queue()).pop().is_none(),
        "gone polls are not reserved"
    );
    assert_eq!(matching.counts(), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn a_poll_that_soon_ends_is_claimed_for_but_not_reserved() {
    let matching = Matching::new();
    let _first = waiting(&matching, 1, 4);
    let held = matching.reserve(&queue()).pop().unwrap();
    assert!(matching.give_back(held.poll).is_some());
    tokio::time::advance(Duration::from_millis(2_001)).await;
    assert!(
        matching.reserve(&queue()).pop().is_none(),
        "less than 2 s are left"
    );
    assert!(claim_queued(&matching).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_backlog_seen_empty_is_not_looked_at_again_until_a_task_comes() {
    let matching = Matching::new();
    let _first = waiting(&matching, 1, 60);
    assert!(look(&matching, 0).is_empty());
    assert!(!matching.request_backlog_scan(&queue()));
    assert!(matching.begin_backlog_scans(&queue()).pop().is_none());
    let claim = claim_queued(&matching).unwrap();
    assert_eq!(matching.give_back(claim.poll), Some(queue()));
    assert!(matching.begin_backlog_scans(&queue()).pop().is_some());
}

/// A late task of the held poll goes back to its queue: see `shard/office/tests.rs`.
#[tokio::test(start_paused = true)]
async fn losing_the_office_ends_waiting_and_held_polls() {
    let matching = Matching::new();
    let mut held = waiting(&matching, 1, 60);
    let mut waits = waiting(&matching, 2, 60);
    let reserved = matching.reserve(&queue()).pop().unwrap();
    assert_eq!(matching.held(), [reserved.poll]);
    drop(matching);
    for poll in [&mut waits, &mut held] {
        assert!(matches!(
            poll.try_recv(),
            Err(oneshot::error::TryRecvError::Closed)
        ));
    }
}

#[tokio::test(start_paused = true)]
async fn sticky_queues_are_named_after_ten_seconds_without_a_poll() {
    let sticky = QueueKey {
        kind: TaskKind::Workflow,
        ..queue()
    };
    let matching = Matching::new();
    matching.task_queued(sticky.list(None));
    assert!(
        matching.unattended().is_empty(),
        "a new leader knows nothing yet"
    );
    tokio::time::advance(STICKY_GRACE).await;
    assert_eq!(matching.unattended(), std::slice::from_ref(&sticky));
    assert!(matching.unattended().is_empty());
}

/// The claim is applied, but its end is not recorded yet. A look then leaves the next task to this claim.
#[tokio::test(start_paused = true)]
async fn a_task_left_to_a_claim_that_took_another_one_is_looked_for_again() {
    let matching = Matching::new();
    let mut first = waiting(&matching, 1, 60);
    let claim = claim_queued(&matching).unwrap();
    // A second task comes while no poll waits.
    assert!(claim_queued(&matching).is_none());
    // The claim took the first task. Only the second is left, and the look expects the claim to take it.
    let _second = waiting(&matching, 2, 60);
    assert!(look(&matching, 1).is_empty());
    assert!(
        matching.end_claim(queue().list(None)),
        "the second task waits"
    );
    assert_eq!(matching.assign(claim.poll, &task()), Some(Ok(())));
    assert!(matches!(first.try_recv(), Ok(Found::Task(_))));
    assert_eq!(look(&matching, 1).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn one_look_claims_for_each_poll_that_waits() {
    let matching = Matching::new();
    let _polls: Vec<_> = (1..=3).map(|poll| waiting(&matching, poll, 60)).collect();
    assert!(matching.request_backlog_scan(&queue()));
    assert!(
        !matching.request_backlog_scan(&queue()),
        "asked for already"
    );
    assert_eq!(look(&matching, 2).len(), 2);
    assert!(matching.request_backlog_scan(&queue()), "the next one");
    // Earlier claims will take two of these three tasks.
    assert_eq!(look(&matching, 3).len(), 1);
    assert!(!matching.request_backlog_scan(&queue()), "nobody waits");
}

#[tokio::test(start_paused = true)]
async fn a_sticky_task_whose_polls_left_before_the_look_is_watched() {
    let sticky = QueueKey {
        kind: TaskKind::Workflow,
        ..queue()
    };
    let matching = Matching::new();
    let poll = Poll {
        queue: sticky.clone(),
        ..poll(1)
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    let answer = matching.register(&poll, deadline, VISIT).unwrap();
    matching.task_queued(sticky.list(None));
    drop(answer);
    let before = matching.begin_backlog_scans(&sticky).pop().unwrap();
    assert!(matching.finish_backlog_scan(&sticky, &before, 1).is_empty());
    tokio::time::advance(STICKY_GRACE).await;
    assert_eq!(matching.unattended(), std::slice::from_ref(&sticky));
}

#[tokio::test]
async fn a_queue_shows_the_limit_of_an_operator_before_its_first_poll() {
    let matching = Matching::new();
    matching.limit_rate(&queue(), Some(5.0));
    let rates = matching.rates(&queue());
    assert!(rates.by_operator && rates.limit == Some(5.0));
}

#[tokio::test(start_paused = true)]
async fn a_limited_queue_gives_no_more_than_its_rate() {
    let matching = Matching::new();
    let deadline = Instant::now() + Duration::from_secs(60);
    let mut answers = Vec::new();
    for sequence in 1..=9 {
        let limited = Poll {
            tasks_per_second: Some(2.0),
            ..poll(sequence)
        };
        answers.push(matching.register(&limited, deadline, VISIT));
    }
    let taken = || std::iter::from_fn(|| matching.reserve(&queue()).pop()).count();
    assert_eq!(taken(), 2);
    assert_eq!(matching.reopened(), []);
    tokio::time::advance(Duration::from_millis(500)).await;
    assert_eq!(matching.reopened(), [queue()]);
    // A poll that gets no task costs nothing.
    let held = matching.reserve(&queue()).pop().unwrap();
    matching.give_back(held.poll);
    assert_eq!(taken(), 1);
    // An operator's limit beats that of the workers.
    matching.limit_rate(&queue(), Some(0.0));
    tokio::time::advance(Duration::from_secs(9)).await;
    assert_eq!(taken(), 0);
    let rates = matching.rates(&queue());
    assert!(rates.by_operator && rates.is_limited && rates.limit == Some(0.0));
    matching.limit_rate(&queue(), None);
    assert_eq!(taken(), 6);
}

fn poll_of(name: usize, sequence: usize) -> Poll {
    let mut poll = poll(sequence as u64);
    poll.queue.name = name.to_string();
    poll.identity.clear();
    poll
}

fn register(matching: &Matching, poll: &Poll) -> Result<oneshot::Receiver<Found>, Unavailable> {
    matching.register(poll, Instant::now() + Duration::from_secs(60), VISIT)
}

#[tokio::test(start_paused = true)]
async fn one_poll_too_many_is_refused_until_another_leaves() {
    for (queues, limit) in [(1, POLLS_OF_QUEUE_MAX), (1_000, POLLS_MAX)] {
        let matching = Matching::new();
        let register = |number| register(&matching, &poll_of(number % queues, number));
        let _polls: Vec<_> = (0..limit).map(|number| register(number).unwrap()).collect();
        assert!(matches!(register(limit), Err(Unavailable::Full(named, _)) if named == limit));
        assert!(matching.leave(&poll_of(0, 0).queue, poll(0).id));
        assert!(register(limit).is_ok());
    }
}

#[tokio::test(start_paused = true)]
async fn polls_for_waiting_tasks_have_room_of_their_own() {
    let (matching, deadline) = (Matching::new(), Instant::now() + Duration::from_secs(60));
    let for_task =
        |number| matching.register_for_task(&poll_of(number % 1_000, number), deadline, VISIT);
    let _polls: Vec<_> = (0..POLLS_WITH_TASK_MAX)
        .map(|it| for_task(it).unwrap())
        .collect();
    assert!(for_task(POLLS_WITH_TASK_MAX).is_err());
}

#[tokio::test(start_paused = true)]
async fn nexus_tasks_leave_at_the_rate_of_their_queue() {
    let matching = Matching::new();
    let mut polls: Vec<_> = (0..10).map(poll).collect();
    polls
        .iter_mut()
        .for_each(|it| it.queue.kind = TaskKind::Nexus);
    let queue = polls[0].queue.clone();
    matching.limit_rate(&queue, Some(2.0));
    // Half of the polls come before the tasks, and half after them.
    let mut answers: Vec<_> = polls[..5]
        .iter()
        .map(|it| register(&matching, it))
        .collect();
    for number in 0..10 {
        let task = DirectTask::Nexus(number.to_string());
        matching
            .offer_direct(&queue, task, Default::default())
            .unwrap();
    }
    answers.extend(polls[5..].iter().map(|it| register(&matching, it)));
    for waiting in [8, 6, 4] {
        assert_eq!(matching.counts().0, waiting);
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(matching.reopened(), []);
    }
    tokio::time::advance(Duration::from_secs(1)).await;
    let late = DirectTask::Nexus("late".to_owned());
    matching
        .offer_direct(&queue, late, Default::default())
        .unwrap();
    assert!(matching.withdraw_direct(&queue, "late"), "it has overtaken");
    matching.limit_rate(&queue, None);
    matching.reopened();
    assert_eq!(matching.counts().0, 0);
}

#[tokio::test(start_paused = true)]
async fn a_full_queue_refuses_a_new_query_but_takes_one_back() {
    let matching = Matching::new();
    let query = |id: &str| {
        DirectTask::Query(
            crate::leader::queries::QueryTask {
                run: RunRef::workflow(NamespaceNumber(1), "w".into(), 1),
                id: id.to_owned(),
                query: Default::default(),
            },
            steadfast_engine::routing::Route::Target(0),
        )
    };
    for _ in 0..direct::DIRECT_OF_LIST_MAX {
        matching
            .offer_direct(&queue(), query("old"), Default::default())
            .unwrap();
    }
    assert!(
        matching
            .offer_direct(&queue(), query("new"), Default::default())
            .is_err()
    );
    matching.return_direct(&queue(), query("back"));
    assert!(matching.withdraw_direct(&queue(), "back"));
}

#[tokio::test(start_paused = true)]
async fn one_poller_too_many_replaces_the_one_that_was_silent_longest() {
    let matching = Matching::new();
    for sequence in 0..=line::POLLERS_MAX as u64 {
        drop(waiting(&matching, sequence, 60));
        tokio::time::advance(Duration::from_millis(1)).await;
    }
    let pollers = matching.pollers(&queue());
    assert_eq!(pollers.len(), line::POLLERS_MAX);
    assert!(pollers.iter().all(|poller| poller.identity != "worker-0"));
}

#[tokio::test(start_paused = true)]
async fn many_idle_queues_are_not_walked_and_soon_forgotten() {
    let matching = Matching::new();
    for number in 0..LINES_MAX {
        let poll = poll_of(number, number);
        drop(register(&matching, &poll).unwrap());
        matching.leave(&poll.queue, poll.id);
    }
    tokio::time::advance(rates::WINDOW).await;
    matching.sweep();
    assert_eq!(matching.lock().lines.len(), LINES_MAX);
    let _poll = waiting(&matching, 0, 60);
    matching.limit_rate(&queue(), Some(1.0));
    assert_eq!(matching.lock().limited, [queue()].into());
    matching.sweep();
    assert_eq!(matching.lock().lines.len(), 1);
    assert_eq!(matching.reopened(), [queue()]);
}

#[tokio::test(start_paused = true)]
async fn a_queue_recovers_from_a_worker_with_a_wrong_rate() {
    for wrong in [-1e9, f64::NEG_INFINITY, f64::NAN] {
        let (matching, mut polls) = (Matching::new(), Vec::new());
        for (sequence, rate) in [(1, wrong), (2, 10.0)] {
            let poll = Poll {
                tasks_per_second: Some(rate),
                ..poll(sequence)
            };
            polls.push(register(&matching, &poll).unwrap());
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        assert!(claim_queued(&matching).is_some(), "{wrong}");
    }
}

fn version(build: usize) -> VersionId {
    VersionId::new("d", &build.to_string())
}

fn waiting_as(matching: &Matching, sequence: u64, build: usize) -> oneshot::Receiver<Found> {
    let mut poll = poll(sequence);
    poll.worker = WorkerVersion {
        build_id: build.to_string(),
        use_versioning: true,
        deployment_name: "d".into(),
    };
    let deadline = Instant::now() + Duration::from_secs(60);
    matching.register(&poll, deadline, VISIT).unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_mutation_gets_one_poll_of_each_of_the_latest_versions() {
    let matching = Matching::new();
    let builds = (0..=claims::RESERVED_VERSIONS_MAX).flat_map(|build| [build, build]);
    let polls = (1..).zip(builds);
    let _polls: Vec<_> = polls
        .map(|(id, build)| waiting_as(&matching, id, build))
        .collect();
    let reserved = matching.reserve(&queue()).into_iter();
    let builds: Vec<_> = reserved.map(|it| it.worker.build_id).collect();
    assert_eq!(builds, ["4", "3", "2", "1"]);
}

#[tokio::test(start_paused = true)]
async fn an_empty_list_hides_no_task_of_another_version() {
    let matching = Matching::new();
    let _first = waiting_as(&matching, 1, 1);
    assert!(look(&matching, 0).is_empty());
    assert!(!matching.request_backlog_scan(&queue()));
    let _second = waiting_as(&matching, 2, 2);
    assert!(matching.request_backlog_scan(&queue()));
    assert_eq!(look(&matching, 2).len(), 1, "only version 2 gets its tasks");
    assert_eq!(matching.claims(queue().list(Some(&version(2)))), 1);
    assert_eq!(matching.claims(queue().list(Some(&version(1)))), 0);
}

#[tokio::test(start_paused = true)]
async fn a_direct_task_waits_for_its_version_and_follows_the_routing() {
    let matching = Matching::new();
    let current = |build| steadfast_engine::deployment::QueueRouting {
        current: Some(version(build)),
        ..Default::default()
    };
    let (mut unversioned, mut second) = (waiting(&matching, 1, 60), waiting_as(&matching, 2, 2));
    let task = DirectTask::Nexus("task".into());
    matching.offer_direct(&queue(), task, current(1)).unwrap();
    assert!(second.try_recv().is_err());
    assert!(matching.set_routing(&queue(), current(2)));
    assert!(matches!(second.try_recv(), Ok(Found::Direct(_))));
    assert!(unversioned.try_recv().is_err());
}

#[tokio::test(start_paused = true)]
async fn waiting_polls_get_their_versions_when_the_engine_version_rises() {
    let matching = Matching::new();
    matching.follow_versions(false);
    let _poll = waiting_as(&matching, 1, 1);
    let scanned = || matching.begin_backlog_scans(&queue()).remove(0).version;
    assert_eq!(scanned(), None);
    matching.follow_versions(true);
    assert_eq!(scanned(), Some(version(1)));
}
