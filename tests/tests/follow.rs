//! Follows a cluster into a series, and restores it to chosen times.

mod series;

use series::{
    LIMIT, Load, NAMESPACE, NODE_OPTIONS, Series, count, require_calls, start_workflow, text,
};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::temporal::operatorservice::v1::DeleteNamespaceRequest;
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_test_nodes::S3Server;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::{Cluster, Signal, connect};
use steadfast_tests::skipped::report_skipped;
use steadfast_tests::{Error, wait_for};
use tonic::Code;

fn files(folder: &Path) -> Result<Vec<PathBuf>, Error> {
    let entries = std::fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
    let mut files = entries.collect::<Result<Vec<_>, Error>>()?;
    files.sort();
    Ok(files)
}

#[tokio::test]
async fn a_namespace_that_was_deleted_under_load_is_back_with_each_earlier_call()
-> Result<(), Error> {
    let cluster = Cluster::start_with(1, &NODE_OPTIONS).await?;
    let (folder, key) = (
        cluster.folder().join("series"),
        cluster.folder().join("key"),
    );
    std::fs::write(&key, "5e".repeat(32))?;
    let (mut series, address) = (Series::at(folder.display())?, &cluster.addresses(1).grpc);
    let variable = "STEADFAST_ENCRYPTION_KEY_FILE".to_owned();
    series.variables = vec![(variable, key.display().to_string())];
    let (mut load, too_early) = (Load::start(&cluster), SystemTime::now());
    let mut follower = series.follow(address, &[]).await?;
    let until = load.go_on().await?;
    while load.go_on().await? < until + Duration::from_secs(1) {}
    let deletion = DeleteNamespaceRequest {
        namespace: NAMESPACE.to_owned(),
        ..Default::default()
    };
    let mut operator = OperatorServiceClient::new(connect(address).await?);
    let deleted_at = SystemTime::now();
    operator.delete_namespace(deletion).await?;
    let calls = load.end();
    series.wait_until_stored(deleted_at).await?;
    assert!(follower.stop(LIMIT)?.success());

    let (restored, result) = series.restore(&["--until", &text(until), "--hold"]).await?;
    assert_eq!(result["until"], text(until));
    assert_eq!(result["held"], true);
    require_calls(&restored, &calls, until).await?;
    // The first of them may have begun in the same microsecond.
    let later = calls.iter().filter(|call| call.began_at > until).skip(1);
    let (found, missing) = count(&restored, later).await?;
    assert!(found == 0 && missing > 0, "{found} later calls are there");

    let tomorrow = until + Duration::from_secs(86_400);
    for (time, why) in [
        (text(too_early), "before the oldest stored time; possible"),
        (text(tomorrow), "after the newest stored time; possible"),
        (text(until).replace('Z', ""), "and a zone"),
        ("2026-02-30T09:14:00Z".to_owned(), "a valid date"),
        ("yesterday".to_owned(), "such as 2026-12-28T09:14:00Z"),
    ] {
        let line = series.refusal(&["--until", &time]).await?;
        assert!(line.contains(why), "{line}");
    }
    check_damage(&series, &files(&folder.join("log"))?).await
}

/// Neither `verify-backup` nor a restore gets over a damaged or a missing piece.
async fn check_damage(series: &Series, pieces: &[PathBuf]) -> Result<(), Error> {
    let verify = ["verify-backup", &series.place];
    let verified = series.run(&verify).await?.succeeded()?.out;
    assert!(verified.contains("can be restored to each time from"));
    assert!(!verified.contains("gap"), "{verified}");
    let piece = &pieces[pieces.len() - 2];
    let mut bytes = std::fs::read(piece)?;
    assert!(steadfast_objects::is_encrypted(&bytes));
    bytes.pop();
    std::fs::write(piece, bytes)?;
    let name = piece.file_name().unwrap().to_string_lossy();
    for line in [
        series.run(&verify).await?.refused()?,
        series.refusal(&[]).await?,
    ] {
        assert!(line.contains(&format!("{name} cannot be used")), "{line}");
    }
    std::fs::remove_file(piece)?;
    let line = series.run(&verify).await?.refused()?;
    assert!(line.contains(&*name) && line.contains("missing"), "{line}");
    Ok(())
}

/// Starts a workflow, and takes marks until the node would have purged its entry.
async fn work_and_mark(cluster: &Cluster, client: &Client) -> Result<series::Call, Error> {
    let call = start_workflow(client).await?;
    for _ in 0..2 {
        let mut admin = cluster.admin(1).await?;
        admin.take_mark(admin::TakeMarkRequest {}).await?;
    }
    Ok(call)
}

#[tokio::test]
async fn the_log_waits_for_a_follower_and_a_gap_is_reported_and_not_bridged() -> Result<(), Error> {
    let options = [&NODE_OPTIONS[..], &["--test-keep-log-bytes=0"]].concat();
    let mut cluster = Cluster::start_with(1, &options).await?;
    let series = Series::at(cluster.folder().join("series").display())?;
    let address = cluster.addresses(1).grpc.clone();
    let client = Client::new(&[&address]);
    series.follow(&address, &[]).await?.kill()?;
    let held = work_and_mark(&cluster, &client).await?;
    let mut follower = series.follow(&address, &[]).await?;
    series.wait_until_stored(held.began_at).await?;
    let stored = start_workflow(&client).await?;
    series.wait_until_stored(stored.began_at).await?;
    assert_eq!(series.metric("last_gap_timestamp_seconds").await?, 0.0);
    follower.kill()?;

    // A node forgets its followers when it restarts.
    cluster.restart_all(Duration::ZERO).await?;
    cluster.wait_ready(1).await?;
    let lost = work_and_mark(&cluster, &client).await?;
    let next_index = series_end(&cluster)?;
    wait_for(LIMIT, async || {
        match first_part(&cluster, next_index).await? {
            Err(Code::OutOfRange) => Ok(()),
            other => Err(Error::TimedOut(format!("{other:?}"))),
        }
    })
    .await?;
    let mut follower = series.follow(&address, &[]).await?;
    follower.wait_for_line("gap: ", LIMIT).await?;
    assert!(series.metric("last_gap_timestamp_seconds").await? > 0.0);
    let after = start_workflow(&client).await?;
    let mark = cluster
        .admin(1)
        .await?
        .take_mark(admin::TakeMarkRequest {})
        .await?;
    let before_mark = mark.into_inner().index - 1;
    series
        .wait_for_metric("stored_index", before_mark as f64)
        .await?;
    follower.kill()?;

    let in_gap = text(lost.answered_at);
    let line = series.refusal(&["--until", &in_gap]).await?;
    let (why, times) = line.split_once("; possible times: ").unwrap();
    assert!(why.ends_with("that lies in a gap of the log"), "{line}");
    let times: Vec<_> = times.split(", ").flat_map(|it| it.split(" to ")).collect();
    assert_eq!(times.len(), 4, "{line}");
    let verified = series.run(&["verify-backup", &series.place]).await?;
    let gap = format!("gap: no restore from {} to {}", times[1], times[2]);
    assert!(verified.succeeded()?.out.contains(&gap));
    let (before_gap, _) = series.restore(&["--until", times[1]]).await?;
    assert_eq!(count(&before_gap, [&held]).await?, (1, 0));
    assert_eq!(count(&before_gap, [&lost, &after]).await?, (0, 2));
    let (newest, _) = series.restore(&[]).await?;
    let all = [&held, &stored, &lost, &after];
    assert_eq!(count(&newest, all).await?, (4, 0));
    Ok(())
}

/// Returns the first entry that the cluster's series lacks.
fn series_end(cluster: &Cluster) -> Result<u64, Error> {
    let pieces = files(&cluster.folder().join("series/log"))?;
    let end = |piece: &PathBuf| piece.file_name()?.to_str()?.get(..20)?.parse().ok();
    Ok(pieces.iter().filter_map(end).max().unwrap())
}

async fn first_part(cluster: &Cluster, next_index: u64) -> Result<Result<(), Code>, Error> {
    let request = admin::FollowLogRequest {
        next_index,
        ..Default::default()
    };
    let mut admin = cluster.admin(1).await?;
    let part = match admin.follow_log(request).await {
        Ok(parts) => parts.into_inner().message().await.map(drop),
        Err(status) => Err(status),
    };
    Ok(part.map_err(|status| status.code()))
}

#[tokio::test]
async fn an_idle_cluster_looks_fresh_and_old_backups_go_with_their_log() -> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    let folder = cluster.folder().join("series");
    let (series, address) = (Series::at(folder.display())?, &cluster.addresses(1).grpc);
    let mut follower = series.follow(address, &[]).await?;
    // The age falls although no piece is written.
    let mut last = (0.0, 0.0);
    wait_for(LIMIT, async || {
        let age = series.metric("age_seconds").await?;
        let now = (series.metric("stored_timestamp_seconds").await?, age);
        let (stored, age_before) = std::mem::replace(&mut last, now);
        let since = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs_f64() - stored;
        match stored == now.0 && age < age_before && age + 1.0 < since {
            true => Ok(()),
            false => Err(Error::TimedOut(format!("{now:?}"))),
        }
    })
    .await?;
    assert!(follower.stop(LIMIT)?.success());

    let first = files(&folder.join("log"))?;
    let options = ["--backup-every", "1s", "--keep-last", "2"];
    let mut follower = series.follow(address, &options).await?;
    wait_for(LIMIT, async || match first.iter().any(|it| it.exists()) {
        true => Err(Error::TimedOut("the oldest pieces stay".to_owned())),
        false => Ok(()),
    })
    .await?;
    assert!(follower.stop(LIMIT)?.success());
    let verified = series.run(&["verify-backup", &series.place]).await?;
    let verified = verified.succeeded()?.out;
    assert!(verified.contains("can be restored") && !verified.contains("gap"));

    let into = format!("--into={}", series.place);
    for (words, why) in [
        (&["--follow"][..], "--follow needs --into"),
        (&["--follow", &into, "--update"], "neither --out nor"),
        (&[&into, "--backup-every=6h"], "need --follow"),
        (&["--follow", &into, "--backup-every=6"], "with its unit"),
    ] {
        let words = [&["backup", "--address", address], words].concat();
        let line = series.run(&words).await?.refused()?;
        assert!(line.contains(why), "{line}");
    }
    Ok(())
}

#[tokio::test]
async fn a_node_refuses_a_ninth_reader_and_a_reader_of_another_log() -> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    let (mut client, mut open) = (cluster.admin(1).await?, Vec::new());
    for _ in 0..8 {
        open.push(
            client
                .follow_log(admin::FollowLogRequest::default())
                .await?,
        );
    }
    assert_eq!(first_part(&cluster, 0).await?, Err(Code::ResourceExhausted));
    drop(open);
    for (next_index, previous_term) in [(u64::MAX, 0), (3, 99)] {
        let request = admin::FollowLogRequest {
            next_index,
            previous_term,
            ..Default::default()
        };
        let mut parts = wait_for(LIMIT, async || {
            let opened = client.follow_log(request.clone()).await;
            opened.map_err(|status| Error::TimedOut(status.to_string()))
        })
        .await?;
        let refusal = parts.get_mut().message().await.unwrap_err();
        assert_eq!(refusal.code(), Code::AlreadyExists, "{refusal}");
    }
    Ok(())
}

#[tokio::test]
async fn no_call_is_lost_when_follower_leader_and_store_are_killed() -> Result<(), Error> {
    if !S3Server::is_installed() {
        report_skipped("the S3 server is not installed");
        return Ok(());
    }
    let mut cluster = Cluster::start_with(3, &NODE_OPTIONS).await?;
    let mut store = S3Server::start(&cluster.folder().join("store"))?;
    let mut series = Series::at(store.url("prod"))?;
    series.variables = store.variables();
    let leader = cluster.leader().await?;
    let (address, mut load) = (
        cluster.addresses(leader).grpc.clone(),
        Load::start(&cluster),
    );
    let mut follower = series.follow(&address, &[]).await?;
    load.go_on().await?;
    follower.kill()?;
    load.go_on().await?;
    let follower = series.follow(&address, &[]).await?;

    store.kill()?;
    series.wait_for_metric("age_seconds", 1.5).await?;
    cluster.kill(leader)?;
    let between = load.go_on().await?;
    cluster.restart(leader)?;
    store.restart()?;
    series.wait_until_stored(load.go_on().await?).await?;

    // A machine without power closes no connection.
    cluster.wait_ready(leader).await?;
    let frozen = cluster.leader().await?;
    let mut calls = load.end();
    cluster.signal(frozen, Signal::STOP)?;
    let other = Client::new(&[&cluster.addresses(frozen % 3 + 1).grpc]);
    let last = wait_for(LIMIT, async || {
        let call = start_workflow(&other).await;
        call.map_err(|error| Error::TimedOut(error.to_string()))
    });
    calls.push(last.await?);
    series
        .wait_until_stored(calls[calls.len() - 1].began_at)
        .await?;
    for id in cluster.ids() {
        cluster.kill(id)?;
    }
    assert_eq!(follower.lines_with("gap").len(), 0);
    assert_eq!(follower.lines_with("backed up").len(), 0);
    drop(follower);

    let (restored, _) = series.restore(&["--until", &text(between)]).await?;
    require_calls(&restored, &calls, between).await?;
    let (restored, _) = series.restore(&[]).await?;
    require_calls(&restored, &calls, calls[calls.len() - 1].began_at).await
}
