//! Errors of the log.

use std::io;
use std::path::{Path, PathBuf};

/// The reason why the log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The disk returned an error.
    #[error("cannot {what} {}: {source}", path.display())]
    Io {
        /// The operation that failed.
        what: &'static str,
        path: PathBuf,
        source: io::Error,
    },
    /// Bytes that were durable have changed.
    #[error(
        "log file {} is damaged at byte {offset}: {what}; do not repair it: a node heals it from a \
         majority of other voters when it starts. If it finds none, name one with --join. If \
         there is none, restore a backup", file.display()
    )]
    Damaged {
        file: PathBuf,
        /// Offset of the first bad record.
        offset: u64,
        /// Description of the damage.
        what: String,
    },
    /// A file of the log is missing.
    #[error(
        "log file {} is missing; a node heals it from a majority of other voters when it starts. \
         If there is none, check that the whole data directory was copied and is mounted, and only \
         then restore a backup", file.display()
    )]
    Missing {
        /// The missing file.
        file: PathBuf,
    },
    /// The first segment file cannot be created.
    #[error(transparent)]
    Create(#[from] LogFault),
}

/// An error that broke the log while it was in use.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogFault {
    /// The disk failed. After a failed write or sync, the contents of the disk are unknown.
    #[error("cannot {what} log file {}: {message}", path.display())]
    Io {
        /// The operation that failed.
        what: &'static str,
        path: PathBuf,
        /// Whether the disk is full.
        full: bool,
        message: String,
    },
    /// The bytes of an entry on disk have changed.
    #[error("log file {} is damaged at byte {offset}: {what}", file.display())]
    Damaged {
        file: PathBuf,
        /// Offset of the record.
        offset: u64,
        /// Description of the damage.
        what: String,
    },
    /// An append exceeded the size limit. The log has not changed and remains usable.
    #[error("an append of {bytes} bytes is larger than {limit} bytes")]
    TooLarge {
        /// Payload bytes of the append.
        bytes: u64,
        /// Limit in bytes.
        limit: u64,
    },
    /// The writer was dropped, because the process is ending.
    #[error("the log's writer has ended")]
    WriterEnded,
}

impl LogError {
    /// Returns whether the other nodes can mend this error.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged { .. } | Self::Missing { .. })
    }

    pub(super) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> LogError {
        move |source| LogError::Io {
            what,
            path: path.to_path_buf(),
            source,
        }
    }

    pub(super) fn damaged(file: &Path, offset: u64, what: impl Into<String>) -> LogError {
        LogError::Damaged {
            file: file.to_path_buf(),
            offset,
            what: what.into(),
        }
    }
}

impl LogFault {
    pub(super) fn of_read(path: &Path, offset: u64) -> impl FnOnce(io::Error) -> LogFault {
        move |error| match crate::damage::is_bad_block(&error) {
            true => LogFault::Damaged {
                file: path.to_path_buf(),
                offset,
                what: error.to_string(),
            },
            false => LogFault::io("read", path)(error),
        }
    }

    pub(super) fn io(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> LogFault {
        move |error| LogFault::Io {
            what,
            path: path.to_path_buf(),
            full: error.kind() == io::ErrorKind::StorageFull,
            message: error.to_string(),
        }
    }
}
