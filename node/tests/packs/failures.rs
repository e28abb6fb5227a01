//! The store is missing, stopped, slow or damaged.

use super::cluster::{Cluster, INTERVAL, LOCAL_RETENTION, PUTS, sizes, until};
use super::reads::reset_all;
use super::store::Mode;
use futures::future::join_all;
use std::time::Duration;
use steadfast_objects::Store;
use steadfast_server::packs::PackSizes;
use tokio::time::sleep;
use tonic::Code;

const BACKLOG: &str = "steadfast_pack_backlog_age_seconds";
const LOSSES: &str = "steadfast_object_losses_total";

#[tokio::test(start_paused = true)]
async fn a_node_without_a_store_refuses_the_settings_that_need_one() {
    let cluster = Cluster::without_store().await;
    for (key, json) in [
        (LOCAL_RETENTION, r#""1h""#),
        (&LOCAL_RETENTION.to_lowercase(), r#"[{"value": "1h"}]"#),
        (INTERVAL, r#""1s""#),
        ("steadfast.archiveRetention", r#""30d""#),
    ] {
        let refusal = cluster.set(key, json).await.unwrap_err();
        assert_eq!(refusal.code(), Code::InvalidArgument);
        assert!(refusal.message().contains("--object-store"), "{refusal}");
    }
    for json in [r#""never""#, r#"[{"value": "never"}]"#] {
        cluster.set(LOCAL_RETENTION, json).await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn workflows_go_on_while_the_store_is_stopped_and_one_pack_takes_their_backlog() {
    let cluster = Cluster::start(sizes()).await;
    cluster.run("old", 100).await;
    cluster.move_until("old").await;
    cluster.store.set(Mode::Stopped);
    let status = cluster.history("old").await.unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "{status}");
    let status = cluster.reset("old").await.unwrap_err();
    assert_eq!(status.code(), Code::Unavailable, "{status}");

    let run = async |number| {
        let id = format!("w{number}");
        cluster.begin(&id, 100).await;
        cluster.terminate(&id).await;
    };
    for first in (0..1_000).step_by(100) {
        join_all((first..first + 100).map(run)).await;
    }
    until("a backlog", async || cluster.metric(BACKLOG) >= 20).await;
    cluster.history("w0").await.unwrap();
    let attempts = cluster.metric(PUTS) - 1;
    assert!((2..10).contains(&attempts), "{attempts} attempts");

    cluster.store.set(Mode::Works);
    until("no backlog", async || cluster.metric(BACKLOG) == 0).await;
    let runs: Vec<_> = cluster.packed().iter().map(Vec::len).collect();
    assert_eq!(runs, [1, 1_000]);
    assert!(cluster.is_moved("w999"));
    cluster.history("old").await.unwrap();
    assert_eq!(cluster.metric(LOSSES), 0);
}

#[tokio::test(start_paused = true)]
async fn more_reads_than_the_limit_all_end_when_the_store_hangs() {
    let cluster = Cluster::start(sizes()).await;
    cluster.run("w", 100).await;
    cluster.move_until("w").await;
    cluster.store.set(Mode::Hangs);
    for read in join_all((0..65).map(|_| cluster.history("w"))).await {
        assert_eq!(read.unwrap_err().code(), Code::Unavailable);
    }
    cluster.store.set(Mode::Works);
    for read in join_all((0..65).map(|_| cluster.history("w"))).await {
        read.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_or_missing_object_is_data_loss_for_its_runs_alone() {
    let cluster = Cluster::start(PackSizes {
        pack_runs: 2,
        ..sizes()
    })
    .await;
    for id in ["flipped", "beside", "whole", "cut", "missing"] {
        cluster.run(id, 1_000).await;
        sleep(Duration::from_millis(10)).await;
    }
    cluster.move_until("missing").await;
    let store = &cluster.store.inner;
    let objects = Vec::from_iter(store.objects());
    let mut flipped = objects[0].1.to_vec();
    flipped[500] ^= 1;
    store.put(&objects[0].0, flipped.into()).await.unwrap();
    let layout = steadfast_server::packs::format::Layout::of(&objects[1].1).unwrap();
    let cut = objects[1].1.slice(..layout.tail_offset as usize - 1);
    store.put(&objects[1].0, cut).await.unwrap();
    store.delete(&objects[2].0).await.unwrap();

    for (id, (object, _)) in ["flipped", "cut", "missing"].into_iter().zip(&objects) {
        let status = cluster.history(id).await.unwrap_err();
        assert_eq!(status.code(), Code::DataLoss, "{status}");
        assert!(status.message().contains(object), "{status}");
        assert_eq!(cluster.reset(id).await.unwrap_err().code(), Code::DataLoss);
    }
    assert_eq!(cluster.metric(LOSSES), 6);
    cluster.history("beside").await.unwrap();
    cluster.history("whole").await.unwrap();
    assert_eq!(reset_all(&cluster).await, (2, 3));

    let (name, copy) = objects[2].clone();
    store.put(&name, copy).await.unwrap();
    cluster.history("missing").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_folder_without_the_packs_of_the_cluster_gets_no_new_one() {
    let cluster = Cluster::start(sizes()).await;
    cluster.store.set(Mode::Folder);
    cluster.run("old", 100).await;
    cluster.move_until("old").await;
    let store = &cluster.store.inner;
    let (name, _) = store.objects().pop_first().unwrap();
    store.delete(&name).await.unwrap();

    cluster.run("new", 100).await;
    until("a backlog", async || cluster.metric(BACKLOG) >= 20).await;
    assert!(store.objects().is_empty() && !cluster.is_moved("new"));

    store.put(&name, "".into()).await.unwrap();
    until("the move", async || cluster.is_moved("new")).await;
    cluster.history("new").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_pack_ends_with_the_run_that_fills_it() {
    let pack_bytes = 25_000;
    let cluster = Cluster::start(PackSizes {
        pack_bytes,
        ..sizes()
    })
    .await;
    for (id, bytes) in [("a", 15_000), ("b", 15_000), ("c", 50_000), ("d", 100)] {
        cluster.run(id, bytes).await;
        sleep(Duration::from_millis(10)).await;
    }
    cluster.move_until("d").await;
    assert_eq!(cluster.packed(), [&["a", "b"][..], &["c"], &["d"]]);
}
