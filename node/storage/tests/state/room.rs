//! Tests merges and transfers on a disk that is nearly full.

use super::fixture::{Numbers, Rig, all, deletions, puts, small_options};
use std::ops::Range;
use steadfast_storage::disk::CrashLoss;
use steadfast_storage::state::{KeeperStep, StateError, StateOptions};

const RECORDS: u32 = 850;
const RECORD_BYTES: u64 = 10_000;
const DISK_BYTES: u64 = 10_000_000;

fn mark(rig: &Rig, runs: Range<u32>, bytes: Option<u64>) {
    let mut numbers = Numbers::new(rig.next_index());
    rig.apply(match bytes {
        Some(bytes) => puts(runs, bytes, &mut numbers),
        None => deletions(runs),
    });
    rig.mark();
}

fn options() -> StateOptions {
    StateOptions {
        page_bytes: 16 << 10,
        file_bytes: 100_000,
        ..small_options()
    }
}

/// Returns a store of format 3 whose second delta will fill 85 % of the disk, and make a new base
/// due.
fn filled() -> Rig {
    let rig = Rig::of_format_3(options());
    rig.disk.set_capacity(DISK_BYTES);
    mark(&rig, 0..1, Some(1));
    mark(&rig, 0..RECORDS, Some(RECORD_BYTES));
    rig
}

fn merges_now(rig: &Rig) -> bool {
    rig.running_merges() > 0
}

fn has_base(rig: &Rig) -> bool {
    rig.manifest()
        .files()
        .any(|file| file.name.starts_with("base-"))
}

/// Returns a store of format 4 that has grown to 85 % of its disk.
fn grown() -> Rig {
    let mut rig = Rig::new(options());
    rig.disk.set_capacity(DISK_BYTES);
    for first in (0..RECORDS).step_by(10) {
        mark(&rig, first..first + 10, Some(RECORD_BYTES));
        rig.keeper.settle().unwrap();
    }
    assert!(rig.disk_bytes() >= DISK_BYTES / 100 * 85);
    rig
}

#[test]
fn a_disk_that_is_85_percent_full_merges_in_format_4() {
    let mut rig = grown();
    let base = rig.manifest().layers[0].mark;
    let mut numbers = Numbers::new(1);
    // Replaces records all over the state by others, as the retention of a busy cluster does.
    for round in 0..RECORDS / 5 {
        let mut changes = Vec::new();
        for run in (round..RECORDS).step_by(RECORDS as usize / 5) {
            changes.extend(puts(run..run + 1, RECORD_BYTES, &mut numbers));
        }
        rig.apply(changes);
        rig.mark();
        while rig.keeper.step().unwrap() != KeeperStep::Idle {
            assert!(!rig.store.space().unwrap().empty, "round {round}");
        }
        assert!(!rig.store.space().unwrap().low, "round {round}");
    }
    assert!(rig.manifest().layers[0].mark > base + 100, "new bases");
    assert_eq!(all(&rig.store.view()).len(), RECORDS as usize);
    rig.assert_digest("");
}

#[test]
fn a_merge_of_format_4_needs_room_for_a_file_of_each_layer_and_one_more() {
    let mut rig = grown();
    rig.disk.set_capacity(10 * DISK_BYTES);
    let every_third = (0..RECORDS)
        .step_by(3)
        .flat_map(|run| deletions(run..run + 1));
    rig.commit_unsettled(every_third.collect());
    let manifest = rig.manifest();
    let layers = manifest.layers.iter();
    let largest = layers.map(|layer| layer.files.iter().map(|file| file.entry.len).max());
    let largest: Vec<u64> = largest.flatten().collect();
    let room = largest.iter().sum::<u64>() + largest.iter().max().unwrap();
    let (before, mut most) = (rig.disk_bytes(), 0);
    while rig.keeper.step().unwrap() != KeeperStep::Idle {
        most = most.max(rig.disk_bytes());
    }
    assert_eq!(rig.manifest().layers.len(), 1, "all layers were merged");
    assert!(room < before / 4, "{room} of {before} bytes");
    assert!(most <= before + room, "{most} bytes after {before}");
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
        while !merges_now(&rig) {
            assert_ne!(rig.keeper.step().unwrap(), KeeperStep::Idle);
        }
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
    for mut rig in [filled(), grown()] {
        rig.keeper.settle().unwrap();
        rig.disk.leave_free(450_000);
        assert!(rig.store.space().unwrap().low);
        mark(&rig, 10..RECORDS, None);
        rig.keeper.settle().unwrap();
        assert!(rig.store.space().unwrap().space.free > DISK_BYTES / 2);
    }
}

#[test]
fn a_deletion_frees_a_full_disk_without_room_for_a_file_of_each_layer() {
    // The second disk has less than a quarter of its reserve left.
    for (kept_step, free) in [(2, 900_000), (900, 120_000)] {
        let mut rig = Rig::new(options());
        rig.disk.set_capacity(DISK_BYTES);
        for first in (0..800).step_by(50) {
            // The delta leaves no room for a merge.
            rig.disk.leave_free(600_000);
            mark(&rig, first..first + 50, Some(RECORD_BYTES));
            rig.keeper.settle().unwrap();
        }
        assert_eq!(rig.manifest().layers.len(), 16);
        rig.disk.leave_free(free);
        let before = rig.disk_bytes();
        let mut dead = deletions(0..800);
        let mut numbers = 0..;
        dead.retain(|_| numbers.next().unwrap() % kept_step != 0);
        rig.apply(dead);
        rig.mark();
        let kept = all(&rig.store.view());
        rig.keeper.settle().unwrap();
        let freed = before.saturating_sub(rig.disk_bytes());
        assert!(freed > 2_000_000, "{freed} bytes freed after {free}");
        assert_eq!(all(&rig.store.view()), kept);
    }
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
