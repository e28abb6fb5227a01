//! Limits the bytes that the state writes and keeps.

use super::fixture::{
    Numbers, Rig, Text, deletions, family_key, grouping, puts, run_key, small_options,
};
use steadfast_storage::state::StateOptions;

fn rest(rig: &mut Rig) {
    rig.mark();
    rig.keeper.settle().unwrap();
}

#[test]
fn what_was_born_and_died_between_two_marks_reaches_neither_delta_nor_index() {
    let mut rig = Rig::new(StateOptions {
        indexed: &[&[2, 0]],
        ..StateOptions::new(grouping)
    });
    rig.apply(vec![(family_key(0, 0), Some(Text(vec![1])))]);
    rest(&mut rig);
    let before = rig.store.counters();
    for number in 1..200 {
        rig.apply(vec![
            (family_key(0, number), Some(Text(vec![7; 500]))),
            (run_key(1, 1), Some(Text(vec![7; 500]))),
        ]);
        rig.apply(vec![(family_key(0, number), None), (run_key(1, 1), None)]);
    }
    rest(&mut rig);
    let after = rig.store.counters();
    assert!(
        after.delta_bytes - before.delta_bytes < 120,
        "an empty delta"
    );
    assert_eq!(after.index_puts, before.index_puts);
    assert_eq!(after.index_deletes, before.index_deletes);
}

#[test]
fn files_shrink_when_most_of_the_state_is_deleted() {
    for new in [Rig::of_format_3, Rig::new] {
        let mut rig = new(StateOptions {
            merge_min_bytes: 10_000,
            ..StateOptions::new(grouping)
        });
        let mut numbers = Numbers::new(1);
        for runs in [0..1_000, 1_000..2_000, 2_000..3_000] {
            rig.commit(puts(runs, 300, &mut numbers));
        }
        assert!(rig.disk_bytes() > 3_000 * 300);
        // The tombstones take much less than half of the base.
        rig.commit(deletions(100..3_000));
        let (files, live) = (rig.disk_bytes(), 100 * 308);
        assert!(
            files <= 2 * live + 10_000,
            "{files} bytes for {live} live ones"
        );
        rig.commit(deletions(0..100));
        assert_eq!(rig.store.digests().last().unwrap().digest, 0);
        assert_eq!(rig.store.counters().live_bytes, 0);
        assert!(rig.disk_bytes() <= 10_000, "{}", rig.disk_bytes());
        rig.restart().assert_digest("an empty state");
    }
}

#[test]
fn steady_puts_and_deletions_keep_the_disk_flat_and_the_layers_few() {
    const KEPT: u32 = 3_000;
    const PER_MARK: u32 = 20;
    let mut rig = Rig::new(StateOptions {
        page_bytes: 2_000,
        file_bytes: 20_000,
        merge_max_deltas: 32,
        ..small_options()
    });
    let mut numbers = Numbers::new(2);
    // Spreads the runs over all keys, as random ids do.
    let key = |run: u32| run_key(run.wrapping_mul(0x9e37_79b9), 0);
    let (mut most_bytes, mut most_layers) = (0, 0);
    for first in (0..4 * KEPT).step_by(PER_MARK as usize) {
        let mut changes = Vec::new();
        for run in first..first + PER_MARK {
            changes.push((key(run), Some(numbers.noise(200))));
            changes.extend(run.checked_sub(KEPT).map(|old| (key(old), None)));
        }
        rig.commit(changes);
        most_bytes = most_bytes.max(rig.disk_bytes());
        most_layers = most_layers.max(rig.store.counters().deltas);
    }
    let counters = rig.store.counters();
    let live = u64::from(KEPT) * 208;
    assert!(
        (live..live * 8 / 5).contains(&most_bytes),
        "{most_bytes} for {live}"
    );
    assert!(most_layers <= 16, "{most_layers} layers");
    assert!(
        counters.merge_bytes < 10 * counters.delta_bytes,
        "{counters:?}"
    );
}

#[test]
fn format_4_compresses_records_that_resemble_each_other() {
    let [old, new] = [Rig::of_format_3, Rig::new].map(|new| {
        let mut rig = new(StateOptions::new(grouping));
        let text = |run| Text(format!("order {run} was shipped; ").repeat(10).into_bytes());
        rig.commit(
            (0..2_000)
                .map(|run| (run_key(run, 0), Some(text(run))))
                .collect(),
        );
        rig.disk_bytes()
    });
    assert!(new < old / 4, "{new} of {old} bytes");
}
