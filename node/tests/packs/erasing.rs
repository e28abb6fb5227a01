//! Deletions reach the store, and spare what others need.

use super::cluster::{Cluster, PUTS, input, sizes, until};
use super::store::Mode;
use bytes::Bytes;
use std::time::Duration;
use steadfast_objects::Store;
use steadfast_proto::internal::admin::v1::KeepPacksRequest;
use steadfast_server::clock::Clock;
use steadfast_server::packs::PackSizes;
use tokio::time::sleep;
use tonic::Code;

/// Longer than all delays of a deletion in these tests.
const SETTLED: Duration = Duration::from_secs(30);

fn has_input(cluster: &Cluster, id: &str) -> bool {
    let wanted = &input(id, 1_000).data[100..132];
    let mut objects = cluster.store.inner.objects().into_values();
    objects.any(|object| object.windows(wanted.len()).any(|part| part == wanted))
}

async fn with_pack_of_three() -> Cluster {
    let cluster = Cluster::start(sizes()).await;
    for id in ["a", "b", "c"] {
        cluster.run(id, 1_000).await;
        sleep(Duration::from_millis(10)).await;
    }
    sleep(Duration::from_secs(2)).await;
    cluster.move_until("c").await;
    assert_eq!(cluster.packed(), [["a", "b", "c"]]);
    cluster
}

#[tokio::test(start_paused = true)]
async fn a_deleted_run_leaves_its_pack_and_the_last_one_takes_the_pack_along() {
    let cluster = with_pack_of_three().await;
    let last = cluster.history("c").await.unwrap();
    assert!(has_input(&cluster, "b"));
    cluster.delete("b").await;
    until("the erasure", async || cluster.packed() == [["a", "c"]]).await;
    assert!(!has_input(&cluster, "b"));
    assert_eq!(cluster.history("c").await.unwrap(), last);
    cluster.delete("a").await;
    cluster.delete("c").await;
    until("an empty store", async || cluster.packed().is_empty()).await;
}

#[tokio::test(start_paused = true)]
async fn a_series_of_backups_keeps_the_objects_that_were_in_use() {
    let cluster = with_pack_of_three().await;
    let keep = async |since_unix_ms, now_unix_ms, release| {
        let request = KeepPacksRequest {
            name: "x".repeat(1_001),
            since_unix_ms,
            now_unix_ms,
            release,
        };
        cluster.admin().keep_packs(request).await.unwrap();
        sleep(SETTLED).await;
    };
    let now = || cluster.clock.wall().0 / 1_000_000;
    let began = now();
    keep(0, 0, false).await;
    cluster.delete("a").await;
    sleep(SETTLED).await;
    keep(0, 0, false).await;
    assert!(has_input(&cluster, "a"), "the next backup keeps the time");
    let hour = 3_600_000;
    keep(began + hour, now() + hour, false).await;
    assert!(has_input(&cluster, "a"), "the caller's clock is ahead");
    keep(now(), now(), false).await;
    assert!(!has_input(&cluster, "a"), "the first backup is gone");

    cluster.delete("b").await;
    sleep(SETTLED).await;
    assert!(has_input(&cluster, "b"));
    keep(0, 0, true).await;
    assert_eq!(cluster.packed(), [["c"]]);

    for (name_bytes, since_unix_ms) in [(0, 0), (8_193, 0), (1, -1)] {
        let request = KeepPacksRequest {
            name: "x".repeat(name_bytes),
            since_unix_ms,
            ..Default::default()
        };
        let refusal = cluster.admin().keep_packs(request).await.unwrap_err();
        assert_eq!(refusal.code(), Code::InvalidArgument);
    }
}

#[tokio::test(start_paused = true)]
async fn an_upload_whose_answer_was_lost_leaves_no_copy() {
    let cluster = with_pack_of_three().await;
    cluster.store.set(Mode::LosesAnswers);
    cluster.run("d", 1_000).await;
    until("three attempts", async || cluster.metric(PUTS) > 3).await;
    assert!(has_input(&cluster, "d") && !cluster.is_moved("d"));
    cluster.store.set(Mode::Works);
    cluster.move_until("d").await;
    until("one copy", async || cluster.packed().len() == 2).await;
    cluster.history("d").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_store_that_refuses_deletions_still_takes_packs() {
    let cluster = with_pack_of_three().await;
    cluster.store.set(Mode::RefusesDeletions);
    cluster.delete("a").await;
    sleep(SETTLED).await;
    cluster.run("d", 1_000).await;
    cluster.move_until("d").await;
    assert!(has_input(&cluster, "a"));
    cluster.store.set(Mode::Works);
    until("the erasure", async || !has_input(&cluster, "a")).await;
}

#[tokio::test(start_paused = true)]
async fn the_sweep_deletes_only_old_packs_of_this_cluster_that_no_mutation_has_named() {
    let sizes = PackSizes {
        unnamed_age: 2 * SETTLED,
        sweep_every: SETTLED / 3,
        ..sizes()
    };
    let cluster = Cluster::start(sizes).await;
    cluster.run("w", 100).await;
    cluster.move_until("w").await;
    let store = &cluster.store.inner;
    let named = store.objects().into_keys().next().unwrap();
    let (folder, _) = named.rsplit_once('/').unwrap();
    let mut others = vec![format!("{folder}/notes"), "packs/other/a/1.pack".into()];
    // More than one page of a list.
    let strays = (0..1_001).map(|number| format!("{folder}/stray-{number}.pack"));
    for name in strays.chain(others.clone()) {
        store.put(&name, Bytes::new()).await.unwrap();
    }
    sleep(SETTLED).await;
    assert_eq!(store.objects().len(), 1_004);
    sleep(2 * SETTLED).await;
    others.push(named);
    others.sort();
    assert_eq!(Vec::from_iter(store.objects().into_keys()), others);
}
