//! Safety: replicas with different states, a full disk, an orderly stop.

use crate::seam::worker::{Client, event_types, history};
use crate::seam::{assert_equal_replicas, has_events, start_three_nodes, trace_of};
use std::time::Duration;
use steadfast_engine::id::{ExecutionKind, NamespaceNumber};
use steadfast_engine::read::namespace;
use steadfast_engine::tables::keys::{prefix_end, visibility_prefix};
use steadfast_engine::{Mutation, Tables};
use steadfast_jepsen::simulation::{Cluster, Trace, eventually};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_server::shard::{Class, Shard, Unavailable};
use steadfast_server::sizes::Sizes;
use steadfast_server::telemetry::Page;
use steadfast_storage::disk::CrashLoss;
use tokio::time::sleep;

/// Longer than the time between marks, and than the reaction to a mark.
pub(super) const MARK_WAIT: Duration = Duration::from_secs(40);

/// Starts a cluster in which the workflow `order` has completed and a mark was taken.
pub(super) async fn start_with_order(seed: u64, trace: &Trace) -> (Cluster, Client) {
    let cluster = start_three_nodes(seed, trace).await;
    let client = Client::new(cluster.nodes().clone(), trace);
    client.work();
    client.start("order", "order").await;
    eventually("the order completes", || {
        has_events(&cluster, "order", EventType::WorkflowExecutionCompleted, 1)
    })
    .await;
    sleep(MARK_WAIT).await;
    (cluster, client)
}

pub(super) fn shard(cluster: &Cluster, id: u64) -> Shard {
    cluster.nodes().get(id).unwrap().shard
}

fn count_listed(shard: &Shard) -> usize {
    let prefix = visibility_prefix(ExecutionKind::Workflow, default_namespace(shard));
    let rows = shard
        .view()
        .scan(&prefix, &prefix_end(&prefix), 1_000, false);
    rows.unwrap().len()
}

fn default_namespace(shard: &Shard) -> NamespaceNumber {
    let found = namespace::by_name(&shard.view(), "default").unwrap();
    found.unwrap().number
}

/// Removes a row of the list from one replica, without any notice to the cluster.
fn corrupt(shard: &Shard) {
    let prefix = visibility_prefix(ExecutionKind::Workflow, default_namespace(shard));
    let rows = shard.view().scan(&prefix, &prefix_end(&prefix), 1, false);
    let (key, _) = rows.unwrap().remove(0);
    let applied = shard.store().applied().unwrap();
    shard.store().merge(vec![(key, None)], applied);
}

pub(super) fn metric(shard: &Shard, name: &str) -> u64 {
    let mut page = Page::default();
    shard.render(&mut page);
    let page = page.done();
    let line = page
        .lines()
        .find(|line| line.starts_with(&format!("steadfast_{name} ")));
    line.unwrap_or_else(|| panic!("no {name} in {page}"))
        .rsplit(' ')
        .next()
        .unwrap()
        .parse()
        .unwrap()
}

/// One of three replicas differs, and writes continue. The replica is rebuilt, and nothing is lost.
async fn minority(seed: u64, leads: bool, trace: Trace) {
    let (cluster, client) = start_with_order(seed, &trace).await;
    let leader = cluster.leader(None).await;
    let wrong = if leads { leader } else { leader % 3 + 1 };
    let wrong_one = shard(&cluster, wrong);
    corrupt(&wrong_one);
    assert_eq!(count_listed(&wrong_one), 0);
    client.start("second", "order").await;
    eventually("the state is rebuilt", || {
        (metric(&wrong_one, "rebuilds_total") == 1).then_some(())
    })
    .await;
    if leads {
        assert!(!wrong_one.is_leader(), "a wrong state led on");
    }
    eventually("the second order completes", || {
        has_events(&cluster, "second", EventType::WorkflowExecutionCompleted, 1)
    })
    .await;
    client.start("third", "order").await;
    sleep(MARK_WAIT).await;
    assert_equal_replicas(&cluster);
    for shard in cluster.all() {
        assert_eq!(metric(&shard, "states_differ"), 0);
        assert_eq!(count_listed(&shard), 3);
        let activities = event_types(&history(&shard, "second").unwrap());
        let completed = activities
            .iter()
            .filter(|event| **event == EventType::ActivityTaskCompleted);
        assert_eq!(completed.count(), 2, "an activity ran twice or never");
    }
    cluster.stop().await;
}

#[test]
fn a_follower_with_another_state_is_rebuilt_from_the_majority() {
    trace_of(1, |trace| minority(1, false, trace));
}

#[test]
fn a_leader_with_another_state_hands_over_and_is_rebuilt() {
    trace_of(2, |trace| minority(2, true, trace));
}

/// The copy of the majority's files takes longer than several marks, as with a large state.
async fn slow_rebuild(seed: u64, trace: Trace) {
    let sizes = Sizes {
        mark_every: Duration::from_millis(250),
        keep_entries: 100,
        ..Sizes::default()
    };
    let cluster = Cluster::start_sized(seed, 3, sizes, &trace).await.unwrap();
    let client = Client::new(cluster.nodes().clone(), &trace);
    client.work();
    client.start("order", "order").await;
    sleep(Duration::from_secs(1)).await;
    let wrong = cluster.leader(None).await % 3 + 1;
    for other in (1..=3).filter(|other| *other != wrong) {
        cluster.slow(other, wrong, Duration::from_millis(400));
    }
    let wrong_one = shard(&cluster, wrong);
    corrupt(&wrong_one);
    for number in 0..200 {
        client.start(&format!("order {number}"), "order").await;
        sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(metric(&wrong_one, "rebuilds_total"), 1);
    cluster.heal();
    sleep(Duration::from_secs(5)).await;
    assert_eq!(count_listed(&wrong_one), 201);
    assert_equal_replicas(&cluster);
    cluster.stop().await;
}

#[test]
fn a_rebuild_may_outlast_several_marks() {
    trace_of(5, |trace| slow_rebuild(5, trace));
}

fn set_config() -> Mutation {
    Mutation::SetConfig {
        key: "limit.maxIDLength".into(),
        value: Some("500".into()),
    }
}

/// Two of three replicas differ while the third is down, so no state has a majority.
async fn split(seed: u64, trace: Trace) {
    let (mut cluster, client) = start_with_order(seed, &trace).await;
    let leader = cluster.leader(None).await;
    let (wrong, away) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let crashed = cluster.crash(away, CrashLoss::AllUnsynced).await;
    corrupt(&shard(&cluster, wrong));
    client.start("second", "order").await;
    let leading = shard(&cluster, leader);
    eventually("the states are split", || {
        (metric(&leading, "states_differ") == 2).then_some(())
    })
    .await;
    assert_eq!(
        leading.propose(Class::Fills, set_config()).await,
        Err(Unavailable::StatesDiffer)
    );
    assert!(!leading.is_sound(), "not ready");
    cluster.restart(crashed).await.unwrap();
    eventually("the wrong one is rebuilt", || {
        (metric(&shard(&cluster, wrong), "rebuilds_total") == 1).then_some(())
    })
    .await;
    eventually("the states are the same again", || {
        let sound = |shard: &Shard| metric(shard, "states_differ") == 0;
        cluster.all().iter().all(sound).then_some(())
    })
    .await;
    let leading = shard(&cluster, cluster.leader(None).await);
    assert!(
        leading
            .propose(Class::Fills, set_config())
            .await
            .unwrap()
            .is_ok()
    );
    client.start("third", "order").await;
    sleep(MARK_WAIT).await;
    assert_equal_replicas(&cluster);
    cluster.stop().await;
}

#[test]
fn without_a_majority_for_one_state_writes_are_refused_until_there_is_one() {
    trace_of(3, |trace| split(3, trace));
}

/// The leader's disk is full. The leader stops in order, and another node leads.
async fn full_disk(seed: u64, trace: Trace) {
    let (mut cluster, client) = start_with_order(seed, &trace).await;
    let leader = cluster.leader(None).await;
    cluster.fill_disk(leader, 200);
    let reason = cluster.failed(leader).await;
    assert!(reason.contains("the disk is full"), "{reason}");
    let stopped = cluster.stop_one(leader).await;
    let next = cluster.leader(None).await;
    assert_ne!(next, leader);
    client.start("second", "order").await;
    drop(stopped);
    cluster.stop().await;
}

#[test]
fn a_node_whose_disk_is_full_stops_in_order() {
    trace_of(4, |trace| full_disk(4, trace));
}

/// All disks are full. No node stops, deletions go on, and workers go on when there is room.
#[test]
fn nodes_whose_disks_are_all_full_stay_up_and_start_again() {
    trace_of(6, async |trace| {
        let (mut cluster, client) = start_with_order(6, &trace).await;
        client.start("timer", "timer").await;
        let all_have_free =
            |cluster: &Cluster, free| (1..=3).for_each(|id| cluster.fill_disk(id, free));
        all_have_free(&cluster, 32 << 20);
        sleep(Duration::from_secs(5)).await;
        for id in 1..=3 {
            let stopped = cluster.stop_one(id).await;
            cluster.restart(stopped).await.unwrap();
            sleep(Duration::from_secs(5)).await;
        }
        let leader = shard(&cluster, cluster.leader(None).await);
        let deletion =
            Mutation::DeleteWorkflowExecution(steadfast_engine::mutation::ExecutionTarget {
                namespace: "default".into(),
                workflow_id: "order".into(),
                run_id: String::new(),
            });
        leader
            .propose(Class::Drains, deletion)
            .await
            .unwrap()
            .unwrap();
        sleep(Duration::from_secs(600)).await;
        assert_eq!(cluster.failures(), []);
        assert_eq!(history(&leader, "order"), None);
        let completed = || has_events(&cluster, "timer", EventType::WorkflowExecutionCompleted, 1);
        assert!(has_events(&cluster, "timer", EventType::TimerFired, 1).is_some());
        assert_eq!(completed(), None);

        all_have_free(&cluster, u64::MAX);
        sleep(Duration::from_secs(15)).await;
        assert_eq!(completed(), Some(()));
        cluster.stop().await;
    });
}

/// The leader has room, but it has no majority without a full disk.
#[test]
fn the_disks_of_the_followers_count_when_the_leader_needs_them() {
    trace_of(7, async |trace| {
        let (cluster, _client) = start_with_order(7, &trace).await;
        let leader = cluster.leader(None).await;
        let mut answers = Vec::new();
        for follower in (1..=3).filter(|id| *id != leader) {
            cluster.fill_disk(follower, 400 << 20);
            sleep(Duration::from_secs(5)).await;
            let (key, value) = ("any".to_owned(), Some("1".to_owned()));
            let any = Mutation::SetConfig { key, value };
            answers.push(
                shard(&cluster, leader)
                    .propose(Class::Fills, any)
                    .await
                    .err(),
            );
        }
        assert_eq!(answers, [None, Some(Unavailable::DiskLow)]);
        cluster.stop().await;
    });
}

/// After an orderly stop, the files of a leader contain everything that it had applied.
async fn orderly(seed: u64, trace: Trace) {
    let (mut cluster, client) = start_with_order(seed, &trace).await;
    client.start("second", "order").await;
    let leader = cluster.leader(None).await;
    let applied = shard(&cluster, leader).store().applied().unwrap().index;
    let stopped = cluster.stop_one(leader).await;
    cluster.restart(stopped).await.unwrap();
    let at_rest = shard(&cluster, leader).store().digests()[0].position.index;
    assert!(at_rest > applied, "{at_rest} is before {applied}");
    cluster.stop().await;
}

#[test]
fn a_leader_that_stops_in_order_leaves_nothing_to_replay() {
    trace_of(5, |trace| orderly(5, trace));
}
