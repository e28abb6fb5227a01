//! The harness of the black-box tests: real node processes on loopback, official SDKs as clients,
//! a payments server, and a plain client of the wire.
//!
//! Everything has a time limit. The harness ends each process that it started by its pid, and keeps
//! its files in a temporary folder that is shown when a test fails.

pub mod client;
pub mod cluster;
pub mod command;
pub mod everything;
pub mod front_door;
pub mod golden;
pub mod payments;
pub mod program;
pub mod receiver;
pub mod sdk;
pub mod sdk_settings;
pub mod shop;
pub mod skipped;

use std::time::{Duration, Instant};

/// Errors from outside a test's own assertions.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// An operation on a file, a process or a socket failed.
    #[error("{0}: {1}")]
    Io(String, #[source] std::io::Error),
    /// A call was answered with an error.
    #[error("{0}")]
    Call(Box<tonic::Status>),
    /// Something did not happen in time. Holds what, and what was seen instead.
    #[error("timed out: {0}")]
    TimedOut(String),
    /// A program ended, or printed something unexpected.
    #[error("{0}")]
    Program(String),
}

impl From<tonic::Status> for Error {
    fn from(status: tonic::Status) -> Self {
        Self::Call(Box::new(status))
    }
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        match error.kind() {
            std::io::ErrorKind::TimedOut => Self::TimedOut(error.to_string()),
            _ => Self::Program(error.to_string()),
        }
    }
}

/// Calls `look` again while it fails with [`Error::TimedOut`]. The error shows the last state.
///
/// # Errors
/// The error of the last look, [`Error::TimedOut`] after the limit.
pub async fn wait_for<T>(
    limit: Duration,
    mut look: impl AsyncFnMut() -> Result<T, Error>,
) -> Result<T, Error> {
    let deadline = Instant::now() + limit;
    loop {
        match look().await {
            Err(Error::TimedOut(_)) if Instant::now() < deadline => {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            ended => return ended,
        }
    }
}

/// Adds the failed operation to an I/O error.
pub fn io(what: impl Into<String>) -> impl FnOnce(std::io::Error) -> Error {
    let what = what.into();
    move |error| Error::Io(what, error)
}
