//! Tests that damaged durable bytes stop the start with an error that names the file and the
//! offset. A torn write at the end must not stop the start.

use crate::log::support::{
    Running, entry, indexes, open, position, segment, segments, small, try_open,
};
use std::path::Path;
use steadfast_storage::disk::{CrashLoss, Disk, SimulatedDisk};
use steadfast_storage::log::{LogError, LogFault, LogOptions};

/// Offset of the record after the start record in the first segment. Before it are the magic, a
/// header, the version byte, the segment number, the end of the previous segment and four absent
/// values.
const FIRST: u64 = 8 + 16 + 1 + 4 + 8 + 4;
/// Bytes that an entry needs on disk in addition to its payload.
const OVERHEAD: u64 = 16 + 24;

fn filled(entries: u64, bytes: usize) -> SimulatedDisk {
    let disk = SimulatedDisk::new();
    let (running, _) = Running::start(&disk, small());
    for index in 1..=entries {
        running.append(vec![entry(1, index, bytes)]).unwrap();
    }
    running.stop();
    disk
}

fn refused_at(disk: &SimulatedDisk) -> (std::path::PathBuf, u64) {
    match try_open(disk, small()) {
        Err(LogError::Damaged { file, offset, .. }) => (file, offset),
        Err(other) => panic!("refused for another reason: {other}"),
        Ok((_, _, recovered)) => panic!("accepted: {recovered:?}"),
    }
}

#[test]
fn every_flipped_bit_of_an_orderly_ended_log_is_refused_where_it_is() {
    for byte in 0..FIRST + 3 * (OVERHEAD + 20) {
        let disk = filled(3, 20);
        disk.flip_bit(&segment(1), byte, (byte % 8) as u8).unwrap();
        let (file, offset) = refused_at(&disk);
        assert_eq!(file, segment(1));
        let record = match byte.checked_sub(FIRST) {
            None => 0,
            Some(rest) => FIRST + rest / (OVERHEAD + 20) * (OVERHEAD + 20),
        };
        assert_eq!(offset, record, "byte {byte}");
    }
}

#[test]
fn the_message_names_file_and_offset() {
    let disk = filled(3, 20);
    disk.flip_bit(&segment(1), FIRST + 30, 0).unwrap();
    let message = try_open(&disk, small()).err().unwrap().to_string();
    assert!(
        message.starts_with("log file data/log/0000000001.log is damaged at byte 41: "),
        "{message}"
    );
}

#[test]
fn damage_in_an_old_segment_is_refused() {
    let disk = filled(60, 300);
    let names = segments(&disk);
    assert!(names.len() >= 4);
    for number in 1..names.len() as u32 {
        for byte in [0, 30, FIRST + 2, 700] {
            disk.flip_bit(&segment(number), byte, 3).unwrap();
            assert_eq!(refused_at(&disk).0, segment(number));
            disk.flip_bit(&segment(number), byte, 3).unwrap();
        }
    }
    assert!(try_open(&disk, small()).is_ok());
}

#[test]
fn records_missing_at_the_end_of_an_old_segment_are_noticed() {
    let disk = filled(60, 300);
    let file = disk.open(&segment(2)).unwrap();
    let (len, last) = (file.len().unwrap(), OVERHEAD + 300);
    // Simulates a lost write by zeros in place of the last entry. The segment's final record
    // follows. It has 16 bytes, of which the last two are zeros.
    let mut bytes = vec![0; len as usize];
    file.read_at(0, &mut bytes).unwrap();
    let end = bytes.iter().rposition(|byte| *byte != 0).unwrap() as u64 + 1 - 14;
    file.write_at(end - last, &vec![0; last as usize]).unwrap();
    assert_eq!(refused_at(&disk), (segment(2), end - last));
}

#[test]
fn a_missing_file_is_named() {
    let disk = filled(60, 300);
    disk.remove(&segment(2)).unwrap();
    let Err(LogError::Missing { file }) = try_open(&disk, small()) else {
        panic!("accepted")
    };
    assert_eq!(file, segment(2));
    let disk = filled(60, 300);
    disk.remove(&segment(1)).unwrap();
    let Err(LogError::Missing { file }) = try_open(&disk, small()) else {
        panic!("accepted")
    };
    assert_eq!(file, segment(1));
}

#[test]
fn a_torn_tail_is_cut_and_forgotten() {
    for cut in 0..2 * (OVERHEAD + 100) {
        let disk = SimulatedDisk::new();
        let (running, _) = Running::start(&disk, LogOptions::default());
        running
            .append((1..=3).map(|index| entry(1, index, 100)).collect())
            .unwrap();
        // This copy of the disk lacks the writer's final record, as after a kill.
        let disk = disk.crash(CrashLoss::Nothing);
        running.stop();
        let end = FIRST + 3 * (OVERHEAD + 100);
        let file = disk.open(&segment(1)).unwrap();
        file.write_at(end - cut, &vec![0; cut as usize]).unwrap();

        let (running, recovered) = Running::start(&disk, LogOptions::default());
        let whole = 3 - cut.div_ceil(OVERHEAD + 100);
        // A cut has no effect on zeros at the end of a record, but these records do not end with
        // zeros.
        assert_eq!(recovered.last, Some(position(1, whole)), "{cut} bytes cut");
        running.append(vec![entry(2, whole + 1, 77)]).unwrap();
        running.stop();
        let (log, _writer, _) = open(&disk, LogOptions::default());
        let expected: Vec<u64> = (1..=whole + 1).collect();
        assert_eq!(indexes(&log.read(1, 99, usize::MAX).unwrap()), expected);
    }
}

/// Truncates a file, or extends it with zeros.
fn resize(disk: &SimulatedDisk, path: &Path, bytes: u64) {
    let file = disk.open(path).unwrap();
    let mut content = vec![0; file.len().unwrap() as usize];
    file.read_at(0, &mut content).unwrap();
    content.resize(bytes as usize, 0);
    disk.remove(path).unwrap();
    let file = disk.create(path).unwrap();
    file.write_at(0, &content).unwrap();
    file.sync_data().unwrap();
    disk.sync_dir(path.parent().unwrap()).unwrap();
}

#[test]
fn a_file_that_was_cut_short_after_synced_records_is_refused() {
    let record = OVERHEAD + 100;
    // Cuts the file in the middle of a record and between two records. A node with such a log would
    // have lost entries that it had acknowledged, and its leader would stop.
    for left in [
        FIRST + 2 * record,
        FIRST + 2 * record + 50,
        FIRST + 3 * record,
    ] {
        let disk = filled(4, 100);
        resize(&disk, &segment(1), left);
        assert_eq!(refused_at(&disk), (segment(1), left));
    }
}

#[test]
fn a_file_that_was_cut_short_between_two_steps_of_its_length_is_refused() {
    let options = || LogOptions {
        segment_bytes: 1 << 20,
        ..small()
    };
    let filled = || {
        let disk = SimulatedDisk::new();
        let (running, _) = Running::start(&disk, options());
        for index in 1..=60 {
            running.append(vec![entry(1, index, 300)]).unwrap();
        }
        // This copy of the disk lacks the writer's final record, as after a kill.
        let disk = disk.crash(CrashLoss::Nothing);
        running.stop();
        disk
    };
    let used = FIRST + 60 * (OVERHEAD + 300);
    let steps = used / 4096;
    assert!(steps >= 4);
    for left in (1..=steps).map(|step| step * 4096).chain([used]) {
        let disk = filled();
        resize(&disk, &segment(1), left);
        assert_eq!(refused_at(&disk), (segment(1), left));
    }
}

#[test]
fn the_newest_file_is_missed_when_it_is_gone_or_empty() {
    let newest = |disk: &SimulatedDisk| segment(segments(disk).len() as u32);
    let disk = filled(60, 300);
    let gone = newest(&disk);
    disk.remove(&gone).unwrap();
    let Err(LogError::Missing { file }) = try_open(&disk, small()) else {
        panic!("accepted")
    };
    assert_eq!(file, gone);
    let disk = filled(60, 300);
    resize(&disk, &newest(&disk), 0);
    assert_eq!(refused_at(&disk), (newest(&disk), 0));
}

#[test]
fn a_file_whose_last_step_was_cut_off_by_a_crash_is_made_whole() {
    let disk = filled(3, 20);
    let whole = disk.open(&segment(1)).unwrap().len().unwrap();
    resize(&disk, &segment(1), whole + 100);
    for index in 4..=60 {
        let (running, recovered) = Running::start(&disk, small());
        assert_eq!(recovered.last, Some(position(1, index - 1)));
        running.append(vec![entry(1, index, 200)]).unwrap();
        running.stop();
    }
}

#[test]
fn a_later_synced_record_turns_a_torn_tail_into_damage() {
    let disk = SimulatedDisk::new();
    let (running, _) = Running::start(&disk, LogOptions::default());
    for index in 1..=3 {
        running.append(vec![entry(1, index, 100)]).unwrap();
    }
    let disk = disk.crash(CrashLoss::Nothing);
    running.stop();
    let record = OVERHEAD + 100;
    // Simulates the loss of a whole record: zeros before a valid record.
    let file = disk.open(&segment(1)).unwrap();
    file.write_at(FIRST + record, &vec![0; record as usize])
        .unwrap();
    assert_eq!(refused_at(&disk), (segment(1), FIRST + record));
}

#[test]
fn rotten_bytes_are_noticed_when_read() {
    let disk = SimulatedDisk::new();
    let (running, _) = Running::start(&disk, small());
    for index in 1..=60 {
        running.append(vec![entry(1, index, 300)]).unwrap();
    }
    disk.flip_bit(&segment(1), FIRST + OVERHEAD + 5, 1).unwrap();
    let fault = running.log.read(1, 9, 1).unwrap_err();
    let LogFault::Damaged { file, offset, .. } = fault else {
        panic!("{fault}")
    };
    assert_eq!((file.as_path(), offset), (segment(1).as_path(), FIRST));
    assert_eq!(
        indexes(&running.log.read(2, 4, usize::MAX).unwrap()),
        [2, 3]
    );
}

#[test]
fn other_files_are_left_alone() {
    let disk = filled(3, 20);
    disk.create(&Path::new(crate::log::support::DIR).join("notes.txt"))
        .unwrap();
    assert!(try_open(&disk, small()).is_ok());
}

#[test]
fn a_replacement_that_is_cut_off_leaves_the_damage_or_the_new_log() {
    let mut replaced = 0;
    for (call, seed) in (1..30).flat_map(|call| (0..8).map(move |seed| (call, seed))) {
        let disk = filled(40, 500);
        assert!(segments(&disk).len() > 2);
        let (log, ..) = try_open(&disk, small()).unwrap();
        log.note_loss().unwrap();
        drop(log);
        disk.cut_power_at(call);
        let (dir, end) = (segment(1).parent().unwrap().to_owned(), position(2, 99));
        let result = steadfast_storage::log::replace(&disk, &dir, small(), b"vote", end);
        match try_open(&disk.crash(CrashLoss::Seeded(seed)), small()) {
            Ok((.., found)) => {
                assert_eq!((found.purged, found.last), (Some(end), Some(end)));
                assert_eq!(found.vote.as_deref(), Some(&b"vote"[..]));
                replaced += 1;
            }
            Err(error) => assert!(error.is_damage() && result.is_err(), "{error}"),
        }
    }
    assert!(replaced > 0);
}
