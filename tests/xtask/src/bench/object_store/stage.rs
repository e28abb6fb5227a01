//! The folder, the store, the clusters and the commands of one part.

use super::super::cluster::{self, Cluster};
use super::super::{To, sampled};
use crate::target_dir;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use steadfast_test_nodes::{Process, S3Server};

pub(super) const PACK_INTERVAL: &str = "steadfast.packInterval";
const LOCAL_RETENTION: &str = "steadfast.historyLocalRetention";
const FOLLOW_LIMIT: Duration = Duration::from_secs(60);
/// The folder on which a part may mount a file system.
pub(super) const DISK: &str = "disk";

/// A folder that is removed at the end of a part.
pub(super) struct Stage {
    folder: PathBuf,
    pub(super) quick: bool,
}

impl Stage {
    pub(super) fn new(quick: bool) -> Result<Self, String> {
        let folder = target_dir().join("bench-object-store");
        // An interrupted run leaves its files.
        clear(&folder);
        std::fs::create_dir_all(folder.join(DISK)).map_err(text)?;
        Ok(Self { folder, quick })
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Returns the size of a full run, or that of a quick one.
    pub(super) fn size(&self, full: u64, quick: u64) -> u64 {
        if self.quick { quick } else { full }
    }

    pub(super) fn s3(&self) -> Result<S3Server, String> {
        if !S3Server::is_installed() {
            return Err(S3Server::MISSING.into());
        }
        S3Server::start(&self.path("s3")).map_err(text)
    }

    /// Starts a cluster that has no store.
    pub(super) fn plain(&self, name: &str) -> Result<Cluster, String> {
        Cluster::of(cluster::program(), self.path(name))
    }

    /// Starts a cluster that moves each closed run to the S3 server with its next pack.
    pub(super) fn moving(&self, name: &str, nodes: u32, s3: &S3Server) -> Result<Cluster, String> {
        moving(self.path(name), nodes, &s3.url(name), &s3.variables())
    }
}

impl Drop for Stage {
    fn drop(&mut self) {
        clear(&self.folder);
    }
}

/// Both steps fail if there is nothing to clear.
fn clear(folder: &Path) {
    let mut umount = Command::new("umount");
    umount.arg(folder.join(DISK)).stderr(Stdio::null());
    umount.status().ok();
    std::fs::remove_dir_all(folder).ok();
}

pub(super) fn moving(
    dir: PathBuf,
    nodes: u32,
    url: &str,
    variables: &[(String, String)],
) -> Result<Cluster, String> {
    let options = ["--nodes", &nodes.to_string(), "--object-store", url];
    let cluster = Cluster::with_variables(dir, &options, variables)?;
    cluster.set_config(LOCAL_RETENTION, r#""0s""#)?;
    Ok(cluster)
}

/// Has the last pack written although it is not full, and waits until this many runs have moved.
pub(super) fn move_rest(cluster: &Cluster, runs: u64) -> Result<(), String> {
    cluster.set_config(PACK_INTERVAL, r#""0s""#)?;
    let nodes = cluster.nodes()?;
    sampled::wait_for(&format!("the packs of {runs} runs"), || {
        Ok(sampled::sum(&nodes, "steadfast_packed_runs_total")? >= runs)
    })?;
    // Later mutations drop the local records.
    sampled::wait_until_idle(&cluster.leader()?)
}

/// Starts `steadfast backup --follow`, and waits until its series can be restored.
pub(super) fn follow(cluster: &Cluster, s3: &S3Server, url: &str) -> Result<Process, String> {
    let mut command = Command::new(cluster::program());
    command
        .args(["backup", "--follow", "--into", url])
        .args(["--address", &cluster.addresses()])
        .envs(s3.variables());
    let mut follower = Process::start("the follower", &mut command).map_err(text)?;
    let ready = follower.wait_for_line("following cluster", FOLLOW_LIMIT);
    ready.map_err(text)?;
    Ok(follower)
}

/// Returns `steadfast bench --known ACTION` for a cluster's leader.
pub(super) fn known(cluster: &Cluster, action: &str, options: &str) -> Result<Command, String> {
    Ok(known_at(&cluster.address(To::Leader)?, action, options))
}

pub(super) fn known_at(address: &str, action: &str, options: &str) -> Command {
    let mut command = Command::new(cluster::program());
    command.args(["bench", "--address", address, "--known", action]);
    command.args(options.split(' '));
    command
}

pub(super) fn text(error: io::Error) -> String {
    error.to_string()
}
