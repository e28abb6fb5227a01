//! Tests merges that write their result in pieces.

use super::fixture::{
    Model, Numbers, Rig, assert_same, change_model, deletions, puts, small_options,
};
use steadfast_storage::state::{KeeperStep, StateOptions};

const RUNS: u32 = 2_000;

/// Returns a store whose merge into a new base has written its first file.
pub(crate) fn half_merged(options: StateOptions) -> (Rig, Model) {
    let mut rig = Rig::new(options);
    let (mut numbers, mut model) = (Numbers::new(1), Model::new());
    let mut second = puts(0..RUNS * 3 / 4, 100, &mut numbers);
    second.extend(deletions(RUNS - 100..RUNS));
    for changes in [puts(0..RUNS, 100, &mut numbers), second] {
        rig.keeper.settle().unwrap();
        change_model(&mut model, &changes);
        rig.commit_unsettled(changes);
    }
    while !rig.is_half_merged() {
        assert_ne!(rig.keeper.step().unwrap(), KeeperStep::Idle);
    }
    (rig, model)
}

#[test]
fn a_merge_ends_although_the_node_restarts_after_each_file() {
    let (mut rig, model) = half_merged(small_options());
    let (mut restarts, mut written) = (0, 0);
    while rig.is_half_merged() {
        rig = rig.restart();
        restarts += 1;
        assert_same(&rig.store.view(), &model, &format!("restart {restarts}"));
        let before = rig.manifest();
        while rig.manifest() == before {
            assert_ne!(rig.keeper.step().unwrap(), KeeperStep::Idle);
        }
        written += rig.store.counters().merge_bytes;
        assert!(restarts < 500, "the merge makes no progress");
    }
    assert!(restarts > 10, "{restarts} restarts");
    assert_eq!(rig.manifest().layers.len(), 1);
    assert!(
        written <= rig.store.counters().file_bytes,
        "{written} bytes"
    );
    assert_same(&rig.store.view(), &model, "merged");
    rig.assert_digest("merged");
}

#[test]
fn small_layers_are_merged_while_a_new_base_is_written() {
    for restarts in [false, true] {
        let (mut rig, mut model) = half_merged(small_options());
        let mut numbers = Numbers::new(2);
        let mut beside = 0;
        for round in 0.. {
            let run = u32::try_from(numbers.below(u64::from(RUNS))).unwrap();
            let mut changes = puts(run..run + 10, 100, &mut numbers);
            changes.extend(deletions(run / 2..run / 2 + 5));
            change_model(&mut model, &changes);
            rig.commit_unsettled(changes);
            for _ in 0..2 {
                rig.keeper.step().unwrap();
            }
            let layers = rig.manifest().layers;
            assert!(round < 300, "small merges starve the new base");
            // The next base may have begun already.
            if layers[0].mark > 2 || layers[1].floor.is_empty() {
                break;
            }
            let mut upper = layers.iter().filter(|layer| layer.mark > 2);
            let is_second = upper.any(|layer| !layer.floor.is_empty());
            beside += u32::from(is_second);
            if is_second && restarts {
                rig = rig.restart();
            }
            assert_same(&rig.store.view(), &model, &format!("round {round}"));
            // The inputs of unfinished merges count only beyond the limit.
            let most = 3 * rig.options.merge_max_deltas;
            assert!(layers.len() <= most, "{} layers", layers.len());
        }
        assert!(beside > 0, "two merges were unfinished at once");
        rig.keeper.settle().unwrap();
        assert!(!rig.is_half_merged());
        assert_same(&rig.store.view(), &model, "merged");
        rig.assert_digest("merged");
    }
}
