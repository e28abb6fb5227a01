//! Tests that a node that has fallen behind fetches only the layers after its own mark.

use super::fixture::{Numbers, Rig, Text, all, assert_reads, puts, run_key, small_options};
use super::merges::half_merged;
use steadfast_storage::disk::CrashLoss;
use steadfast_storage::state::{FileEntry, KeeperStep, StateError, StateOptions};

/// Installs the source's state in the target. Returns the files that were sent.
fn try_catch_up(source: &Rig, target: &Rig) -> Result<Vec<FileEntry>, StateError> {
    let pinned = source.store.manifest();
    let manifest = steadfast_storage::state::Manifest::decode(&pinned.manifest().encode())?;
    let mut staging = target.store.stage_newer(manifest)?;
    let sent = staging.missing().to_vec();
    staging.fill(|name, offset| pinned.bytes(name, offset))?;
    target.store.install(staging.finish()?)?;
    Ok(sent)
}

fn catch_up(source: &Rig, target: &Rig) -> Vec<FileEntry> {
    let sent = try_catch_up(source, target).unwrap();
    assert_equal(source, target, "after the install");
    sent
}

fn assert_equal(source: &Rig, target: &Rig, what: &str) {
    let model = all(&source.store.view());
    assert!(all(&target.store.view()) == model, "{what}");
    assert_reads(&target.store.view(), &model, &mut Numbers::new(1), what);
    assert_eq!(target.store.applied(), source.store.applied(), "{what}");
    assert_eq!(target.store.meta(), source.store.meta(), "{what}");
    assert_eq!(
        target.store.digests().last(),
        source.store.digests().last(),
        "{what}"
    );
    assert_eq!(
        target.store.counters().live_bytes,
        source.store.counters().live_bytes,
        "{what}"
    );
    target.assert_digest(what);
}

/// Goes on with both stores over a restart, until the target has merged all its layers.
fn assert_goes_on(mut source: Rig, mut target: Rig, what: &str) {
    let mut numbers = Numbers::new(2);
    let installed = target.manifest().mark;
    for changes in [numbers.changes(), puts(5_000..5_400, 1_000, &mut numbers)] {
        source.commit(changes.clone());
        target.commit(changes);
        assert_equal(&source, &target, what);
        target = target.restart();
    }
    assert!(target.manifest().layers[0].mark > installed, "{what}");
    assert_equal(&source, &target, what);
}

/// Other sizes, so that a store has other files than its peer.
fn other_options() -> StateOptions {
    StateOptions {
        page_bytes: 400,
        file_bytes: 3_000,
        ..small_options()
    }
}

/// Returns two stores with the same records in different files, and with a large base.
fn peers(seed: u64) -> (Rig, Rig, Numbers) {
    let (mut source, mut target) = (Rig::new(small_options()), Rig::new(other_options()));
    let mut numbers = Numbers::new(seed);
    for runs in [100..101, 101..700] {
        let changes = puts(runs, 400, &mut numbers);
        source.commit(changes.clone());
        target.commit(changes);
    }
    for _ in 0..3 + seed % 5 {
        let changes = small_changes(&mut numbers);
        source.commit(changes.clone());
        target.commit_unsettled(changes);
    }
    (source, target, numbers)
}

/// Returns changes that are too small to make a new base due.
fn small_changes(numbers: &mut Numbers) -> Vec<(bytes::Bytes, Option<Text>)> {
    let mut changes: Vec<_> = (0..6).flat_map(|_| numbers.changes()).collect();
    changes.retain(|(_, value)| value.as_ref().is_none_or(|text| text.0.len() < 1_000));
    changes
}

fn bytes_of(files: &[FileEntry]) -> u64 {
    files.iter().map(|file| file.len).sum()
}

#[test]
fn only_newer_layers_are_sent_although_the_peers_merged_differently() {
    let (mut overlaps, mut half_merged_sources, mut half_merged_targets) = (0, 0, 0);
    for seed in 0..30 {
        let (mut source, mut target, mut numbers) = peers(seed);
        for _ in 0..seed % 3 {
            target.keeper.step().unwrap();
        }
        // The second install follows the first without any work of the target's keeper.
        for _ in 0..2 {
            for _ in 0..=numbers.below(4) {
                source.commit_unsettled(small_changes(&mut numbers));
                for _ in 0..numbers.below(4) {
                    source.keeper.step().unwrap();
                }
            }
            let (own, layers) = (target.manifest().mark, source.manifest().layers);
            let newer: Vec<_> = layers.iter().filter(|layer| layer.mark > own).collect();
            overlaps += u32::from(layers.iter().all(|layer| layer.mark != own));
            half_merged_sources += u32::from(source.is_half_merged());
            half_merged_targets += u32::from(target.is_half_merged());
            let sent = catch_up(&source, &target);
            for file in &sent {
                let mut files = newer.iter().flat_map(|layer| &layer.files);
                assert!(files.any(|newer| newer.entry == *file), "seed {seed}");
            }
            assert!(bytes_of(&sent) < source.disk_bytes() / 4, "seed {seed}");
        }
        assert_goes_on(source, target, &format!("seed {seed}"));
    }
    let reached = [overlaps, half_merged_sources, half_merged_targets];
    assert!(reached.iter().all(|count| *count > 2), "{reached:?}");
}

#[test]
fn unfinished_merges_of_the_base_do_not_cause_a_whole_transfer() {
    for (source_ends, target_ends) in [(false, false), (false, true), (true, false)] {
        let (mut source, _) = half_merged(small_options());
        let (mut target, _) = half_merged(other_options());
        for (rig, ends) in [(&mut source, source_ends), (&mut target, target_ends)] {
            while ends && rig.keeper.step().unwrap() != KeeperStep::Idle {}
        }
        source.commit_unsettled(small_changes(&mut Numbers::new(3)));
        assert_eq!(source.is_half_merged(), !source_ends);
        assert_eq!(target.is_half_merged(), !target_ends);
        let sent = bytes_of(&catch_up(&source, &target));
        assert!(sent < 10_000, "{sent} bytes");
        assert_goes_on(source, target, &format!("{source_ends} {target_ends}"));
    }
}

fn assert_everything_is_sent(source: Rig, target: Rig) {
    let sent = catch_up(&source, &target);
    assert_eq!(sent, source.manifest().files().cloned().collect::<Vec<_>>());
    assert_goes_on(source, target, "after a whole transfer");
}

#[test]
fn everything_is_sent_to_a_node_with_another_digest() {
    let (mut source, mut target, mut numbers) = peers(1);
    source.commit(vec![(run_key(50, 1), Some(Text(vec![1])))]);
    target.commit(vec![(run_key(50, 1), Some(Text(vec![2])))]);
    source.commit(small_changes(&mut numbers));
    assert!(source.manifest().layers[0].mark < target.manifest().mark);
    assert_everything_is_sent(source, target);
}

#[test]
fn everything_is_sent_when_the_base_is_newer() {
    let (mut source, target, mut numbers) = peers(2);
    // A base has no tombstones, so the target would keep the deleted records.
    source.commit(super::fixture::deletions(100..500));
    source.commit(small_changes(&mut numbers));
    assert!(source.manifest().layers[0].mark > target.manifest().mark);
    assert_everything_is_sent(source, target);
}

#[test]
fn a_power_cut_while_newer_layers_are_installed_leaves_the_old_state_or_the_new() {
    let (mut source, _, mut numbers) = peers(3);
    for _ in 0..2 {
        source.commit(small_changes(&mut numbers));
    }
    let new = all(&source.store.view());
    for calls in 1.. {
        let (_, target, _) = peers(3);
        let old = all(&target.store.view());
        target.disk.cut_power_at(calls);
        let installed = try_catch_up(&source, &target).is_ok();
        let disk = target.disk.crash(CrashLoss::Seeded(calls));
        let target = target.reopen(disk);
        let found = all(&target.store.view());
        assert!(found == new || (found == old && !installed), "call {calls}");
        target.assert_digest(&format!("call {calls}"));
        if installed {
            assert!(calls > 8, "{calls} calls");
            break;
        }
    }
}
