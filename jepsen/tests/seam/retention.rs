//! A steady load over eight retention periods, with clocks that jump.

use crate::seam::HOUR;
use crate::seam::worker::{Client, history};
use std::time::Duration;
use steadfast_jepsen::simulation::{self, Cluster, Recording, Trace};
use steadfast_server::entropy::{Entropy, SeededEntropy};
use steadfast_server::sizes::Sizes;
use tokio::time::sleep;

const PERIODS: usize = 8;
/// The namespace keeps closed workflows for a day.
const ROUND_HOURS: i64 = 4;
const PERIOD_ROUNDS: usize = 6;
const ROUND_WORKFLOWS: usize = 20;
const INPUT_BYTES: usize = 32 << 10;

async fn steady_load(trace: Trace) {
    let sizes = Sizes {
        mark_every: Duration::from_secs(1),
        merge_min_bytes: 100_000,
        file_bytes: 200_000,
        ..Sizes::default()
    };
    let cluster = Cluster::start_sized(1, 1, sizes, &trace).await.unwrap();
    let client = Client::new(cluster.nodes().clone(), &trace);
    let entropy = SeededEntropy::new(1);
    let mut samples = Vec::new();
    for round in 0..PERIODS * PERIOD_ROUNDS {
        for number in 0..ROUND_WORKFLOWS {
            let noise = std::iter::repeat_with(|| entropy.number().to_le_bytes()).flatten();
            let (id, input) = (format!("{round}/{number}"), noise.take(INPUT_BYTES));
            client.start_and_terminate(&id, input.collect()).await;
        }
        sleep(Duration::from_secs(2)).await;
        cluster.jump_clock(1, ROUND_HOURS * HOUR);
        // The timers notice a jump within a minute.
        sleep(Duration::from_secs(63)).await;
        samples.push(cluster.all()[0].store().counters());
    }
    let node = &cluster.all()[0];
    let kept = |round: usize| history(node, &format!("{round}/0")).is_some();
    let last = samples.len() - 1;
    let (early, late) = samples[2 * PERIOD_ROUNDS..].split_at(3 * PERIOD_ROUNDS);
    let read = samples[last].page_bytes_read;
    assert!(kept(last) && !kept(last - PERIOD_ROUNDS));

    let period_bytes = (PERIOD_ROUNDS * ROUND_WORKFLOWS * INPUT_BYTES) as u64;
    let [early, late] = [early, late].map(|samples| {
        let disk = samples.iter().map(|sample| sample.file_bytes).max();
        let memory = samples.iter().map(|sample| sample.cache_bytes).max();
        [disk.unwrap(), memory.unwrap()]
    });
    let figures = format!("disk and cache: {early:?}, then {late:?}; read {read}");
    assert!(late[0] <= early[0] * 11 / 10, "{figures}");
    assert!(late[0] <= period_bytes * 5 / 4, "{figures}");
    assert!(late[1] <= early[1] * 5 / 4, "{figures}");
    // Seven periods were deleted.
    assert!(read < period_bytes / 2, "{figures}");
    cluster.stop().await;
}

#[test]
fn retention_keeps_disk_and_cache_flat_and_reads_no_payload() {
    simulation::in_virtual_time(1, Recording::Off, steady_load);
}
