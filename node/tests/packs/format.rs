//! The decoders of packs take any bytes, and notice each change.

use super::cluster::{Cluster, sizes};
use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::ops::Range;
use steadfast_server::packs::format::{Filter, Layout, decode_frame, decode_pack, erase};

const RUNS: usize = 5;

async fn pack() -> Bytes {
    let cluster = Cluster::start(sizes()).await;
    for number in 0..RUNS {
        cluster.run(&format!("w{number}"), 50).await;
    }
    cluster.move_until("w4").await;
    cluster.store.inner.objects().into_values().next().unwrap()
}

fn bounds(range: &Range<u64>) -> Range<usize> {
    range.start as usize..range.end as usize
}

#[tokio::test(start_paused = true)]
async fn an_erased_pack_has_the_other_runs_at_their_places_and_nothing_else() {
    let object = pack().await;
    let (layout, all) = (Layout::of(&object).unwrap(), decode_pack(&object).unwrap());
    assert_eq!(all.len(), RUNS);
    for set in 0..1_u32 << RUNS {
        let keeps = |frame: u32| set >> frame & 1 == 1;
        let written = erase(object.clone(), layout, keeps, 7).unwrap();
        assert_eq!(Layout::of(&written.object).unwrap(), written.layout);
        let filter = Filter::decode(&written.object[bounds(&written.layout.filter())]).unwrap();
        let mut left = decode_pack(&written.object).unwrap().into_iter();
        for (entry, frame) in &all {
            assert_eq!(filter.may_have(&entry.workflow_id), keeps(entry.frame));
            if keeps(entry.frame) {
                let (kept, records) = left.next().unwrap();
                assert_eq!(kept, *entry);
                assert!(records.records().eq(frame.records()));
                assert!(
                    kept.listed()
                        .unwrap()
                        .records()
                        .eq(frame.listed().records())
                );
            } else {
                let place = &written.object[bounds(&entry.range)];
                assert!(place.iter().all(|byte| *byte == 0));
            }
        }
        assert!(left.next().is_none());
    }
}

#[tokio::test(start_paused = true)]
async fn each_changed_bit_and_each_cut_is_noticed() {
    let (object, mut random) = (pack().await, StdRng::seed_from_u64(1));
    // Nothing reads the random number with which the footer begins.
    let unread = object.len() - 24..object.len() - 16;
    for place in (0..object.len()).filter(|place| !unread.contains(place)) {
        let mut changed = object.to_vec();
        changed[place] ^= 1 << random.random_range(0..8);
        // The number of frames only gives the length of the filter, which has whole words.
        if let Ok(frames) = decode_pack(&changed) {
            assert_eq!((place, frames.len()), (object.len() - 8, RUNS));
        }
        assert!(decode_pack(&object[..place]).is_err());
    }
}

/// Returns a block with a right checksum, whose zstd frame has these bytes uncompressed.
fn block(magic: &[u8], plain: &[u8]) -> Vec<u8> {
    let length = u32::try_from(plain.len()).unwrap();
    let zstd_head = [0x28, 0xb5, 0x2f, 0xfd, 0x00, 0x38];
    let last_raw_block = &(length << 3 | 1).to_le_bytes()[..3];
    let body = [&length.to_le_bytes(), &zstd_head[..], last_raw_block, plain].concat();
    [magic, &crc32fast::hash(&body).to_le_bytes(), &body].concat()
}

#[tokio::test(start_paused = true)]
async fn random_bytes_behind_a_right_checksum_cause_no_panic() {
    let (object, mut random) = (pack().await, StdRng::seed_from_u64(2));
    let (layout, all) = (Layout::of(&object).unwrap(), decode_pack(&object).unwrap());
    let field = |bytes: &[u8]| [&(bytes.len() as u32).to_le_bytes(), bytes].concat();
    let mut records = Vec::new();
    for (key, record) in all[0].1.records() {
        let value = steadfast_storage::codec::encode(&**record, u64::MAX).unwrap();
        records.extend([field(key), field(&value)].concat());
    }
    assert!(decode_frame(&block(b"SFF1", &records)).is_ok());
    let entry = |frame: u32, range: &Range<u64>| {
        let numbers = [range.start, range.end, 0].map(u64::to_le_bytes).concat();
        let fields = [field(b"w"), field(b"run"), field(b"")].concat();
        [&frame.to_le_bytes()[..], &numbers, &fields].concat()
    };
    let index = [entry(0, &all[0].0.range), entry(1, &all[1].0.range)].concat();
    let with_index = |index: &[u8]| {
        let around = bounds(&layout.index());
        [
            &object[..around.start],
            &block(b"SFI1", index),
            &object[around.end..],
        ]
        .concat()
    };
    assert_eq!(decode_pack(&with_index(&index)).unwrap().len(), 2);

    let mut spoil = |bytes: &[u8]| {
        let mut bytes = bytes.to_vec();
        for _ in 0..random.random_range(1..4) {
            let start = random.random_range(0..bytes.len());
            let end = bytes.len().min(start + (1 << random.random_range(0..8)));
            random.fill(&mut bytes[start..end]);
        }
        bytes
    };
    let mut refused = 0;
    for _ in 0..3_000 {
        refused += usize::from(decode_frame(&block(b"SFF1", &spoil(&records))).is_err());
        let object = with_index(&spoil(&index));
        refused += usize::from(decode_pack(&object).is_err());
        let layout = Layout::of(&object).unwrap();
        refused += usize::from(erase(object.into(), layout, |_| true, 0).is_err());
    }
    assert!((3_000..9_000).contains(&refused), "{refused}");
}
