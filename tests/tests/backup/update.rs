//! Updates the backup of a running cluster.

use super::clients;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use steadfast_proto::internal::admin::v1::BackupRequest;
use steadfast_storage::state::BackupWriter;
use steadfast_tests::Error;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::{Answer, steadfast};
use tonic::Code;

async fn update(cluster: &Cluster, ids: &[u64], out: &Path) -> Result<Answer, Error> {
    let address = |id: &u64| cluster.addresses(*id).grpc.as_str();
    let addresses: Vec<&str> = ids.iter().map(address).collect();
    let address = format!("--address={}", addresses.join(","));
    let out = format!("--out={}", out.display());
    steadfast(&["backup", "--update", "--output=json", &address, &out]).await
}

async fn updated(cluster: &Cluster, ids: &[u64], out: &Path) -> Result<Value, Error> {
    update(cluster, ids, out).await?.succeeded()?.json()
}

/// Turns a backup into one that was interrupted in the middle of its longest file. Returns the path
/// of that file.
fn interrupt(backup: &Path) -> Result<PathBuf, Error> {
    let mut longest = (Vec::new(), PathBuf::new());
    for file in fs::read_dir(backup)?.flatten() {
        let name = file.file_name().to_string_lossy().into_owned();
        if name.starts_with("base-") || name.starts_with("delta-") {
            let staged = backup.join(format!("{name}.staged"));
            fs::rename(file.path(), &staged)?;
            let bytes = fs::read(&staged)?;
            if bytes.len() > longest.0.len() {
                longest = (bytes, staged);
            }
        }
    }
    fs::remove_file(backup.join("MANIFEST"))?;
    fs::remove_file(backup.join("BACKUP.json"))?;
    let (bytes, path) = longest;
    fs::write(&path, &bytes[..bytes.len() / 2])?;
    Ok(path)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_updated_backup_reuses_its_files_and_restores_the_newer_state() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let (client, backup) = (clients(&cluster), cluster.folder().join("backup"));
    // The first file is by far the longest, so no merge of small files replaces it.
    let mut runs = Vec::new();
    for number in 0..100 {
        let id = format!("early-{number}");
        runs.push((client.start("load", &id, "nobody", &[]).await?, id));
    }
    let first = updated(&cluster, &[2], &backup).await?;
    assert_eq!(first["sent_bytes"], first["bytes"]);

    let late = client.start("load", "late", "nobody", &[]).await?;
    runs.push((late, "late".to_owned()));
    let second = updated(&cluster, &[1, 2, 3], &backup).await?;
    assert_eq!(second["node_id"], 2, "the same node is asked");
    let (sent, whole) = (second["sent_bytes"].as_u64(), second["bytes"].as_u64());
    assert!(Some(0) < sent && sent < whole, "{second}");

    for id in 1..=3 {
        cluster.kill(id)?;
    }
    let out = cluster.folder().join("restored");
    cluster.restore(&backup, &out).await?;
    for id in 1..=3 {
        cluster.move_data_dir(id, out.join(format!("node-{id}")));
        cluster.restart(id)?;
    }
    for id in 1..=3 {
        cluster.wait_ready(id).await?;
    }
    for (run_id, id) in &runs {
        client.history(id, run_id).await?;
    }

    let manifest = fs::read(backup.join("MANIFEST"))?;
    let line = update(&cluster, &[1], &backup).await?.refused()?;
    assert!(line.contains("a backup of another cluster"), "{line}");
    // The backup of an older program names its cluster only in the summary.
    fs::remove_file(backup.join("ORIGIN.json"))?;
    let line = update(&cluster, &[1], &backup).await?.refused()?;
    assert!(line.contains("a backup of another cluster"), "{line}");
    fs::remove_file(backup.join("BACKUP.json"))?;
    let line = update(&cluster, &[1], &backup).await?.refused()?;
    assert!(line.contains("an unknown cluster"), "{line}");
    assert_eq!(fs::read(backup.join("MANIFEST"))?, manifest);
    Ok(())
}

#[tokio::test]
async fn an_interrupted_backup_continues_even_if_its_bytes_are_damaged() -> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    let backup = cluster.folder().join("backup");
    updated(&cluster, &[1], &backup).await?;
    interrupt(&backup)?;
    let made = updated(&cluster, &[1], &backup).await?;
    assert!(
        made["sent_bytes"].as_u64() < made["bytes"].as_u64(),
        "{made}"
    );

    fs::write(interrupt(&backup)?, "damage")?;
    updated(&cluster, &[1], &backup).await?;
    let out = cluster.folder().join("restored");
    cluster.restore(&backup, &out).await?;
    Ok(())
}

#[tokio::test]
async fn a_backup_request_with_too_many_files_is_refused() -> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    updated(&cluster, &[1], &cluster.folder().join("backup")).await?;
    let request = |files: usize| BackupRequest {
        held: (0..files).map(|n| (format!("{n:0100}"), 1)).collect(),
        ..BackupRequest::default()
    };
    let (mut admin, limit) = (cluster.admin(1).await?, BackupWriter::MAX_HELD_FILES);
    let refused = admin.backup(request(limit + 1)).await.err();
    assert_eq!(
        refused.map(|status| status.code()),
        Some(Code::InvalidArgument)
    );
    admin.backup(request(limit)).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_sends_a_damaged_file_stops_and_names_it() -> Result<(), Error> {
    let mut cluster = Cluster::start(1).await?;
    updated(&cluster, &[1], &cluster.folder().join("first")).await?;
    for file in fs::read_dir(cluster.data_dir(1).join("state"))?.flatten() {
        if file.file_name().to_string_lossy().starts_with("delta-") {
            let mut bytes = fs::read(file.path())?;
            bytes[0] ^= 1;
            fs::write(file.path(), bytes)?;
        }
    }
    let answer = update(&cluster, &[1], &cluster.folder().join("second")).await?;
    assert_eq!(answer.code, Some(1), "{answer:?}");
    let (code, output) = cluster.wait_for_end(1).await?;
    assert_eq!(code, Some(1), "{output}");
    assert!(output.contains("is damaged"), "{output}");
    Ok(())
}
