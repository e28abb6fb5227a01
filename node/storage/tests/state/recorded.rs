//! Reads a state of format 4 that an earlier build has written. A newer version of zstd or of the
//! filter's crate must still understand these bytes, so they never change.

use super::fixture::{
    Model, Rig, Text, assert_same, assert_scan, change_model, family_key, run_key, small_options,
};
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;
use steadfast_storage::disk::{Disk, SimulatedDisk};
use steadfast_storage::format::Format;
use steadfast_storage::state::{Key, MemoryIndexFactory};

/// The name of each file, and its bytes in hexadecimal digits.
const FILES: [(&str, &str); 2] = [
    (
        "MANIFEST",
        "53464d414e4946323fa61ad10100000001000000000000000101000000000000000100000000000000010000\
         000000000006000000000000006d657461203101000000000000000100000000000000000000000000000001\
         00000000000000370000000000000064656c74612d303030303030303030303030303030312d366631626564\
         6133623038623963636165386239313834306137646238646431f602000000000000d18ddba74018b9e8ca9c\
         8bb0a3ed1b6f0100000000000000010000000000000000000000810900000000000096b46299a0c764e4f4a2\
         d926b0d9c3bc96b46299a0c764e4f4a2d926b0d9c3bc81090000000000000100000000000000000000000000\
         00000000000000000000",
    ),
    (
        "delta-0000000000000001-6f1beda3b08b9ccae8b91840a7db8dd1",
        "28b52ffd60b10375000038016c61726765200100a7e42f4628b52ffd60260035040014050700000001000000\
         00000101190000000172756e20302002310432020200000018000000b104000067918a8b0add3456ffd6237c\
         1ad1f132078d25b3063333333308343434340a3535352072756e203520190040045cc71467a004dc81c68020\
         801f28064e403b2030c0c540ae602e822d8004201ce00c0803328070803353841daf340128b52ffd602b00ed\
         0200840207000000010000000c000101190000000172756e2036200e3710381239140001011d313016311832\
         19000001180e1c06840114603870182ac25466684a60401410012400e100674018900184039c01614006100e\
         70668ab0e3952628b52ffd600e00750200240207000000010000001a0001011d0000000172756e203133201c\
         341e3520362237243815000001180e1c068401146038701810065080e1c0614018400186038701610005180e\
         1c868ab0e82b6328b52ffd600d00cd0200a4020700000001000000260001011d0000000172756e2031392028\
         32302a312c322e330a00000002020001191500290939c3e06c08c665061080e1c06140184001860387016100\
         05180e1c06848119808080335484455f190328b52ffd20842d0100b00a000000020200010119000000017275\
         6e20302002030500401480794f1d418aff03300228b52ffd20b7650300c205131fa01b8631a3471e09e26a3d\
         d408bd96764d15e2bfcf3f6104fdff273dd9320580c8e8f3cb1d9d943e0879449267f8642902a3027a874386\
         5850029bc76b7c690a164ee653c7543cb1fd5d100d00208b5219d83902c802f20524818120334028c802f23d\
         8a240308035888881fa622b5001fc8c3432992910204c0c514c00002113532f0f208086eb6827882408861e5\
         0c221136c8409402c707000000010000000000010128000000f80100000000000075000000b7000000b7b92a\
         3e6d020000000000003000000030000000d84361e39d02000000000000380000003800000067145f53035346\
         53544154453292bd5595",
    ),
];

/// Returns the recorded records: several pages of runs, keys without a group, and a large value.
fn records() -> Vec<(Key, Option<Text>)> {
    let text = |run: u32| Text(format!("run {run} ").repeat(4).into_bytes());
    let mut records: Vec<_> = (0..24)
        .map(|run| (run_key(2 * run, 1), Some(text(run))))
        .collect();
    records.push((run_key(4, 2), Some(Text(b"large ".repeat(200)))));
    records.extend((0..4).map(|number| (family_key(2, number), Some(text(0)))));
    records
}

#[test]
fn a_recorded_state_of_format_4_stays_readable() {
    let (disk, dir) = (SimulatedDisk::new(), Path::new("/node/state"));
    disk.create_dir_all(dir).unwrap();
    for (name, digits) in FILES {
        let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
        let bytes: Vec<u8> = (0..digits.len()).step_by(2).map(byte).collect();
        let file = disk.create(&dir.join(name)).unwrap();
        file.write_at(0, &bytes).unwrap();
    }
    let mut rig = Rig::on(disk, Arc::new(MemoryIndexFactory::new()), small_options());
    assert_eq!(rig.manifest().format, Format::Four);
    let mut model = Model::new();
    change_model(&mut model, &records());
    let view = rig.store.view();
    assert_same(&view, &model, "recorded");
    // Only these reads ask the filter.
    for (key, text) in &model {
        assert_eq!(view.get(key).unwrap().as_deref(), Some(text));
    }
    for run in 0..50 {
        let range = (
            Bound::Included(run_key(run, 0)),
            Bound::Included(run_key(run, 9)),
        );
        assert_scan(&view, &model, &range, 9, false, "recorded");
    }
    rig.assert_digest("recorded");
    rig.keeper.check_files().unwrap();
}
