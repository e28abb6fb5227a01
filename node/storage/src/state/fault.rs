//! Errors of the state on disk.

use super::record::DecodeError;
use std::io;
use std::path::{Path, PathBuf};

/// The index has failed. The files answer until the keeper has built a new one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the index of the state failed: {0}")]
pub struct IndexError(pub String);

/// An error while opening, writing or installing the files of the state.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    /// A file is missing, truncated or changed. The node must not run with it.
    #[error(
        "state file {} is damaged: {what}; a node heals it from another member when it starts. \
         If it finds none, name one with --join. If there is none, check that the whole data \
         directory was copied and is mounted, and only then restore a backup", file.display()
    )]
    Damaged {
        file: PathBuf,
        /// Description of the damage.
        what: String,
    },
    /// The disk returned an error.
    #[error("cannot {what} {}: {source}", path.display())]
    Io {
        /// The operation that failed.
        what: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// The files from a peer do not match their manifest, or the manifest is invalid.
    #[error("the received state is not usable: {0}")]
    Staged(String),
    /// The backup cannot be written, or the directory has no valid backup.
    #[error("the backup in {} cannot be used: {what}", dir.display())]
    Backup {
        dir: PathBuf,
        /// The reason.
        what: String,
    },
}

impl StateError {
    /// Returns whether another node's files can mend this error.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. })
    }

    pub(crate) fn backup(dir: &Path, what: impl Into<String>) -> Self {
        Self::Backup {
            dir: dir.to_path_buf(),
            what: what.into(),
        }
    }

    pub(crate) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |source| Self::Io {
            what,
            path: path.to_path_buf(),
            source,
        }
    }

    pub(crate) fn damaged(file: &Path, what: impl Into<String>) -> Self {
        Self::Damaged {
            file: file.to_path_buf(),
            what: what.into(),
        }
    }
}

/// An error while reading the state.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StateFault {
    /// The value of a key cannot be decoded.
    #[error("the record under key {key:02x?} cannot be decoded: {source}")]
    Undecodable {
        key: Vec<u8>,
        /// The reason.
        source: DecodeError,
    },
    /// A state file is damaged, or the disk has failed. The keeper ends with the same error.
    #[error("{0}")]
    Unreadable(String),
}
