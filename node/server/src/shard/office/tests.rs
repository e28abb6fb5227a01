use super::super::delivery::tests::task;
use super::super::forwarded::tests::shard;
use super::super::{Class, Poll, Shard, Unavailable};
use super::*;
use futures::FutureExt;
use std::collections::BTreeSet;
use std::time::Duration;
use steadfast_engine::id::{NamespaceNumber, QueueKey, TaskKind, WorkerVersion};
use steadfast_engine::{Effect, Mutation};
use tokio::time::Instant;

fn poll(shard: &Shard) -> Poll {
    Poll {
        id: shard.next_poll_id(),
        queue: QueueKey {
            namespace: NamespaceNumber(1),
            kind: TaskKind::Activity,
            name: "orders".to_owned(),
        },
        sticky: false,
        identity: "worker".to_owned(),
        worker: WorkerVersion::default(),
        tasks_per_second: None,
    }
}

fn mutation() -> Mutation {
    Mutation::SetConfig {
        key: "limit.maxIDLength".to_owned(),
        value: None,
    }
}

/// Takes an office that serves, without the loops of a leader. Proposals stay in the returned
/// queue.
fn serve(shard: &Shard) -> mpsc::UnboundedReceiver<Queued> {
    let (office, queue) = shard.core.take_office();
    shard.core.open_office(&office);
    queue
}

#[tokio::test(start_paused = true)]
async fn the_end_of_the_office_ends_its_polls_and_proposals() {
    let shard = shard();
    let queue = serve(&shard);
    let minute = Instant::now() + Duration::from_secs(60);
    let mut polled = Box::pin(shard.poll(poll(&shard), minute));
    let mut proposed = Box::pin(shard.propose(Class::Fills, mutation()));
    assert!((&mut polled).now_or_never().is_none());
    assert!((&mut proposed).now_or_never().is_none());
    drop(queue);
    shard.core.leave_office();
    assert!(!shard.is_leader());
    let polled = polled.now_or_never().expect("ended at once");
    assert_eq!(polled.err(), Some(Unavailable::NotLeader));
    let proposed = proposed.now_or_never().expect("ended at once");
    assert_eq!(proposed, Err(Unavailable::Unknown));
}

/// The next leader commits a claim that this node proposed.
#[tokio::test]
async fn a_late_task_for_a_poll_of_a_lost_office_goes_back_to_its_queue() {
    let shard = shard();
    let core = &shard.core;
    let (office, queue) = core.take_office();
    core.open_office(&office);
    let poll = poll(&shard);
    let minute = Instant::now() + Duration::from_secs(60);
    let mut polled = Box::pin(shard.poll(poll.clone(), minute));
    assert!((&mut polled).now_or_never().is_none());
    let mut held = core.duties.reserve(&office, &poll.queue);
    let reservation = held.pop().expect("a poll waits");
    drop((office, queue));
    core.leave_office();
    assert!(polled.await.is_err(), "the worker polls again");
    let task = Box::new(task());
    core.release(vec![Effect::TaskAssigned { reservation, task }]);
    assert_eq!(
        core.tasks.deliveries.returned().len(),
        1,
        "the next leader is told"
    );
    let (_office, mut queue) = core.take_office();
    let returned = queue.try_recv();
    assert!(
        matches!(returned, Ok(Queued::Mutation { .. })),
        "this node may be the next leader"
    );
}

#[tokio::test]
async fn a_late_outcome_does_not_end_a_proposal_of_the_next_office() {
    let shard = shard();
    let core = &shard.core;
    let (before, queue) = core.take_office();
    let old = core.propose(&before, Class::Fills, mutation());
    drop((before, queue));
    core.leave_office();
    assert!(old.expect("admitted").await.is_err());
    let (office, _queue) = core.take_office();
    let mut new = core
        .propose(&office, Class::Fills, mutation())
        .expect("admitted");
    let late = core.next_sequence() - 2;
    core.settle(
        &office,
        late,
        Err(Unavailable::Overloaded),
        &BTreeSet::new(),
    );
    assert!((&mut new).now_or_never().is_none(), "it has no outcome yet");
    let own = late + 1;
    core.settle(&office, own, Err(Unavailable::Overloaded), &BTreeSet::new());
    assert_eq!(new.await, Ok(Err(Unavailable::Overloaded)));
}

#[tokio::test]
async fn a_proposal_in_the_last_moment_of_an_office_is_refused() {
    let shard = shard();
    drop(serve(&shard));
    let proposed = shard.propose(Class::Fills, mutation()).await;
    assert_eq!(proposed, Err(Unavailable::NotLeader));
}
