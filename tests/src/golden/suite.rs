//! Runs the runner of a suite, with a time limit.

use super::moved::Moving;
use super::outcome::{self, Outcome, Outcomes};
use crate::program::Program;
use crate::{Error, io};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// Limit of a suite. It takes one to three minutes, so a longer run hangs.
const LIMIT: Duration = Duration::from_mins(15);

/// A folder with a runner, `run.py`.
#[derive(Debug, Clone)]
pub struct Suite {
    /// `histories` or `probes`.
    pub name: String,
    /// The folder of the suite.
    pub folder: PathBuf,
    /// A Python interpreter with the official SDK and grpcio.
    pub python: PathBuf,
}

impl Suite {
    /// Returns a suite below the folder `golden`.
    ///
    /// # Errors
    /// [`Error::Program`] when the folder lacks the suite.
    pub fn open(golden: &Path, name: &str, python: &Path) -> Result<Self, Error> {
        let folder = golden.join(name);
        if !folder.join("run.py").is_file() {
            let why = format!(
                "the suite {name} is missing: {} has no run.py",
                folder.display()
            );
            return Err(Error::Program(why));
        }
        Ok(Self {
            name: name.to_owned(),
            folder,
            python: python.to_owned(),
        })
    }

    /// Returns the names that match the patterns and have a recording. Without patterns, all names
    /// match.
    ///
    /// # Errors
    /// [`Error`] when the runner can't be started, or a file of recordings can't be read.
    pub async fn names(&self, patterns: &[String]) -> Result<Vec<String>, Error> {
        let args: Vec<String> = std::iter::once("--list".to_owned())
            .chain(patterns.iter().cloned())
            .collect();
        let (lines, code) = self.run(&args, None).await?;
        // The exit code 2 means that nothing matches.
        if !matches!(code, Some(0 | 2)) {
            return Err(self.runner_error(&lines, code));
        }
        let mut names = Vec::new();
        let mut recorded = Recorded::default();
        for line in lines {
            // A line is `name: what it shows`, `group/name`, or text for people.
            let name = line
                .split(": ")
                .next()
                .unwrap_or_default()
                .trim_end_matches(':');
            if !name.is_empty()
                && !name.contains(' ')
                && recorded.has_recording(&self.folder, name)?
            {
                names.push(format!("{}/{name}", self.name));
            }
        }
        if names.is_empty() && patterns.is_empty() {
            return Err(Error::Program(format!("the suite {} is empty", self.name)));
        }
        Ok(names)
    }

    /// Plays the scenarios with these names, each once.
    ///
    /// # Errors
    /// [`Error`] when the runner can't be started, hangs, or prints nothing.
    pub async fn play(
        &self,
        address: &str,
        names: &[String],
        moving: Option<&Moving>,
    ) -> Result<Outcomes, Error> {
        if names.is_empty() {
            return Ok(Outcomes::new());
        }
        let prefix = format!("{}/", self.name);
        let patterns = names.iter().filter_map(|name| name.strip_prefix(&prefix));
        let mut args = vec!["--address".to_owned(), address.to_owned()];
        // A pattern also matches parts of names. Additional scenarios do no harm.
        args.extend(patterns.map(str::to_owned));
        let (lines, code) = self.run(&args, moving).await?;
        let mut outcomes = outcome::read(&self.name, &lines);
        // The exit code 1 means that some scenarios failed.
        if matches!(code, Some(0 | 1)) && !outcomes.is_empty() {
            let silent = || Outcome::Failed("  the runner printed no result\n".to_owned());
            let result =
                |name: &String| (name.clone(), outcomes.remove(name).unwrap_or_else(silent));
            return Ok(names.iter().map(result).collect());
        }
        Err(self.runner_error(&lines, code))
    }

    fn runner_error(&self, lines: &[String], code: Option<i32>) -> Error {
        let last = lines.len().saturating_sub(40);
        Error::Program(format!(
            "{}'s runner ended with {code:?}:\n{}",
            self.name,
            lines[last..].join("\n")
        ))
    }

    async fn run(
        &self,
        args: &[String],
        moving: Option<&Moving>,
    ) -> Result<(Vec<String>, Option<i32>), Error> {
        let mut command = Command::new(&self.python);
        if let Some(moving) = moving {
            moving.drive(&mut command);
        }
        command
            .arg("run.py")
            .args(args)
            .current_dir(&self.folder)
            // The suites may be on a read-only disk.
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .env("PYTHONUNBUFFERED", "1");
        let mut runner = Program::start(&self.name, &mut command)?;
        let ended = runner.wait(LIMIT).await;
        let lines = match ended {
            Ok(_) => runner.lines_to_end(),
            Err(_) => runner.lines(),
        };
        let status = ended.map_err(|error| {
            let last = lines.len().saturating_sub(20);
            Error::TimedOut(format!("{error}:\n{}", lines[last..].join("\n")))
        })?;
        Ok((lines, status.code()))
    }
}

/// The recordings of the groups that were used so far.
#[derive(Debug, Default)]
struct Recorded(BTreeMap<String, serde_json::Value>);

impl Recorded {
    /// Returns whether a name has a recording. Scenarios always have one; `group/probe` has one if
    /// the group's file contains it.
    fn has_recording(&mut self, folder: &Path, name: &str) -> Result<bool, Error> {
        let Some((group, probe)) = name.split_once('/') else {
            return Ok(true);
        };
        if !self.0.contains_key(group) {
            let path = folder.join("expected").join(format!("{group}.json"));
            let bytes = std::fs::read(&path).map_err(io(path.display().to_string()))?;
            let value = serde_json::from_slice(&bytes)
                .map_err(|error| Error::Program(format!("{}: {error}", path.display())))?;
            self.0.insert(group.to_owned(), value);
        }
        Ok(self
            .0
            .get(group)
            .is_some_and(|group| group.get(probe).is_some()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a suite whose runner is a shell script.
    fn suite(golden: &Path, script: &str) -> Suite {
        std::fs::create_dir(golden.join("s")).unwrap();
        std::fs::write(golden.join("s/run.py"), script).unwrap();
        Suite::open(golden, "s", Path::new("sh")).unwrap()
    }

    #[test]
    fn a_missing_suite_is_an_error() {
        let golden = tempfile::tempdir().unwrap();
        let error = Suite::open(golden.path(), "probes", Path::new("sh")).unwrap_err();
        assert!(error.to_string().contains("probes is missing"), "{error}");
    }

    #[tokio::test]
    async fn a_case_that_the_runner_leaves_out_fails() {
        let golden = tempfile::tempdir().unwrap();
        let suite = suite(golden.path(), "echo ok a; exit 1");
        let outcomes = suite
            .play("", &["s/a", "s/b"].map(str::to_owned), None)
            .await
            .unwrap();
        assert_eq!(outcomes["s/a"], Outcome::Passed);
        assert_ne!(outcomes["s/b"], Outcome::Passed);
    }
}
