//! Tests that a backup contains the state at a mark, and that incomplete or damaged backups are
//! refused. Tests that an update fetches little and never endangers the earlier backup.

use super::fixture::{Numbers, Rig, Text, all, run_key, small_options};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use steadfast_storage::disk::{CrashLoss, Disk, SimulatedDisk};
use steadfast_storage::state::{Backup, BackupWriter, StateError, StateOptions};

const DIR: &str = "backup";

fn grown() -> Rig {
    let mut rig = Rig::new(small_options());
    grow(&mut rig, 7);
    rig
}

fn grow(rig: &mut Rig, seed: u64) {
    let mut numbers = Numbers::new(seed);
    for _ in 0..9 {
        rig.apply(numbers.changes());
        rig.mark();
        rig.keeper.settle().unwrap();
    }
}

/// Writes a backup that lacks the last `left_out` bytes.
fn back_up(rig: &Rig, disk: &SimulatedDisk, left_out: u64) -> Result<(), StateError> {
    let pinned = rig.store.manifest();
    let manifest = pinned.manifest().clone();
    let mut left: u64 = manifest.files().map(|file| file.len).sum::<u64>() - left_out;
    let mut writer = BackupWriter::begin(Arc::new(disk.clone()), Path::new(DIR), manifest.clone())?;
    for file in manifest.files() {
        let mut offset = 0;
        while offset < file.len && left > 0 {
            let most = usize::try_from(left.min(777)).unwrap();
            let bytes = pinned.read_file(&file.name, offset, most).unwrap();
            writer.write(&file.name, offset, &bytes)?;
            offset += bytes.len() as u64;
            left -= bytes.len() as u64;
        }
    }
    writer.finish().map(drop)
}

/// Updates the backup. `answer` turns the announced files into those that the node leaves out.
/// Returns the bytes sent.
fn update_with(
    rig: &Rig,
    disk: &SimulatedDisk,
    answer: fn(&mut BTreeMap<String, u64>),
) -> Result<u64, StateError> {
    let pinned = rig.store.manifest();
    let mut folder = BackupWriter::update(Arc::new(disk.clone()), Path::new(DIR))?;
    let mut held = folder.held(|_| {})?;
    answer(&mut held);
    let (mut writer, mut sent) = (folder.begin(pinned.manifest().clone())?, 0);
    for file in pinned.manifest().files() {
        let mut offset = held.get(&file.name).copied().unwrap_or(0);
        while offset < file.len {
            let bytes = pinned.read_file(&file.name, offset, 20_000).unwrap();
            writer.write(&file.name, offset, &bytes)?;
            offset += bytes.len() as u64;
            sent += bytes.len() as u64;
        }
    }
    writer.finish()?;
    Ok(sent)
}

fn update(rig: &Rig, disk: &SimulatedDisk) -> Result<u64, StateError> {
    update_with(rig, disk, |_| {})
}

/// Returns the lengths of a state's files by name.
fn files(rig: &Rig) -> BTreeMap<String, u64> {
    let pinned = rig.store.manifest();
    let files = pinned.manifest().files();
    files.map(|file| (file.name.clone(), file.len)).collect()
}

/// Returns the names in the backup's directory, except the manifest, the lock and the files of `rig`.
fn surplus(rig: &Rig, disk: &SimulatedDisk) -> Vec<String> {
    let (mut names, files) = (disk.list(Path::new(DIR)).unwrap(), files(rig));
    names.retain(|name| !files.contains_key(name) && name != "MANIFEST" && name != "BACKUP.lock");
    names
}

fn assert_holds(rig: &Rig, disk: &SimulatedDisk) {
    assert!(all(&restore(disk).unwrap().store.view()) == all(&rig.store.view()));
}

fn create(disk: &SimulatedDisk, name: &str) {
    disk.create_dir_all(Path::new(DIR)).unwrap();
    disk.create(&Path::new(DIR).join(name)).unwrap();
}

fn restore(disk: &SimulatedDisk) -> Result<Rig, StateError> {
    let backup = Backup::open(Arc::new(disk.clone()), Path::new(DIR))?;
    let rig = Rig::new(small_options());
    let mut staging = rig.store.stage(backup.manifest().clone())?;
    backup.fill(&mut staging, |_| {})?;
    rig.store.install(staging.finish()?)?;
    Ok(rig)
}

#[test]
fn a_backup_is_the_state_of_its_mark_and_outlives_a_power_cut() {
    let rig = grown();
    let disk = SimulatedDisk::new();
    back_up(&rig, &disk, 0).unwrap();
    let restored = restore(&disk.crash(CrashLoss::AllUnsynced)).unwrap();
    assert!(all(&restored.store.view()) == all(&rig.store.view()));
    assert_eq!(restored.store.digests().last(), rig.store.digests().last());
}

#[test]
fn an_unfinished_backup_is_refused() {
    let rig = grown();
    let disk = SimulatedDisk::new();
    let error = back_up(&rig, &disk, 1).unwrap_err();
    assert!(matches!(error, StateError::Staged(_)), "{error}");
    let error = restore(&disk).err().unwrap().to_string();
    assert!(error.contains("no backup was finished there"), "{error}");
    let error = Backup::open(Arc::new(disk), Path::new("elsewhere")).unwrap_err();
    assert!(matches!(error, StateError::Backup { .. }), "{error}");
}

#[test]
fn a_directory_that_holds_something_is_not_written_to() {
    let rig = grown();
    let disk = SimulatedDisk::new();
    back_up(&rig, &disk, 0).unwrap();
    let error = back_up(&rig, &disk, 0).unwrap_err().to_string();
    assert!(error.contains("not empty"), "{error}");
}

#[test]
fn a_damaged_backup_is_refused_whatever_is_damaged() {
    let rig = grown();
    for name in files(&rig).into_keys().chain(["MANIFEST".to_owned()]) {
        let path = Path::new(DIR).join(&name);
        let damages: [fn(&dyn Disk, &Path); 3] = [
            |disk, path| disk.remove(path).unwrap(),
            |disk, path| {
                let file = disk.open(path).unwrap();
                file.set_len(file.len().unwrap() - 1).unwrap();
            },
            |disk, path| {
                let file = disk.open(path).unwrap();
                let (at, mut byte) = (file.len().unwrap() / 2, [0]);
                file.read_at(at, &mut byte).unwrap();
                file.write_at(at, &[byte[0] ^ 16]).unwrap();
            },
        ];
        for damage in damages {
            let disk = SimulatedDisk::new();
            back_up(&rig, &disk, 0).unwrap();
            damage(&disk, &path);
            assert!(restore(&disk).is_err(), "{name}");
        }
    }
}

#[test]
fn a_backup_of_another_format_is_refused() {
    let rig = grown();
    let disk = SimulatedDisk::new();
    back_up(&rig, &disk, 0).unwrap();
    let list = disk.open(&Path::new(DIR).join("MANIFEST")).unwrap();
    list.write_at(8, &2_u32.to_le_bytes()).unwrap();
    let error = restore(&disk).err().unwrap().to_string();
    assert!(error.contains("it has format 2"), "{error}");
}

#[test]
fn a_backup_and_its_restored_state_keep_the_format_of_the_state() {
    let three = Rig::of_format_3(small_options());
    for (mut rig, format) in [(three, 3_u32), (Rig::new(small_options()), 4)] {
        grow(&mut rig, 7);
        let disk = SimulatedDisk::new();
        back_up(&rig, &disk, 0).unwrap();
        let manifest = rig.store.manifest().manifest().encode();
        let expected = [&b"SFBACKUP"[..], &format.to_le_bytes(), &manifest].concat();
        let found = disk.peek(&Path::new(DIR).join("MANIFEST"), 0, 1 << 20);
        assert_eq!(found, Some(expected));

        let backup = Backup::open(Arc::new(disk), Path::new(DIR)).unwrap();
        let new = Rig::of_format_3(small_options());
        let mut staging = new.store.stage(backup.manifest().clone()).unwrap();
        backup.fill(&mut staging, |_| {}).unwrap();
        new.store.install(staging.finish().unwrap()).unwrap();
        assert_eq!(new.store.manifest().manifest().format.number(), format);
    }
}

#[test]
fn a_power_cut_at_each_call_of_an_update_leaves_the_old_or_the_new_backup() {
    let (old, mut new) = (grown(), grown());
    for seed in 8..12 {
        grow(&mut new, seed);
    }
    let kept = files(&new);
    assert!(files(&old).keys().any(|name| !kept.contains_key(name)));
    let states = [all(&old.store.view()), all(&new.store.view())];
    for call in 1.. {
        let mut finished = false;
        for loss in [
            CrashLoss::Nothing,
            CrashLoss::AllUnsynced,
            CrashLoss::Seeded(call),
        ] {
            let disk = SimulatedDisk::new();
            back_up(&old, &disk, 0).unwrap();
            disk.cut_power_at(call);
            finished = update(&new, &disk).is_ok();
            let disk = disk.crash(loss);
            let found = all(&restore(&disk).unwrap().store.view());
            let is_old = !finished && found == states[0];
            assert!(is_old || found == states[1], "call {call}, {loss:?}");
            // The first try may find that the cut has torn a file.
            update(&new, &disk)
                .or_else(|_| update(&new, &disk))
                .unwrap();
            assert_holds(&new, &disk);
            assert_eq!(surplus(&new, &disk), [""; 0], "call {call}, {loss:?}");
        }
        if finished {
            return;
        }
    }
}

#[test]
fn an_update_after_one_percent_of_change_fetches_at_most_a_tenth() {
    const RUNS: u32 = 4_000;
    let options = StateOptions {
        merge_max_deltas: 32,
        ..small_options()
    };
    let (mut rig, mut numbers) = (Rig::new(options), Numbers::new(3));
    let mut write = |rig: &mut Rig, runs: &mut dyn Iterator<Item = u32>| {
        let mut byte = || u8::try_from(numbers.below(256)).unwrap();
        let record = |run| {
            (
                run_key(run, 0),
                Some(Text((0..200).map(|_| byte()).collect())),
            )
        };
        rig.apply(runs.map(record).collect());
        rig.mark();
        rig.keeper.settle().unwrap();
    };
    write(&mut rig, &mut (0..RUNS));
    let disk = SimulatedDisk::new();
    // The first small change may still turn the first layer into a base.
    write(&mut rig, &mut (0..1));
    let whole = update(&rig, &disk).unwrap();
    assert!(whole > u64::from(RUNS) * 200, "{whole}");
    for round in 0..5 {
        // Five marks change every hundredth record.
        for mark in 0..5 {
            write(&mut rig, &mut (mark * 100 + round..RUNS).step_by(500));
        }
        let sent = update(&rig, &disk).unwrap();
        assert!(sent > 0 && sent <= whole / 10, "{sent} of {whole}");
    }
    assert_holds(&rig, &disk);
}

#[test]
fn an_interrupted_file_continues_at_its_offset() {
    let (rig, disk) = (grown(), SimulatedDisk::new());
    let pinned = rig.store.manifest();
    let manifest = pinned.manifest().clone();
    let name = manifest.files().next().unwrap().name.clone();
    let mut writer = BackupWriter::begin(Arc::new(disk.clone()), Path::new(DIR), manifest).unwrap();
    let beginning = pinned.read_file(&name, 0, 10).unwrap();
    writer.write(&name, 0, &beginning).unwrap();
    let error = update(&rig, &disk).unwrap_err().to_string();
    assert!(error.contains("another backup is writing"), "{error}");
    drop(writer);
    let whole: u64 = files(&rig).values().sum();
    assert_eq!(update(&rig, &disk).unwrap(), whole - 10);
    assert_holds(&rig, &disk);
}

#[test]
fn an_update_fetches_a_damaged_file_again() {
    let (rig, disk) = (grown(), SimulatedDisk::new());
    update(&rig, &disk).unwrap();
    assert_eq!(update(&rig, &disk).unwrap(), 0);
    let (name, len) = files(&rig).pop_first().unwrap();
    disk.flip_bit(&Path::new(DIR).join(name), len / 2, 3)
        .unwrap();
    assert_eq!(update(&rig, &disk).unwrap(), len);
    assert_holds(&rig, &disk);
}

#[test]
fn an_update_works_with_a_node_that_sends_everything() {
    let (mut rig, disk) = (grown(), SimulatedDisk::new());
    update(&rig, &disk).unwrap();
    for seed in 8..11 {
        update_with(&rig, &disk, BTreeMap::clear).unwrap();
        assert_holds(&rig, &disk);
        grow(&mut rig, seed);
    }
}

#[test]
fn an_update_removes_no_foreign_file() {
    let (mut rig, disk) = (grown(), SimulatedDisk::new());
    update(&rig, &disk).unwrap();
    let foreign = ["base-2024", "delta-notes.txt", "notes"];
    for name in foreign {
        create(&disk, name);
    }
    grow(&mut rig, 8);
    update(&rig, &disk).unwrap();
    assert_eq!(surplus(&rig, &disk), foreign);
    create(&disk, "notes.staged");
    let error = update(&rig, &disk).unwrap_err().to_string();
    assert!(error.contains("notes.staged is not a file of"), "{error}");
}

#[test]
fn an_update_refuses_a_directory_that_holds_no_backup() {
    let (rig, disk) = (grown(), SimulatedDisk::new());
    create(&disk, "notes");
    let error = update(&rig, &disk).unwrap_err().to_string();
    assert!(error.contains("holds no backup"), "{error}");
    assert_eq!(disk.list(Path::new(DIR)).unwrap(), ["notes"]);

    let before = rig.disk.files();
    BackupWriter::update(Arc::new(rig.disk.clone()), &rig.dir).unwrap_err();
    assert_eq!(rig.disk.files(), before, "the state of a node is untouched");
}

#[test]
fn an_update_announces_no_more_files_than_a_request_may_name() {
    let disk = SimulatedDisk::new();
    for number in 0..=BackupWriter::MAX_HELD_FILES {
        create(&disk, &format!("delta-{number:016x}-{number:032x}.staged"));
    }
    let mut folder = BackupWriter::update(Arc::new(disk), Path::new(DIR)).unwrap();
    let held = folder.held(|_| {}).unwrap();
    assert_eq!(held.len(), BackupWriter::MAX_HELD_FILES);
}
