//! Tests merges and transfers on a disk that is nearly full.

use super::fixture::{Rig, Text, all, run_key, small_options};
use std::ops::Range;
use steadfast_storage::disk::CrashLoss;
use steadfast_storage::state::StateError;

const RECORDS: u32 = 850;
const RECORD_BYTES: usize = 10_000;
const DISK_BYTES: u64 = 10_000_000;

fn mark(rig: &Rig, runs: Range<u32>, bytes: Option<usize>) {
    let value = bytes.map(|bytes| Text(vec![7; bytes]));
    rig.apply(runs.map(|run| (run_key(run, 0), value.clone())).collect());
    rig.mark();
}

/// Returns a store whose first delta will fill 85 % of the disk, and make a new base due.
fn filled() -> Rig {
    let mut options = small_options();
    options.block_bytes = 16 << 10;
    let rig = Rig::new(options);
    rig.disk.set_capacity(DISK_BYTES);
    mark(&rig, 0..RECORDS, Some(RECORD_BYTES));
    rig
}

fn merges_now(rig: &Rig) -> bool {
    rig.disk
        .files()
        .iter()
        .any(|(path, _)| path.ends_with("merge.tmp"))
}

fn has_base(rig: &Rig) -> bool {
    rig.store.manifest().manifest().base.is_some()
}

#[test]
fn a_disk_that_is_85_percent_full_takes_marks_and_restarts_and_merges_when_it_has_grown() {
    let mut rig = filled();
    for run in RECORDS..RECORDS + 100 {
        mark(&rig, run..run + 1, Some(2_000));
        rig.keeper.settle().unwrap();
        let counters = rig.store.counters();
        assert!(counters.merge_lacking_bytes > DISK_BYTES / 2);
        assert!(counters.deltas < rig.options.merge_max_deltas as u64);
        assert!(!rig.store.space().unwrap().low);
        if run == RECORDS + 50 {
            let disk = rig.disk.crash(CrashLoss::AllUnsynced);
            rig = rig.reopen(disk);
        }
    }
    let lacking = rig.store.counters().merge_lacking_bytes;
    rig.disk.set_capacity(DISK_BYTES + lacking + lacking / 10);
    rig.keeper.settle().unwrap();
    assert!(has_base(&rig));
    assert_eq!(rig.store.counters().merge_lacking_bytes, 0);
    assert_eq!(all(&rig.store.view()).len(), RECORDS as usize + 100);
}

#[test]
fn a_merge_that_runs_out_of_room_gives_up_and_is_repeated_later() {
    // Without a reserve, the write itself fails.
    for min_free_bytes in [1_000_000, 0] {
        let mut rig = filled();
        rig.keeper.settle().unwrap();
        rig.options.min_free_bytes = min_free_bytes;
        let disk = rig.disk.crash(CrashLoss::Nothing);
        let mut rig = rig.reopen(disk);
        rig.disk.set_capacity(3 * DISK_BYTES);
        rig.keeper.step().unwrap();
        assert!(merges_now(&rig));
        rig.disk.leave_free(2_000_000);
        while merges_now(&rig) {
            rig.keeper.step().unwrap();
            assert!(!rig.store.space().unwrap().empty);
        }
        rig.keeper.settle().unwrap();
        assert!(!has_base(&rig) && rig.store.counters().merge_lacking_bytes > 0);
        rig.disk.leave_free(u64::MAX);
        mark(&rig, 0..1, Some(1));
        rig.keeper.settle().unwrap();
        assert!(has_base(&rig));
    }
}

#[test]
fn a_deletion_frees_a_disk_that_is_too_full_for_new_work() {
    let mut rig = filled();
    rig.keeper.settle().unwrap();
    rig.disk.leave_free(450_000);
    assert!(rig.store.space().unwrap().low);
    mark(&rig, 10..RECORDS, None);
    rig.keeper.settle().unwrap();
    assert!(rig.store.space().unwrap().space.free > DISK_BYTES / 2);
}

#[test]
fn a_snapshot_without_room_is_refused_before_it_fills_the_disk() {
    let (mut source, target) = (filled(), Rig::new(small_options()));
    source.keeper.settle().unwrap();
    target.disk.set_capacity(DISK_BYTES / 2);
    let staging = target
        .store
        .stage(source.store.manifest().manifest().clone());
    assert!(matches!(staging, Err(StateError::Staged(text)) if text.contains("enlarge the disk")));
}
