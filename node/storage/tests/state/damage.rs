//! Tests that damage of a state file is found and named, at the start or by a later read.

use super::fixture::{Model, Numbers, Rig, all, open, run_key, small_options};
use std::ops::Bound;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use steadfast_storage::disk::{CrashLoss, Disk};
use steadfast_storage::state::{
    IndexFactory, MemoryIndexFactory, StateError, StateFault, StateOptions,
};

/// Creates a state with a base and a few deltas.
fn rested(mut rig: Rig) -> Rig {
    let mut numbers = Numbers::new(17);
    while rig.store.counters().merges == 0 || rig.store.counters().deltas < 2 {
        for _ in 0..4 {
            rig.apply(numbers.changes());
        }
        rig.mark();
        rig.keeper.settle().unwrap();
    }
    rig
}

fn refused(rig: &Rig, name: &str) -> bool {
    let memory: Arc<dyn IndexFactory> = Arc::new(MemoryIndexFactory::new());
    match open(&rig.disk, &memory, &rig.dir, rig.options) {
        Err(StateError::Damaged { file, .. }) => {
            assert_eq!(file, rig.dir.join(name));
            true
        }
        Err(other) => panic!("{name}: {other}"),
        Ok(_) => false,
    }
}

#[test]
fn a_flipped_bit_in_any_file_is_refused() {
    flip_bits(&rested(Rig::of_format_3(small_options())));
    flip_bits(&rested(Rig::new(small_options())));
}

fn flip_bits(rig: &Rig) {
    let mut numbers = Numbers::new(2);
    let files: Vec<_> = rig
        .disk
        .files()
        .into_iter()
        .filter(|(path, _)| path.starts_with(&rig.dir))
        .collect();
    assert!(files.len() >= 4, "{files:?}");
    for (path, len) in files {
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        let ends = [0, len - 1];
        let offsets = ends
            .into_iter()
            .chain((0..6).map(|_| numbers.below(len)))
            .collect::<Vec<_>>();
        for offset in offsets {
            let bit = u8::try_from(numbers.below(8)).unwrap();
            rig.disk.flip_bit(&path, offset, bit).unwrap();
            assert!(refused(rig, &name), "{name} at {offset}");
            rig.disk.flip_bit(&path, offset, bit).unwrap();
        }
        assert!(!refused(rig, &name), "{name} is whole again");
    }
}

#[test]
fn a_cut_or_missing_file_is_refused() {
    cut_files(&rested(Rig::of_format_3(small_options())));
    cut_files(&rested(Rig::new(small_options())));
    cut_files(&rested(Rig::new(unchecked())));
}

fn cut_files(rig: &Rig) {
    let names: Vec<String> = rig
        .store
        .manifest()
        .manifest()
        .files()
        .map(|file| file.name.clone())
        .collect();
    for name in names.iter().map(String::as_str).chain(["MANIFEST"]) {
        let path = rig.dir.join(name);
        let file = rig.disk.open(&path).unwrap();
        let len = file.len().unwrap();
        let mut bytes = vec![0; usize::try_from(len).unwrap()];
        file.read_at(0, &mut bytes).unwrap();
        for cut in [0, 5, len - 1] {
            file.set_len(cut).unwrap();
            assert!(refused(rig, name), "{name} cut to {cut}");
            file.write_at(0, &bytes).unwrap();
        }
        rig.disk.remove(&path).unwrap();
        assert!(refused(rig, name), "{name} missing");
        rig.disk.create(&path).unwrap().write_at(0, &bytes).unwrap();
        assert!(!refused(rig, name), "{name} is whole again");
    }
}

fn unchecked() -> StateOptions {
    StateOptions {
        check_at_open_bytes: 0,
        ..small_options()
    }
}

/// Reads everything in each way. Each answer must be right. Returns the errors.
fn read_all(rig: &Rig, model: &Model, what: &str) -> Vec<StateFault> {
    let view = rig.store.view();
    let mut faults = Vec::new();
    let absent = (0..12).map(|run| run_key(run, 7));
    for key in model.keys().cloned().chain(absent) {
        match view.get(&key) {
            Ok(found) => assert_eq!(found.as_deref(), model.get(&key), "{what}"),
            Err(fault) => faults.push(fault),
        }
    }
    for reverse in [false, true] {
        match view.scan(Bound::Unbounded, Bound::Unbounded, usize::MAX, reverse) {
            Ok(found) => {
                let found = found.into_iter().map(|(key, text)| (key, (*text).clone()));
                assert!(found.collect::<Model>() == *model, "{what}");
            }
            Err(fault) => faults.push(fault),
        }
    }
    faults
}

fn assert_names(error: &StateError, path: &Path) {
    let named = matches!(error, StateError::Damaged { file, .. } if file == path);
    assert!(named, "{}: {error}", path.display());
}

#[test]
fn a_flipped_bit_in_an_unchecked_file_never_gives_a_wrong_answer() {
    let mut rig = rested(Rig::new(unchecked()));
    let model = all(&rig.store.view());
    let (mut at_opening, mut by_reads, mut by_checks) = (0, 0, 0);
    for file in rig.manifest().files() {
        let path = rig.dir.join(&file.name);
        // The smallest page is longer than this step.
        for offset in (0..file.len).step_by(7) {
            let (bit, what) = ((offset % 8) as u8, format!("{} at {offset}", file.name));
            let disk = rig.disk.crash(CrashLoss::Nothing);
            disk.flip_bit(&path, offset, bit).unwrap();
            if let Err(error) = open(&disk, &rig.factory, &rig.dir, rig.options) {
                assert_names(&error, &path);
                at_opening += 1;
            } else {
                rig = rig.reopen(disk.clone());
                let faults = read_all(&rig, &model, &what);
                for fault in &faults {
                    let named =
                        matches!(fault, StateFault::Unreadable(text) if text.contains(&file.name));
                    assert!(named, "{what}: {fault}");
                }
                if !faults.is_empty() {
                    assert_names(&rig.keeper.step().unwrap_err(), &path);
                    assert!(!rig.store.wait_for_room(), "{what}");
                    by_reads += 1;
                }
                rig = rig.reopen(disk.clone());
                assert_names(&rig.keeper.check_files().unwrap_err(), &path);
                by_checks += 1;
            }
            disk.flip_bit(&path, offset, bit).unwrap();
        }
    }
    let found = format!("{at_opening} at opening, {by_reads} by reads, {by_checks} by checks");
    assert!(by_reads > 300 && by_reads > at_opening, "{found}");
}

/// Returns a restarted store with a flipped bit in the first page of its base, and the file's path.
fn with_hidden_damage() -> (Rig, PathBuf) {
    let rig = rested(Rig::new(unchecked()));
    let path = rig.dir.join(&rig.manifest().files().next().unwrap().name);
    rig.disk.flip_bit(&path, 60, 1).unwrap();
    (rig.restart(), path)
}

#[tokio::test(start_paused = true)]
async fn an_idle_keeper_finds_damage_that_nobody_reads() {
    let (Rig { store, keeper, .. }, path) = with_hidden_damage();
    let ended = tokio::time::timeout(Duration::from_secs(3_600), keeper.run_on_task()).await;
    assert_names(&ended.unwrap().unwrap_err(), &path);
    assert!(!store.wait_for_room());
}

#[test]
fn a_merge_does_not_copy_damage_into_a_new_file() {
    let (mut rig, path) = with_hidden_damage();
    let mut numbers = Numbers::new(1);
    rig.apply(super::fixture::puts(100..200, 400, &mut numbers));
    rig.mark();
    assert_names(&rig.keeper.settle().unwrap_err(), &path);
}
