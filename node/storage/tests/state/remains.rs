//! Tests the replacement of a damaged state by that of another node.

use super::fixture::{Numbers, Rig, all, small_options};
use super::install::{grow, receive};
use std::sync::Arc;
use steadfast_storage::disk::{CrashLoss, Disk};
use steadfast_storage::state::{Remains, StateError, StateOptions};

/// Returns two nodes with the same state. The second has merged nothing.
fn twins() -> (Rig, Rig) {
    let unmerged = StateOptions {
        merge_min_bytes: 1 << 40,
        merge_max_deltas: 1_000,
        ..small_options()
    };
    let (mut source, mut target) = (Rig::new(small_options()), Rig::new(unmerged));
    grow(&mut [&mut source, &mut target], &mut Numbers::new(3), 12);
    (source, target)
}

/// Returns the healed node, and the number of files that it has fetched.
fn heal(source: &Rig, target: Rig) -> Result<(Rig, usize), StateError> {
    let disk = target.disk.crash(CrashLoss::Nothing);
    let (remains, damage) = Remains::check(Arc::new(disk.clone()), &target.dir, 0)?;
    assert!(damage.is_some());
    let pinned = source.store.manifest();
    let staging = remains.stage(pinned.manifest().clone())?;
    let fetched = staging.missing().len();
    remains.install(&receive(staging, &pinned)?)?;
    let healed = target.reopen(disk.crash(CrashLoss::AllUnsynced));
    assert_eq!(all(&healed.store.view()), all(&source.store.view()));
    healed.assert_digest("healed");
    Ok((healed, fetched))
}

#[test]
fn any_damaged_file_is_replaced() {
    let names = |rig: &Rig| rig.disk.list(&rig.dir).unwrap();
    for name in names(&twins().1) {
        let (source, target) = twins();
        if name.starts_with("index") {
            continue;
        }
        target.disk.flip_bit(&target.dir.join(name), 20, 1).unwrap();
        heal(&source, target).unwrap();
    }
}

#[test]
fn a_node_fetches_only_the_damaged_file_from_a_peer_that_has_it() {
    let (mut source, mut target) = (Rig::new(small_options()), Rig::new(small_options()));
    grow(&mut [&mut source, &mut target], &mut Numbers::new(3), 12);
    let manifest = target.manifest();
    assert!(manifest.files().count() > 2);
    let oldest = target.dir.join(&manifest.files().next().unwrap().name);
    target.disk.flip_bit(&oldest, 20, 1).unwrap();
    let (target, fetched) = heal(&source, target).unwrap();
    assert_eq!(fetched, 1);

    target.disk.remove(&target.dir.join("MANIFEST")).unwrap();
    assert_eq!(heal(&source, target).unwrap().1, 0);
}

#[test]
fn a_disk_without_room_for_two_states_gives_up_the_damaged_one() {
    let (source, target) = twins();
    let name = target.manifest().files().next().unwrap().name.clone();
    target.disk.flip_bit(&target.dir.join(name), 20, 1).unwrap();
    target.disk.leave_free(source.disk_bytes() / 2);
    heal(&source, target).unwrap();
}
