//! Limits the bytes that opening and reads take from the disk.

use super::fixture::{Numbers, Rig, deletions, family_key, grouping, puts, run_key};
use super::gaps::front;
use std::ops::Bound;
use std::sync::atomic::Ordering;
use steadfast_storage::state::StateOptions;

fn options() -> StateOptions {
    StateOptions {
        indexed: &[&[2, 0]],
        page_bytes: 2_000,
        file_bytes: 100_000,
        check_at_open_bytes: 20_000,
        merge_min_bytes: 10_000,
        ..StateOptions::new(grouping)
    }
}

/// Returns the bytes that opening reads, and those of the first reads, for a state of this size.
fn bytes_at_start(times: u32) -> (u64, u64) {
    let (mut rig, mut numbers) = (Rig::new(options()), Numbers::new(1));
    let runs = 1_000 * times;
    for part in [0..runs / 2, runs / 2..runs] {
        let mut changes = puts(part.clone(), 100, &mut numbers);
        let queued = part.map(|run| (family_key(0, run.into()), Some(numbers.noise(10))));
        changes.extend(queued);
        rig.commit(changes);
    }
    rig.commit(vec![(family_key(1, 1), Some(numbers.noise(10)))]);
    assert!(rig.disk_bytes() > u64::from(runs) * 100);
    let (rig, read) = rig.restart_counting();
    let opening = read.swap(0, Ordering::Relaxed);
    let view = rig.store.view();
    assert!(view.get(&run_key(runs / 3, 0)).unwrap().is_some());
    assert_eq!(front(&view, 0, 10).len(), 10);
    let last = view.scan(Bound::Unbounded, Bound::Unbounded, 10, true);
    assert_eq!(last.unwrap().len(), 10);
    (opening, read.load(Ordering::Relaxed))
}

#[test]
fn a_start_reads_no_more_of_a_state_that_is_50_times_as_large() {
    let (small, large) = (bytes_at_start(1), bytes_at_start(50));
    let what = format!("{small:?} and {large:?}");
    assert!(small.0 > 0 && small.1 > 0, "{what}");
    // Only the manifest grows, and the filter of a larger file.
    assert!(large.0 <= small.0 + options().check_at_open_bytes, "{what}");
    assert!(large.1 <= 2 * small.1, "{what}");
}

#[test]
fn keys_and_deletions_read_no_large_value() {
    const LARGE_BYTES: u64 = 50_000;
    let mut rig = Rig::new(StateOptions {
        check_at_open_bytes: 0,
        merge_min_bytes: 1 << 40,
        ..options()
    });
    rig.commit(puts(0..40, LARGE_BYTES, &mut Numbers::new(1)));
    let (mut rig, read) = rig.restart_counting();
    for reverse in [false, true] {
        let view = rig.store.view();
        let keys = view.keys(Bound::Unbounded, Bound::Unbounded, 99, reverse);
        assert_eq!(keys.unwrap().len(), 40);
    }
    rig.commit(deletions(0..5));
    let before = read.load(Ordering::Relaxed);
    assert!(before < LARGE_BYTES / 2, "{before} bytes");
    assert!(rig.store.view().get(&run_key(9, 0)).unwrap().is_some());
    let value = read.load(Ordering::Relaxed) - before;
    assert!((LARGE_BYTES..2 * LARGE_BYTES).contains(&value), "{value}");
    rig.assert_digest("after the deletion");
}

#[test]
fn a_lookup_of_a_missing_run_reads_almost_no_page() {
    let (mut rig, mut numbers) = (Rig::new(options()), Numbers::new(1));
    // Each layer has runs all over the keys. Odd runs are missing.
    for (first, step) in [(0, 4), (2, 40), (6, 200)] {
        let runs = (first..20_000).step_by(step);
        rig.commit(
            runs.flat_map(|run| puts(run..run + 1, 200, &mut numbers))
                .collect(),
        );
    }
    assert!(rig.store.counters().deltas > 0);
    let rig = rig.restart();
    let pages_for = |first: u32| {
        let (view, before) = (rig.store.view(), rig.store.counters().pages_read);
        for run in (first..20_000).step_by(40) {
            let (from, to) = (run_key(run, 0), run_key(run, 99));
            let exists = view.get(&from).unwrap().is_some();
            assert_eq!(exists, run % 2 == 0);
            for reverse in [false, true] {
                let found = view.scan(Bound::Included(&from), Bound::Excluded(&to), 9, reverse);
                assert_eq!(found.unwrap().len(), usize::from(exists));
            }
        }
        rig.store.counters().pages_read - before
    };
    // The first lookups read the filters.
    pages_for(1);
    let (missing, present) = (pages_for(21), pages_for(20));
    assert!(present > 400, "{present} pages for 500 runs");
    assert!(missing < 40, "{missing} pages for 500 missing runs");
}

#[test]
fn the_cache_stays_within_its_limit_and_saves_reads() {
    let mut rig = Rig::new(StateOptions {
        cache_bytes: 200_000,
        ..options()
    });
    rig.commit(puts(0..5_000, 200, &mut Numbers::new(1)));
    let view = rig.store.view();
    for run in 0..5_000 {
        assert!(view.get(&run_key(run, 0)).unwrap().is_some());
    }
    let counters = rig.store.counters();
    assert!(
        (1..=200_000).contains(&counters.cache_bytes),
        "{counters:?}"
    );
    assert!(counters.pages_read < 1_000, "{counters:?}");
}

/// Otherwise a small state would fill the cache over time.
#[test]
fn the_pages_of_replaced_files_leave_the_cache() {
    let mut rig = Rig::new(options());
    let mut cached = Vec::new();
    for round in 0..20 {
        rig.commit(puts(0..500, 200, &mut Numbers::new(round + 1)));
        let view = rig.store.view();
        assert!((0..500).all(|run| view.get(&run_key(run, 0)).unwrap().is_some()));
        cached.push(rig.store.counters().cache_bytes);
    }
    assert!(cached[19] <= 3 * cached[0], "{cached:?}");
}

#[test]
fn reads_reach_more_files_than_stay_open() {
    let mut rig = Rig::new(StateOptions {
        file_bytes: 2_000,
        cache_bytes: 10_000,
        ..options()
    });
    let mut numbers = Numbers::new(1);
    rig.commit(puts(0..1_000, 200, &mut numbers));
    rig.commit(puts(1_000..2_000, 200, &mut numbers));
    assert!(rig.store.counters().files > 64);
    let view = rig.store.view();
    for _ in 0..2 {
        assert!((0..2_000).all(|run| view.get(&run_key(run, 0)).unwrap().is_some()));
    }
}
