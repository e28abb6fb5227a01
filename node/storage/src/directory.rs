//! The data directory of a node. Only one process at a time may use the directory, and it belongs
//! to the same node of the same cluster for good.

mod identity_file;

pub(crate) use identity_file::record_format;

use crate::disk::{Disk, DiskLock};
use crate::state::load_manifest;
use identity_file::{members_text, mend_identity, read_identity, write_identity};
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use uuid::Uuid;

/// The file that the process of a node locks.
pub const LOCK: &str = "LOCK";
/// The file that holds the [`Identity`].
pub const IDENTITY: &str = "IDENTITY";
/// This file exists once the log has held something. An empty log then means that the log was lost.
const LOG_BEGUN: &str = "LOG-BEGUN";

/// The node and the cluster that a data directory belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// Name of the cluster. The cluster's id is created by the first leader and stored in the
    /// state.
    pub cluster_name: String,
    pub node_id: u64,
    /// Random at creation. A node that lost its disk gets a new uuid, so it counts as another node.
    pub node_uuid: Uuid,
    /// The members that the cluster was founded with: `HOST:PORT` by node id. Empty for a node that
    /// joined later.
    pub initial_members: BTreeMap<u64, String>,
}

/// The reason why a data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DirectoryError {
    /// Another process uses the directory.
    #[error("the data directory {} is in use by another process", dir.display())]
    Locked { dir: PathBuf },
    /// The directory belongs to another node or cluster, or was created with other initial members.
    #[error(
        "the data directory {} belongs to {field} {found}, not {wanted}; give this node its own \
         --data-dir, or start it with the values it was created with", dir.display()
    )]
    Foreign {
        dir: PathBuf,
        /// Name of the value that differs.
        field: &'static str,
        /// The value in the directory.
        found: String,
        /// The value that this node was started with.
        wanted: String,
    },
    /// The identity file cannot be read.
    #[error(
        "the file {} is damaged ({what}); restore it from a backup, or remove this node from the \
         cluster (`steadfast cluster remove`) and start one with a new --node-id, an empty \
         --data-dir and --join", file.display()
    )]
    Damaged {
        file: PathBuf,
        /// Description of the damage.
        what: String,
    },
    /// A newer program wrote the directory.
    #[error("the data directory {} cannot be opened: {what}", dir.display())]
    UnknownFormat {
        dir: PathBuf,
        /// The directory's format, and the formats that this program opens.
        what: String,
    },
    /// The node's log is missing, and with it the node's votes and the entries that it has
    /// acknowledged. The node must not return under its id.
    #[error(
        "the log of node {node_id} in {} is missing, empty or without the node's vote, but the \
         node had one: what it had promised is lost, so it must not run under this id again; check \
         the mount and put the log back, or remove the node from the cluster (`steadfast cluster \
         remove --member {node_id}`) and start one with a new --node-id, an empty --data-dir and \
         --join",
        dir.display()
    )]
    LogLost {
        /// The directory of the log.
        dir: PathBuf,
        /// The node that the log belonged to.
        node_id: u64,
    },
    /// The identity has a line break or is too long to be stored.
    #[error("{field} cannot be stored: it has a line break, or is too long")]
    Unstorable { field: &'static str },
    /// The disk returned an error.
    #[error("cannot {what} {}: {source}", path.display())]
    Io {
        /// The operation that failed.
        what: &'static str,
        path: PathBuf,
        source: io::Error,
    },
}

/// A data directory. Locked for this process while this value exists.
#[derive(Debug)]
pub struct Directory {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    identity: Option<Identity>,
    _lock: Box<dyn DiskLock>,
}

/// Records that the log of a directory holds something.
#[derive(Debug, Clone)]
pub struct LogMarker {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
}

impl LogMarker {
    /// Records this durably. Call this only when an entry or a vote is durable and the node is part
    /// of a cluster.
    pub fn set(&self) -> Result<(), DirectoryError> {
        let path = self.dir.join(LOG_BEGUN);
        let exists = self.disk.exists(&path).map_err(failed("read", &path))?;
        if !exists {
            self.disk.create(&path).map_err(failed("create", &path))?;
        }
        self.disk
            .sync_dir(&self.dir)
            .map_err(failed("sync", &self.dir))
    }
}

impl Directory {
    /// Creates the directory when needed, locks it, and reads its identity.
    ///
    /// # Errors
    /// When another process has the lock, the identity is damaged, or the disk fails.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> Result<Directory, DirectoryError> {
        disk.create_dir_all(dir).map_err(failed("create", dir))?;
        let path = dir.join(LOCK);
        let lock = disk.lock(&path).map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => DirectoryError::Locked {
                dir: dir.to_path_buf(),
            },
            _ => failed("lock", &path)(error),
        })?;
        let identity = read_identity(disk.as_ref(), dir)?.map(|(identity, _)| identity);
        Ok(Directory {
            disk,
            dir: dir.to_path_buf(),
            identity,
            _lock: lock,
        })
    }

    /// Returns the identity of the directory, or `None` for a new directory.
    pub fn identity(&self) -> Option<&Identity> {
        self.identity.as_ref()
    }

    /// Assigns a new directory to a node, durably. For a directory with an identity, checks that
    /// the cluster and the node are the same. Also compares the initial members, unless `wanted`
    /// has none. The node's uuid never changes. Returns the valid identity.
    ///
    /// # Errors
    /// When the directory belongs to another node, the log is lost, or the disk fails.
    pub fn establish(&mut self, wanted: Identity) -> Result<&Identity, DirectoryError> {
        match &self.identity {
            Some(found) => {
                self.check(found, &wanted)?;
                self.check_log(found.node_id)?;
                mend_identity(self.disk.as_ref(), &self.dir)?;
            }
            None => self.write_identity(&wanted)?,
        }
        Ok(self.identity.get_or_insert(wanted))
    }

    /// Replaces the identity, durably. Call this only while the directory has never held a vote or
    /// an entry. `wanted` needs a new uuid, because other nodes may have seen the old one.
    ///
    /// # Errors
    /// When the disk fails.
    pub fn reassign(&mut self, wanted: Identity) -> Result<&Identity, DirectoryError> {
        self.write_identity(&wanted)?;
        Ok(self.identity.insert(wanted))
    }

    /// Writes the identity with the format of the state, which a restore has written before.
    fn write_identity(&self, identity: &Identity) -> Result<(), DirectoryError> {
        let (disk, state) = (self.disk.as_ref(), self.state_dir());
        let manifest = load_manifest(disk, &state).map_err(io::Error::other);
        let manifest = manifest.map_err(failed("read", &state))?;
        let format = manifest.unwrap_or_default().format;
        write_identity(disk, &self.dir, identity, format)
    }

    /// Returns a value that can record that the log holds something.
    pub fn log_marker(&self) -> LogMarker {
        LogMarker {
            disk: self.disk.clone(),
            dir: self.dir.clone(),
        }
    }

    /// Returns the error for a node whose log is lost.
    pub fn log_lost(&self, node_id: u64) -> DirectoryError {
        DirectoryError::LogLost {
            dir: self.log_dir(),
            node_id,
        }
    }

    /// Returns whether the log has ever held something while the node was part of a cluster.
    pub fn log_begun(&self) -> Result<bool, DirectoryError> {
        let marker = self.dir.join(LOG_BEGUN);
        self.disk.exists(&marker).map_err(failed("read", &marker))
    }

    fn check_log(&self, node_id: u64) -> Result<(), DirectoryError> {
        if !self.log_begun()? {
            return Ok(());
        }
        let log = self.log_dir();
        let there = self.disk.exists(&log).map_err(failed("read", &log))?;
        let files = if there {
            self.disk.list(&log).map_err(failed("list", &log))?
        } else {
            Vec::new()
        };
        if files.is_empty() {
            return Err(self.log_lost(node_id));
        }
        Ok(())
    }

    pub fn path(&self) -> &Path {
        &self.dir
    }

    /// Returns the directory of the log.
    pub fn log_dir(&self) -> PathBuf {
        log_dir(&self.dir)
    }

    /// Returns the directory of the state.
    pub fn state_dir(&self) -> PathBuf {
        state_dir(&self.dir)
    }

    fn check(&self, found: &Identity, wanted: &Identity) -> Result<(), DirectoryError> {
        let members = !wanted.initial_members.is_empty();
        let fields = [
            (
                "cluster name",
                found.cluster_name.clone(),
                wanted.cluster_name.clone(),
                true,
            ),
            (
                "node",
                found.node_id.to_string(),
                wanted.node_id.to_string(),
                true,
            ),
            (
                "initial members",
                members_text(found),
                members_text(wanted),
                members,
            ),
        ];
        for (field, found, wanted, counts) in fields {
            if counts && found != wanted {
                return Err(DirectoryError::Foreign {
                    dir: self.dir.clone(),
                    field,
                    found,
                    wanted,
                });
            }
        }
        Ok(())
    }
}

/// Returns the directory of the log in a data directory.
pub fn log_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("log")
}

/// Returns the directory of the state in a data directory.
pub fn state_dir(data_dir: &Path) -> PathBuf {
    data_dir.join("state")
}

fn failed(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> DirectoryError {
    move |source| DirectoryError::Io {
        what,
        path: path.to_path_buf(),
        source,
    }
}
