//! Tests that a data directory belongs to a single node and a single process.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use steadfast_storage::directory::{Directory, DirectoryError, Identity};
use steadfast_storage::disk::{CrashLoss, Disk, RealDisk, SimulatedDisk};
use uuid::Uuid;

const DIR: &str = "data/one";

fn open(disk: &SimulatedDisk) -> Result<Directory, DirectoryError> {
    Directory::open(Arc::new(disk.clone()), Path::new(DIR))
}

fn identity() -> Identity {
    Identity {
        cluster_name: "orders of Zürich".into(),
        node_id: 2,
        node_uuid: Uuid::from_u128(0x1234_5678),
        initial_members: BTreeMap::from([(1, "a:7234".to_owned()), (2, "[::1]:7234".to_owned())]),
    }
}

#[test]
fn an_identity_stays() {
    let disk = SimulatedDisk::new();
    let mut directory = open(&disk).unwrap();
    assert_eq!(directory.identity(), None);
    assert_eq!(directory.establish(identity()).unwrap(), &identity());

    let disk = disk.crash(CrashLoss::AllUnsynced);
    let mut directory = open(&disk).unwrap();
    assert_eq!(directory.identity(), Some(&identity()));
    // Before it reads the directory, a node does not know its uuid. A node that joins has no
    // initial members.
    let asked = Identity {
        node_uuid: Uuid::from_u128(99),
        initial_members: BTreeMap::new(),
        ..identity()
    };
    assert_eq!(directory.establish(asked).unwrap(), &identity());
}

#[test]
fn another_owner_is_refused_with_what_differs() {
    let disk = SimulatedDisk::new();
    let mut directory = open(&disk).unwrap();
    directory.establish(identity()).unwrap();
    let mut moved = identity();
    moved.initial_members.insert(3, "c:7234".into());
    let others = [
        (
            "cluster name",
            Identity {
                cluster_name: "other".into(),
                ..identity()
            },
        ),
        (
            "node",
            Identity {
                node_id: 3,
                ..identity()
            },
        ),
        ("initial members", moved),
    ];
    for (expected, other) in others {
        match directory.establish(other) {
            Err(DirectoryError::Foreign { field, .. }) => assert_eq!(field, expected),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn a_locked_directory_is_refused_until_it_is_let_go() {
    let disk = SimulatedDisk::new();
    let held = open(&disk).unwrap();
    assert!(matches!(open(&disk), Err(DirectoryError::Locked { .. })));
    drop(held);
    let held = open(&disk).unwrap();
    // A crash of the machine releases the lock.
    let disk = disk.crash(CrashLoss::AllUnsynced);
    let again = open(&disk).unwrap();
    drop(held);
    assert!(matches!(open(&disk), Err(DirectoryError::Locked { .. })));
    drop(again);
}

#[test]
fn a_crash_leaves_the_whole_identity_or_none() {
    for (call, seed) in (1..12).flat_map(|call| (0..20).map(move |seed| (call, seed))) {
        let disk = SimulatedDisk::new();
        disk.cut_power_at(call);
        let established =
            open(&disk).and_then(|mut directory| directory.establish(identity()).cloned());
        let disk = disk.crash(CrashLoss::Seeded(seed));
        let mut directory = open(&disk).unwrap();
        match directory.identity() {
            Some(found) => assert_eq!(found, &identity()),
            None => assert!(established.is_err(), "lost by the cut at call {call}"),
        }
        assert_eq!(directory.establish(identity()).unwrap(), &identity());
    }
}

#[test]
fn every_flipped_bit_is_healed_from_the_copy() {
    let disk = SimulatedDisk::new();
    open(&disk).unwrap().establish(identity()).unwrap();
    for name in ["IDENTITY", "IDENTITY.copy"] {
        let file = Path::new(DIR).join(name);
        let whole = disk.peek(&file, 0, 4_096).unwrap();
        for byte in 0..whole.len() as u64 {
            disk.flip_bit(&file, byte, (byte % 8) as u8).unwrap();
            let wanted = Identity {
                node_uuid: uuid::Uuid::nil(),
                ..identity()
            };
            assert_eq!(open(&disk).unwrap().establish(wanted).unwrap(), &identity());
            assert_eq!(disk.peek(&file, 0, 4_096).unwrap(), whole);
        }
    }
}

#[test]
fn a_member_never_gets_a_new_identity() {
    let disk = SimulatedDisk::new();
    let mut directory = open(&disk).unwrap();
    directory.establish(identity()).unwrap();
    directory.log_marker().set().unwrap();
    drop(directory);
    disk.remove(&Path::new(DIR).join("IDENTITY")).unwrap();
    assert_eq!(open(&disk).unwrap().identity(), Some(&identity()));
    disk.remove(&Path::new(DIR).join("IDENTITY.copy")).unwrap();
    let error = open(&disk).unwrap_err().to_string();
    assert!(error.contains("is missing or empty"), "{error}");
}

#[test]
fn without_a_copy_every_flipped_bit_is_noticed_and_named() {
    let disk = SimulatedDisk::new();
    open(&disk).unwrap().establish(identity()).unwrap();
    disk.remove(&Path::new(DIR).join("IDENTITY.copy")).unwrap();
    let file = Path::new(DIR).join("IDENTITY");
    for byte in 0..disk.open(&file).unwrap().len().unwrap() {
        disk.flip_bit(&file, byte, (byte % 8) as u8).unwrap();
        let error = open(&disk).unwrap_err();
        assert!(
            matches!(
                error,
                DirectoryError::Damaged { .. } | DirectoryError::UnknownFormat { .. }
            ),
            "{error}"
        );
        assert!(error.to_string().contains("data/one"), "{error}");
        disk.flip_bit(&file, byte, (byte % 8) as u8).unwrap();
    }
}

#[test]
fn a_line_break_cannot_be_smuggled_in() {
    let disk = SimulatedDisk::new();
    let mut directory = open(&disk).unwrap();
    let wanted = Identity {
        cluster_name: "a\nnode_id 9".into(),
        ..identity()
    };
    assert!(matches!(
        directory.establish(wanted),
        Err(DirectoryError::Unstorable { .. })
    ));
    assert_eq!(directory.identity(), None);
}

#[test]
fn a_node_whose_log_is_gone_is_refused_with_the_procedure() {
    let disk = SimulatedDisk::new();
    let dir = std::path::Path::new("/data");
    let identity = steadfast_storage::directory::Identity {
        cluster_name: "c".into(),
        node_id: 2,
        node_uuid: uuid::Uuid::from_u128(7),
        initial_members: std::collections::BTreeMap::new(),
    };
    let open = || Directory::open(std::sync::Arc::new(disk.clone()), dir).unwrap();
    let establish = |mut directory: Directory| {
        let established = directory.establish(identity.clone());
        established.map(|_| ()).map_err(|error| error.to_string())
    };
    establish(open()).unwrap();
    // The process was killed before the log held anything, so this is still a new node.
    establish(open()).unwrap();
    let log = dir.join("log");
    disk.create_dir_all(&log).unwrap();
    disk.create(&log.join("segment")).unwrap();
    open().log_marker().set().unwrap();
    establish(open()).unwrap();
    disk.remove(&log.join("segment")).unwrap();
    let emptied = establish(open()).unwrap_err();
    assert!(
        emptied.contains("steadfast cluster remove --member 2"),
        "{emptied}"
    );
    disk.remove_dir_all(&log).unwrap();
    let deleted = establish(open()).unwrap_err();
    assert!(deleted.contains("new --node-id"), "{deleted}");
}

/// Must not run in parallel with tests that start processes, because a new process briefly inherits
/// all locks.
#[test]
fn a_data_directory_serves_one_process() {
    let dir = tempfile::tempdir().unwrap();
    let held = Directory::open(Arc::new(RealDisk), dir.path()).unwrap();
    let second = Directory::open(Arc::new(RealDisk), dir.path());
    assert!(matches!(second, Err(DirectoryError::Locked { .. })));
    drop(held);
    Directory::open(Arc::new(RealDisk), dir.path()).unwrap();
}

/// Returns a disk whose identity file has this format and a valid checksum.
fn with_format(format: u32) -> SimulatedDisk {
    let disk = SimulatedDisk::new();
    open(&disk).unwrap().establish(identity()).unwrap();
    let path = Path::new(DIR).join("IDENTITY");
    let text = String::from_utf8(disk.peek(&path, 0, 4_096).unwrap()).unwrap();
    assert!(text.contains("\nformat 3\n"), "a new directory: {text}");
    let body = text.rsplit_once("crc ").unwrap().0;
    let body = body.replace("format 3", &format!("format {format}"));
    let text = format!("{body}crc {:08x}\n", crc32fast::hash(body.as_bytes()));
    let file = disk.open(&path).unwrap();
    file.write_at(0, text.as_bytes()).unwrap();
    disk
}

#[test]
fn formats_3_and_4_open_and_others_are_refused_with_advice() {
    for format in [3, 4] {
        let directory = open(&with_format(format)).unwrap();
        assert_eq!(directory.identity(), Some(&identity()));
    }
    for format in [2, 5] {
        let refused = open(&with_format(format)).unwrap_err().to_string();
        let why = format!("it has format {format}, and this program opens formats 3 to 4");
        assert!(refused.contains(&why), "{refused}");
    }
}
