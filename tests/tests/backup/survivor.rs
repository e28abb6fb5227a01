//! Restores a cluster from the only disk that is left.

use super::{check_claims_are_void, claim_tasks, clients};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use steadfast_tests::Error;
use steadfast_tests::cluster::{Cluster, binary};
use steadfast_tests::command::steadfast;
use steadfast_tests::program::Program;

/// Returns the bytes of all files below a folder.
fn contents(folder: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>, Error> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(contents(&path)?);
        } else {
            files.insert(path.clone(), std::fs::read(&path)?);
        }
    }
    Ok(files)
}

/// Gives each command that `restore` has printed to a shell.
fn start_as_printed(printed: &str) -> Result<Vec<Program>, Error> {
    let start = |options: &str| {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("exec \"$0\" {options}")]);
        Program::start("a restored node", shell.arg(binary()?))
    };
    let lines = printed.lines();
    lines
        .filter_map(|line| line.strip_prefix("  steadfast "))
        .map(start)
        .collect()
}

#[tokio::test]
async fn one_follower_restores_its_whole_log_and_the_printed_commands_work() -> Result<(), Error> {
    let mut cluster = Cluster::start(3).await?;
    let client = clients(&cluster);
    let claims = claim_tasks(&client).await?;
    let leader = cluster.leader().await?;
    let (lost, survivor) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    // From here on, every commit needs the survivor.
    cluster.kill(lost)?;
    let last = client.start("load", "last", "nobody", &[]).await?;
    cluster.kill(survivor)?;
    cluster.kill(leader)?;

    let (dir, out) = (
        cluster.data_dir(survivor),
        cluster.folder().join("Ann's nodes"),
    );
    let before = contents(&dir)?;
    let line = cluster
        .restore_from_data_dir(&dir, &[lost], &out)
        .await?
        .refused()?;
    let fence = format!("--i-have-fenced {},{}", lost.min(leader), lost.max(leader));
    assert!(line.ends_with(&fence), "{line}");
    let restored = cluster
        .restore_from_data_dir(&dir, &[lost, leader], &out)
        .await?
        .succeeded()?;
    assert!(contents(&dir)? == before, "the survivor's files changed");
    assert_eq!(std::fs::read_dir(&out)?.count(), 3);

    let dir = dir.display().to_string();
    let inspected = steadfast(&["inspect", "--output", "json", "--data-dir", &dir])
        .await?
        .json()?;
    let log = &inspected["log"];
    assert!(log["committed"].as_u64() < log["last"].as_u64(), "{log}");
    let whole = format!("at log entry {};", log["last"]);
    assert!(restored.out.contains(&whole), "{log}: {restored:?}");

    let _nodes = start_as_printed(&restored.out)?;
    for id in 1..=3 {
        cluster.wait_ready(id).await?;
    }
    assert_eq!(client.history("last", &last).await?.len(), 2);
    check_claims_are_void(&client, &claims).await
}

#[tokio::test]
async fn a_directory_that_is_in_use_or_incomplete_is_refused() -> Result<(), Error> {
    let mut cluster = Cluster::start(1).await?;
    let (dir, out) = (cluster.data_dir(1), cluster.folder().join("out"));
    let refuses = async |cluster: &Cluster, dir: &Path, out: &Path, why: &str| {
        let line = cluster
            .restore_from_data_dir(dir, &[], out)
            .await?
            .refused()?;
        assert!(line.contains(why), "{line}");
        Ok::<(), Error>(())
    };
    refuses(&cluster, &dir, &out, "stop the node first").await?;
    cluster.kill(1)?;
    refuses(
        &cluster,
        cluster.folder(),
        &out,
        "not a node's data directory",
    )
    .await?;
    refuses(&cluster, &dir, &dir.join("new"), "--out lies inside").await?;
    let as_backup = cluster.restore(&dir, &out).await;
    assert!(
        format!("{as_backup:?}").contains("use --from-data-dir"),
        "{as_backup:?}"
    );
    std::fs::remove_dir_all(dir.join("log"))?;
    refuses(&cluster, &dir, &out, "its log is missing").await?;
    assert_eq!(std::fs::read_dir(&out)?.count(), 0);
    Ok(())
}
