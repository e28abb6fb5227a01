//! Several clusters on one bucket, and objects that get lost.

use super::bucket::Bucket;
use super::site::{Site, secret};
use super::until;
use tonic::Code;

const LOCAL_RETENTION: &str = "steadfast.historyLocalRetention";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clusters_on_one_bucket_do_not_harm_each_other_and_a_lost_object_harms_one_read() {
    let Some(bucket) = Bucket::start() else {
        return;
    };
    let (first, second) = (Site::new(1, &bucket), Site::new(1, &bucket));
    let (mut first, second) = tokio::join!(first.start(), second.start());
    let (mut runs, mut histories) = (Vec::new(), Vec::new());
    first.set(LOCAL_RETENTION, "0s").await;
    // Each run gets a pack of its own.
    for id in ["kept", "damaged", "missing"] {
        let run = first.close(id).await;
        first.comes_to_move(&run).await;
        histories.push(first.history(&run).await.unwrap());
        runs.push(run);
    }
    let own = bucket.packs().await;

    second.set(LOCAL_RETENTION, "0s").await;
    let namesake = second.close("kept").await;
    second.comes_to_move(&namesake).await;
    assert_eq!(bucket.holders(&secret("kept")).await.len(), 2);
    second.delete(&namesake).await.unwrap();
    until("other objects", async || bucket.packs().await == own).await;
    drop(second);

    let restored = restore(&first, &bucket).await;
    assert_eq!(restored.history(&runs[0]).await.unwrap(), histories[0]);
    let copies = async |id| bucket.holders(&secret(id)).await.len();
    until("no copies", async || {
        bucket.packs().await.len() == 2 * own.len()
    })
    .await;
    restored.delete(&runs[0]).await.unwrap();
    until("a copy", async || copies("kept").await == 1).await;
    let mut left = bucket.packs().await;
    left.retain(|name, _| own.contains_key(name));
    assert_eq!(left, own);

    for (name, bytes) in &own {
        if bucket.holders(&secret("missing")).await.contains(name) {
            bucket.store.delete(name).await.unwrap();
        } else if bucket.holders(&secret("damaged")).await.contains(name) {
            let mut bytes = bytes.to_vec();
            bytes[100] ^= 1;
            bucket.store.put(name, bytes.into()).await.unwrap();
        }
    }
    first.restart().await;
    for lost in 1..=2 {
        assert_eq!(first.refusal(&runs[lost]).await, Code::DataLoss);
        let copy = restored.history(&runs[lost]).await;
        assert_eq!(copy.unwrap(), histories[lost]);
    }
    assert!(first.metric("steadfast_object_losses_total").await >= 2.0);
    assert_eq!(first.history(&runs[0]).await.unwrap(), histories[0]);
    first.delete(&runs[2]).await.unwrap();
    let later = first.close("later").await;
    first.comes_to_move(&later).await;
}

async fn restore(site: &Site, bucket: &Bucket) -> Site {
    let mut restored = Site::new(1, bucket);
    let folder = restored.cluster.folder();
    let (backup, out) = (folder.join("backup"), folder.join("out"));
    site.run(&["backup", "--out", backup.to_str().unwrap()])
        .await;
    restored.cluster.restore(&backup, &out).await.unwrap();
    restored.cluster.move_data_dir(1, out.join("node-1"));
    restored.start().await
}
