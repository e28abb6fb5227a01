//! Tests that the state at the last durable mark survives a power cut at any point.

use super::fixture::{
    Model, Numbers, Rig, assert_same, change_model, open, position, small_options,
};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use steadfast_storage::directory::{Directory, Identity};
use steadfast_storage::disk::{CrashLoss, SimulatedDisk};
use steadfast_storage::format::Format;
use steadfast_storage::state::{IndexFactory, MemoryIndexFactory, StateOptions};

const ENTRIES: u64 = 40;
const NEVER: u64 = u64::MAX;
const DATA_DIR: &str = "/node";

fn options() -> StateOptions {
    StateOptions {
        merge_min_bytes: 1_500,
        file_bytes: 1_000,
        ..small_options()
    }
}

fn establish(disk: &SimulatedDisk) {
    let identity = Identity {
        cluster_name: "c".into(),
        node_id: 1,
        node_uuid: uuid::Uuid::from_u128(7),
        initial_members: BTreeMap::new(),
    };
    let mut directory = Directory::open(Arc::new(disk.clone()), Path::new(DATA_DIR)).unwrap();
    directory.establish(identity).unwrap();
}

fn identity_says(disk: &SimulatedDisk, format: Format) -> bool {
    let text = disk.peek(&Path::new(DATA_DIR).join("IDENTITY"), 0, 4_096);
    let line = format!("\nformat {}\n", format.number());
    String::from_utf8(text.unwrap()).unwrap().contains(&line)
}

/// Returns the names of the finished files that the released programs cannot read.
fn files_of_format_4(disk: &SimulatedDisk) -> Vec<String> {
    let mut names = Vec::new();
    for (path, _) in disk.files() {
        let magic = disk.peek(&path, 0, 8).unwrap();
        let is_old = [b"SFMANIF1", b"SFSTATE1"].iter().any(|old| magic == *old);
        if path.starts_with("/node/state") && path.extension().is_none() && !is_old {
            names.push(path.display().to_string());
        }
    }
    names
}

/// The life of a store until its power was cut.
#[derive(Default)]
struct Life {
    past: BTreeMap<u64, Model>,
    durable: u64,
    raised: bool,
    finished: bool,
}

/// Applies changes, sets marks and runs the keeper until the disk fails.
fn live(disk: &SimulatedDisk, numbers: &mut Numbers, raised_at: u64) -> Life {
    let mut life = Life::default();
    let mut model = Model::new();
    life.past.insert(0, model.clone());
    let factory: Arc<dyn IndexFactory> = Arc::new(MemoryIndexFactory::new());
    let Ok((store, mut keeper)) = open(disk, &factory, Path::new("/node/state"), options()) else {
        return life;
    };
    for index in 1..=ENTRIES {
        if index == raised_at {
            store.raise_format();
            life.raised = true;
        }
        let changes = numbers.changes();
        change_model(&mut model, &changes);
        let changes = changes
            .into_iter()
            .map(|(key, value)| (key, value.map(Arc::new)));
        store.merge(changes.collect(), position(index));
        if index % 4 == 0 {
            life.past.insert(index, model.clone());
            store.mark(Bytes::new());
            let settled = keeper.settle();
            life.durable = store.durable().borrow().position.map_or(0, |at| at.index);
            if settled.is_err() {
                return life;
            }
        }
    }
    life.finished = true;
    life
}

/// Counts the situations in which the power was cut.
#[derive(Debug, Default)]
struct Cuts {
    half_merged: u32,
    /// The state had files of both formats.
    half_converted: u32,
    converted: u32,
}

/// Cuts the power after `calls` calls of the disk. Returns false when the run has fewer calls.
fn run(seed: u64, raised_at: u64, calls: u64, loss: CrashLoss, cuts: &mut Cuts) -> bool {
    let what = format!("seed {seed} calls {calls} {loss:?}");
    let disk = SimulatedDisk::new();
    establish(&disk);
    disk.cut_power_at(calls);
    let mut numbers = Numbers::new(seed);
    let life = live(&disk, &mut numbers, raised_at);
    let disk = disk.crash(loss);
    if !life.raised {
        assert!(identity_says(&disk, Format::Three), "{what}");
        assert_eq!(files_of_format_4(&disk), [""; 0], "{what}");
    }
    let refuses_old_programs = identity_says(&disk, Format::Four);
    let factory = Arc::new(MemoryIndexFactory::new());
    let mut rig = Rig::in_format(disk, factory, options(), Format::Three);
    let manifest = rig.manifest();
    assert!(
        manifest.format == Format::Three || refuses_old_programs,
        "{what}"
    );
    cuts.half_merged += u32::from(rig.is_half_merged());
    if manifest.format == Format::Four {
        // The manifest is among the files on the disk.
        let converted = files_of_format_4(&rig.disk).len() > manifest.files().count();
        cuts.converted += u32::from(converted);
        cuts.half_converted += u32::from(!converted);
    }
    let applied = rig.next_index() - 1;
    assert!(
        applied >= life.durable,
        "{what}: {applied} after {}",
        life.durable
    );
    let mut model = life.past[&applied].clone();
    assert_same(&rig.store.view(), &model, &what);
    rig.assert_digest(&what);
    // Checks that the state can still be used, and that no file is left over.
    for _ in 0..2 {
        let changes = numbers.changes();
        change_model(&mut model, &changes);
        rig.commit(changes);
    }
    assert_same(&rig.store.view(), &model, &what);
    rig.assert_digest(&what);
    assert_eq!(rig.manifest().format, manifest.format, "{what}");
    assert!(!rig.is_half_merged(), "{what}");
    let files = rig.disk.files();
    let files = files.iter().filter(|(path, _)| path.starts_with(&rig.dir));
    assert_eq!(files.count(), rig.manifest().files().count() + 1, "{what}");
    !life.finished
}

fn cut_at_each_call(seed: u64, raised_at: u64) -> Cuts {
    let (mut calls, mut cuts) = (1, Cuts::default());
    while run(seed, raised_at, calls, CrashLoss::Seeded(calls), &mut cuts) {
        run(seed, raised_at, calls, CrashLoss::AllUnsynced, &mut cuts);
        run(seed, raised_at, calls, CrashLoss::Nothing, &mut cuts);
        calls += 1;
    }
    assert!(calls > 100, "the run has many calls of the disk: {calls}");
    cuts
}

#[test]
fn a_power_cut_at_any_call_of_the_disk_leaves_the_durable_mark_whole_in_format_3() {
    let cuts = cut_at_each_call(4, NEVER);
    assert_eq!(cuts.half_merged + cuts.half_converted + cuts.converted, 0);
}

#[test]
fn a_power_cut_at_any_call_of_the_disk_leaves_the_durable_mark_whole_in_format_4() {
    let cuts = cut_at_each_call(5, 1);
    assert!(cuts.half_merged > 30, "{cuts:?}");
}

#[test]
fn a_power_cut_at_any_call_of_the_conversion_leaves_the_durable_mark_whole() {
    let cuts = cut_at_each_call(4, 14);
    assert!(cuts.half_merged > 30, "{cuts:?}");
    assert!(cuts.half_converted > 30 && cuts.converted > 30, "{cuts:?}");
}

#[test]
fn a_mark_from_before_the_raise_has_format_3() {
    let mut rig = Rig::of_format_3(options());
    establish(&rig.disk);
    rig.apply(Numbers::new(1).changes());
    rig.mark();
    rig.raise();
    rig.keeper.settle().unwrap();
    assert_eq!(files_of_format_4(&rig.disk), [""; 0]);
    assert!(identity_says(&rig.disk, Format::Three));
    rig.commit(Vec::new());
    assert!(identity_says(&rig.disk, Format::Four));
}

/// A restore installs the state before it writes the identity.
#[test]
fn a_new_identity_has_the_format_of_the_state() {
    for new in [Rig::of_format_3, Rig::new] {
        let mut rig = new(options());
        rig.commit(Numbers::new(1).changes());
        establish(&rig.disk);
        assert!(identity_says(&rig.disk, rig.format));
    }
}

/// A killed process may leave renames that are not yet durable. The next process treats the files
/// it finds as durable, and the log is purged accordingly.
#[test]
fn what_a_start_found_survives_a_power_cut_right_after_it() {
    let mut calls = 1;
    loop {
        let rig = Rig::new(small_options());
        let (disk, factory) = (rig.disk.clone(), rig.factory.clone());
        disk.cut_power_at(calls);
        let mut rig = rig;
        let mut numbers = Numbers::new(6);
        let mut cut = false;
        for _ in 0..6 {
            rig.apply(numbers.changes());
            rig.mark();
            cut = rig.keeper.settle().is_err();
            if cut {
                break;
            }
        }
        if !cut {
            break;
        }
        drop(rig);
        let rig = Rig::on(
            disk.crash(CrashLoss::Nothing),
            factory.clone(),
            small_options(),
        );
        let found = *rig.store.durable().borrow();
        let disk = rig.disk.crash(CrashLoss::AllUnsynced);
        drop(rig);
        let rig = Rig::on(disk, factory, small_options());
        assert_eq!(*rig.store.durable().borrow(), found, "{calls} calls");
        calls += 1;
    }
    assert!(calls > 30, "the run has many calls of the disk: {calls}");
}

#[test]
fn a_failed_fsync_stops_the_keeper_for_good() {
    let mut rig = Rig::new(small_options());
    rig.apply(Numbers::new(1).changes());
    rig.disk.fail_sync(1);
    rig.mark();
    rig.keeper.settle().unwrap_err();
    assert_eq!(rig.store.durable().borrow().mark, 0);
    assert!(
        !rig.store.wait_for_room(),
        "nobody waits for a keeper that is gone"
    );
}
