//! Tests that no change of members gives the majority away, and that a node reports its loss.

use crate::cluster::eventually;
use crate::machine::Shared;
use crate::memory::{Memory, name};
use crate::warnings::Warnings;
use std::time::Duration;
use steadfast_raft::{MembershipError, RaftNode};
use steadfast_storage::disk::SimulatedDisk;
use tokio::time::{sleep, timeout};

/// Returns a cluster whose nodes have all heard each other, its leader, and the followers.
async fn voters(count: u64) -> (Memory, RaftNode, Vec<u64>) {
    let memory = Memory::voters(count, Duration::ZERO, 50, |_| {}).await;
    sleep(Duration::from_secs(3)).await;
    let leader = memory.leader(None).await.node.clone();
    let followers = (1..=count).filter(|id| *id != leader.id()).collect();
    (memory, leader, followers)
}

async fn start(memory: &mut Memory, id: u64) {
    memory
        .start(id, SimulatedDisk::new(), Shared::default())
        .await;
}

fn assert_names(result: Result<(), MembershipError>, dead: &[u64]) {
    let Err(MembershipError::Refused(why)) = result else {
        panic!("not refused: {result:?}");
    };
    for id in dead {
        let named = format!("node {id} at {} is unreachable", name(*id));
        assert!(why.contains(&named), "{why}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_removal_is_refused_exactly_when_it_leaves_no_reachable_majority() {
    for (count, dead, allowed) in [
        (3, 0, true),
        (3, 1, false),
        (4, 1, true),
        (5, 1, true),
        (5, 2, false),
    ] {
        let (memory, leader, followers) = voters(count).await;
        let (dead, healthy) = followers.split_at(dead);
        dead.iter().for_each(|id| memory.isolate(*id));
        let removed = leader.remove(healthy[0]).await;
        if allowed {
            removed.unwrap();
        } else {
            assert_names(removed, dead);
            assert_names(leader.remove(leader.id()).await, dead);
            leader.remove(dead[0]).await.unwrap();
        }
        leader.propose(b"on").await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn without_a_majority_not_even_a_dead_voter_is_removed() {
    let (memory, leader, followers) = voters(2).await;
    memory.isolate(followers[0]);
    assert_names(leader.remove(followers[0]).await, &followers);
    assert!(!leader.members().joint);
}

#[tokio::test(start_paused = true)]
async fn a_dead_learner_that_lacks_no_entry_is_not_promoted() {
    let (mut memory, leader, followers) = voters(3).await;
    for id in [4, 5] {
        start(&mut memory, id).await;
        leader.add_learner(id, Memory::peer(id)).await.unwrap();
    }
    sleep(Duration::from_secs(2)).await;
    memory.isolate(4);
    assert_names(leader.promote(4).await, &[4]);
    // A learner that works may replace a dead voter.
    memory.isolate(followers[0]);
    leader.promote(5).await.unwrap();
    leader.remove(4).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_node_reports_each_lost_peer_once_and_a_lost_majority_again_and_again() {
    let (warnings, _guard) = Warnings::hear();
    let (memory, leader, _) = voters(3).await;
    assert!(leader.reach().problems().is_empty());
    let id = leader.id();
    memory.isolate(id);
    assert!(!leader.probe().await.has_majority());
    sleep(Duration::from_secs(20)).await;
    assert_eq!(leader.reach().reachable_voters(), [id].into());
    let missed = warnings.about(&format!("node {id} at {} is unreachable", name(id)));
    assert_eq!(missed.len(), 2, "one line of each other node");
    let lost = format!("node {id} has lost the majority: it reaches 1 of 3 voters");
    assert_eq!(warnings.about("lost the majority"), [lost.clone(), lost]);
    memory.network.heal();
    eventually("all is well", async || {
        leader.reach().problems().is_empty().then_some(())
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_repeats_which_node_it_waits_for() {
    let (warnings, _guard) = Warnings::hear();
    let mut memory = Memory::voters(0, Duration::ZERO, 51, |_| {}).await;
    start(&mut memory, 1).await;
    let members = (1..=3).map(|id| (id, name(id))).collect();
    let begins = memory.nodes[0].node.bootstrap(&members);
    assert!(timeout(Duration::from_secs(20), begins).await.is_err());
    assert_eq!(warnings.about("waiting for node 3 at n3: ").len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_removed_initial_member_is_not_missed() {
    let (memory, leader, followers) = voters(3).await;
    memory.isolate(followers[0]);
    sleep(Duration::from_secs(5)).await;
    leader.remove(followers[0]).await.unwrap();
    sleep(Duration::from_secs(5)).await;
    assert_eq!(leader.reach().problems(), [""; 0]);
}
