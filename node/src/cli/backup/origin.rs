//! Notes which cluster and node a backup comes from, so that an update can check and reuse it.

use crate::cli::Failure;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;
use steadfast_proto::internal::admin::v1::BackupHead;
use steadfast_sdk::client::ConnectOptions;

/// Written before the first state file, so an interrupted backup has it too.
pub(super) const ORIGIN: &str = "ORIGIN.json";
/// The file with the summary of a finished backup. A restore does not need it.
pub(super) const SUMMARY: &str = "BACKUP.json";

/// The node that sent the newest files in a folder.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub(super) struct Origin {
    pub(super) cluster_id: String,
    pub(super) node_id: u64,
    /// Older programs did not note this.
    #[serde(default)]
    pub(super) access: Access,
    /// The command's clock before the mark. The backup needs the packs that were in use since then.
    pub(super) begun_unix_ms: Option<i64>,
}

/// How the command reached that node. A restore infers the cluster's protection from it.
#[derive(Debug, Clone, Copy, Default, serde::Serialize, serde::Deserialize)]
pub(crate) struct Access {
    pub(crate) used_tls: bool,
    pub(crate) used_certificate: bool,
    pub(crate) used_key: bool,
}

impl Access {
    pub(super) fn of(options: &ConnectOptions) -> Self {
        Self {
            used_tls: options.tls.is_some(),
            used_certificate: options.tls.iter().any(|tls| tls.certificate.is_some()),
            used_key: options.api_key.is_some(),
        }
    }
}

pub(crate) fn access_of(backup: &Path) -> Access {
    Origin::read(backup)
        .map(|origin| origin.access)
        .unwrap_or_default()
}

impl Origin {
    pub(super) fn of(head: &BackupHead, access: Access, begun_unix_ms: i64) -> Self {
        Self {
            cluster_id: head.cluster_id.clone(),
            node_id: head.node_id,
            access,
            begun_unix_ms: Some(begun_unix_ms),
        }
    }

    /// Reads the origin of a folder. The backups of older programs name it only in their summary.
    pub(super) fn read(out: &Path) -> Option<Self> {
        let read = |name: &str| serde_json::from_slice(&fs::read(out.join(name)).ok()?).ok();
        read(ORIGIN).or_else(|| read(SUMMARY))
    }

    pub(super) fn write(&self, out: &Path) -> Result<(), Failure> {
        let json = serde_json::to_string(self).map_err(Failure::failed)?;
        replace_file(out, ORIGIN, &json)
    }
}

/// Refuses a folder with a backup that is not of this cluster, or may not be.
pub(super) fn check_cluster(out: &Path, finished: bool, cluster_id: &str) -> Result<(), Failure> {
    let what = match Origin::read(out) {
        Some(origin) if origin.cluster_id == cluster_id => return Ok(()),
        None if !finished => return Ok(()),
        Some(origin) => format!("another cluster, {}", origin.cluster_id),
        None => format!("an unknown cluster, because {SUMMARY} is missing or damaged"),
    };
    Err(Failure::failed(format!(
        "{} holds a backup of {what}; choose another folder",
        out.display()
    )))
}

/// Writes a line into a file. A power cut leaves the old or the new file.
pub(super) fn replace_file(out: &Path, name: &str, line: &str) -> Result<(), Failure> {
    let (new, path) = (out.join(format!("{name}.new")), out.join(name));
    let replace = || -> io::Result<()> {
        let mut file = File::create(&new)?;
        writeln!(file, "{line}")?;
        file.sync_data()?;
        fs::rename(&new, &path)?;
        File::open(out)?.sync_all()
    };
    replace().map_err(|error| Failure::failed(format!("{}: {error}", path.display())))
}
