//! After a large deletion, nodes give disk space back while they run.

use futures::{StreamExt, TryStreamExt, stream};
use rand::distr::{Alphanumeric, SampleString};
use serde_json::Value;
use std::fmt::Debug;
use std::fs::Metadata;
use std::ops::RangeBounds;
use std::time::Duration;
use steadfast_sdk::Client as SdkClient;
use steadfast_sdk::client::batch::{BatchJobOptions, BatchOperation, BatchTarget};
use steadfast_tests::Error;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::Cluster;
use tokio::time::{Instant, sleep};

const DELETED: u32 = 8_000;
const KEPT: u32 = 200;
const INPUT_BYTES: usize = 4_000;
/// Deletes as many workflows in a second as the cluster can.
const RATE: [&str; 2] = ["--dynamic-config-value", "worker.batcherRPS=10000"];
const STARTS_AT_ONCE: usize = 32;
/// Nodes write their changes to disk every 30 s, and then make their files smaller.
const LIMIT: Duration = Duration::from_secs(180);

async fn start(cluster: &Cluster, workflow_type: &str, count: u32) -> Result<(), Error> {
    let client = Client::new(&[&cluster.addresses(1).grpc]);
    let client = &client;
    let ids: Vec<String> = (0..count)
        .map(|number| format!("{workflow_type}-{number}"))
        .collect();
    let starts = ids.iter().map(|id| async move {
        // Random letters and digits compress only to three quarters.
        let input = Alphanumeric.sample_string(&mut rand::rng(), INPUT_BYTES);
        let input = [Value::from(input)];
        client.start(workflow_type, id, "nobody", &input).await
    });
    let starts = stream::iter(starts).buffer_unordered(STARTS_AT_ONCE);
    starts.try_for_each(|_| async { Ok(()) }).await
}

/// Returns the size of a node's state files. The size of sled does not depend on the histories.
fn state_bytes(cluster: &Cluster, id: u64) -> u64 {
    let entries = std::fs::read_dir(cluster.data_dir(id).join("state"));
    let entries = entries.into_iter().flatten().flatten();
    let files = entries.filter_map(|entry| entry.metadata().ok());
    files.filter(Metadata::is_file).map(|file| file.len()).sum()
}

/// Waits until each node's state takes a number of bytes in this range.
async fn wait_for_size(cluster: &Cluster, wanted: impl RangeBounds<u64> + Debug) {
    let deadline = Instant::now() + LIMIT;
    loop {
        let nodes = cluster.ids().into_iter();
        let sizes = nodes.map(|id| state_bytes(cluster, id));
        let sizes: Vec<u64> = sizes.collect();
        if sizes.iter().all(|size| wanted.contains(size)) {
            return;
        }
        assert!(Instant::now() < deadline, "{sizes:?} are not in {wanted:?}");
        sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_state_takes_little_more_space_than_a_new_one_after_a_large_deletion() {
    let fresh = Cluster::start(1).await.unwrap();
    start(&fresh, "Kept", KEPT).await.unwrap();
    let cluster = Cluster::start_with(3, &RATE).await.unwrap();
    start(&cluster, "Old", DELETED).await.unwrap();
    start(&cluster, "Kept", KEPT).await.unwrap();
    let input = u64::from(DELETED) * INPUT_BYTES as u64;
    wait_for_size(&cluster, input / 2..).await;
    let address = [cluster.addresses(1).grpc.clone()];
    let client = SdkClient::connect(&address, "default").await.unwrap();
    let (old, options) = (
        BatchTarget::query("WorkflowType = 'Old'"),
        BatchJobOptions::new("they are old"),
    );
    let job = client.start_batch_job(BatchOperation::delete(), old, options);
    let ended = job.await.unwrap().wait_for_end().await.unwrap();
    assert_eq!(ended.completed_count(), i64::from(DELETED));
    // No merge begins for a smaller gain.
    let left = steadfast_storage::state::StateOptions::new(|_| None).merge_min_bytes;
    wait_for_size(&cluster, ..=2 * state_bytes(&fresh, 1) + left).await;
}
