//! A few walks with the costly checks after each mutation: a second replica must agree in every detail,
//! and the whole state must be sound.

use crate::model::memory::Memory;
use crate::model::restore::restore;
use crate::model::walk::{Walk, read_back};
use std::sync::Arc;
use steadfast_engine::check::check_state;
use steadfast_engine::mutation::Proposed;
use steadfast_engine::tables::{Record, keys};
use steadfast_engine::{Applied, apply};

/// The time of a walk grows with the square of its length.
const STEPS: u64 = 600;
/// Mutations between two restarts of the second replica.
const RESTART_EVERY: u64 = 20;

/// Applies an entry from its bytes, and compares the result with the leader's.
pub(crate) fn follow(follower: &mut Memory, proposed: &Proposed, leader: &Applied) {
    let received: Proposed = bincode::deserialize(&bincode::serialize(proposed).unwrap()).unwrap();
    assert_eq!(&received, proposed, "an entry survives its encoding");
    let applied = apply(&*follower, &received).unwrap();
    assert_eq!(applied.reply, leader.reply);
    assert_eq!(applied.effects, leader.effects);
    assert_eq!(applied.changes, leader.changes);
    // A few refusals change the state, such as one that fails a workflow task. They have effects.
    let changed = applied.changes.keys().any(|key| *key != keys::meta_key());
    assert!(
        applied.reply.is_ok() || !changed || !applied.effects.is_empty(),
        "a refusal changed the state: {proposed:?}"
    );
    follower.merge(applied.changes);
    let violations = check_state(&*follower).unwrap();
    assert!(violations.is_empty(), "{proposed:?}: {violations:#?}");
}

fn walk_with_a_follower(seed: u64, before_a_restart: impl Fn(&mut Walk)) {
    let mut walk = Walk::new(seed);
    while walk.step < STEPS {
        before_a_restart(&mut walk);
        let follower = read_back(&walk.memory);
        assert!(
            follower.0 == walk.memory.0,
            "seed {seed}: a record changes in its encoding"
        );
        walk.follower = Some(follower);
        walk.walk(walk.step + RESTART_EVERY);
    }
}

#[test]
fn two_replicas_agree_after_each_mutation() {
    (0..6).for_each(|seed| walk_with_a_follower(seed, |_| {}));
}

#[test]
fn a_restore_at_any_point_keeps_the_histories_and_the_invariants() {
    let histories = |memory: &Memory| -> Vec<Arc<Record>> {
        let records = memory.0.values();
        records
            .filter(|record| matches!(***record, Record::HistoryBatch(_)))
            .cloned()
            .collect()
    };
    for seed in 100..106 {
        walk_with_a_follower(seed, |walk| {
            let before = histories(&walk.memory);
            restore(&mut walk.memory, &format!("cluster-{}", walk.step));
            assert!(
                histories(&walk.memory) == before,
                "seed {seed}: a history changed"
            );
        });
    }
}
