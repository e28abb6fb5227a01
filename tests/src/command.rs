//! Runs the commands of the binary under test, as an operator would type them.

use crate::cluster::{Cluster, binary};
use crate::{Error, wait_for};
use serde_json::Value;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use steadfast_test_nodes::{restore, restore_from_data_dir};

/// The output and the exit code of a command.
#[derive(Debug)]
pub struct Answer {
    /// Standard output.
    pub out: String,
    /// Standard error.
    pub err: String,
    /// The exit code; `None` when a signal ended the command.
    pub code: Option<i32>,
}

impl Answer {
    /// Parses standard output as JSON.
    ///
    /// # Errors
    /// [`Error::Program`] with both outputs when it is no JSON.
    pub fn json(&self) -> Result<Value, Error> {
        serde_json::from_str(&self.out)
            .map_err(|error| Error::Program(format!("{error}: {} {}", self.out, self.err)))
    }

    /// Returns the answer if the command has succeeded.
    ///
    /// # Errors
    /// [`Error::Program`] with both outputs.
    pub fn succeeded(self) -> Result<Self, Error> {
        match self.code {
            Some(0) => Ok(self),
            _ => Err(Error::Program(format!("{self:?}"))),
        }
    }

    /// Returns the only line on standard error if the command has failed.
    ///
    /// # Errors
    /// [`Error::Program`] when the command has succeeded, or has not printed exactly one line.
    pub fn refused(self) -> Result<String, Error> {
        let lines = self
            .err
            .lines()
            .filter(|line| line.starts_with("steadfast:"));
        match (self.code, lines.collect::<Vec<_>>().as_slice()) {
            (Some(1 | 2), [line]) => Ok((*line).to_owned()),
            _ => Err(Error::Program(format!("{self:?}"))),
        }
    }
}

/// Runs `steadfast …` to its end.
///
/// # Errors
/// [`Error`] when the command cannot be run.
pub async fn steadfast(args: &[&str]) -> Result<Answer, Error> {
    let mut command = Command::new(binary()?);
    command.args(args);
    let output = tokio::task::spawn_blocking(move || command.output())
        .await
        .map_err(|error| Error::Program(error.to_string()))?
        .map_err(|error| Error::Io("steadfast".into(), error))?;
    Ok(Answer {
        out: String::from_utf8_lossy(&output.stdout).into_owned(),
        err: String::from_utf8_lossy(&output.stderr).into_owned(),
        code: output.status.code(),
    })
}

/// Repeats a command until it succeeds, because an election or another change may be in progress.
///
/// # Errors
/// [`Error::TimedOut`] with the last answer.
pub async fn steadfast_until_done(args: &[&str], limit: Duration) -> Result<Answer, Error> {
    wait_for(limit, async || {
        let answer = steadfast(args).await?;
        match answer.code {
            Some(0) => Ok(answer),
            _ => Err(Error::TimedOut(format!("{args:?}: {answer:?}"))),
        }
    })
    .await
}

impl Cluster {
    /// Runs `steadfast restore --from-data-dir` for this cluster's addresses.
    ///
    /// # Errors
    /// [`Error`] when the command cannot be run.
    pub async fn restore_from_data_dir(
        &self,
        dir: &Path,
        fenced: &[u64],
        out: &Path,
    ) -> Result<Answer, Error> {
        let nodes: Vec<_> = self.nodes().collect();
        let command = restore_from_data_dir("test", dir, fenced, out, &nodes);
        steadfast(&command.iter().map(String::as_str).collect::<Vec<_>>()).await
    }

    /// Creates the data directories of a new cluster from a backup, for this cluster's addresses.
    ///
    /// # Errors
    /// [`Error`] when the command fails.
    pub async fn restore(&self, backup: &Path, out: &Path) -> Result<Value, Error> {
        let nodes: Vec<_> = self.nodes().collect();
        let mut command = restore("test", backup, out, &nodes);
        command.extend(["--output", "json"].map(str::to_owned));
        let command: Vec<&str> = command.iter().map(String::as_str).collect();
        steadfast(&command).await?.succeeded()?.json()
    }
}
