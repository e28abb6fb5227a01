//! Plays the suites on nodes whose closed histories move to an object store at once.

use crate::{Error, io};
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// A folder as the store, and the driver that waits for the move of each run before its read.
#[derive(Debug)]
pub struct Moving {
    driver: PathBuf,
    folder: TempDir,
}

impl Moving {
    pub fn new(driver: &Path) -> Result<Self, Error> {
        let folder = tempfile::tempdir().map_err(io("temporary folder"))?;
        std::fs::create_dir(folder.path().join("store")).map_err(io("the store"))?;
        let driver = driver.to_owned();
        Ok(Self { driver, folder })
    }

    /// Returns the options of each node.
    #[must_use]
    pub fn options(&self) -> Vec<String> {
        let store = self.folder.path().join("store");
        let at_once = |key| format!("--dynamic-config-value=steadfast.{key}=\"0s\"");
        vec![
            format!("--object-store=file://{}", store.display()),
            at_once("historyLocalRetention"),
            at_once("packInterval"),
        ]
    }

    /// Makes a Python command run the driver, which takes the runner as its first argument.
    pub(super) fn drive(&self, command: &mut Command) {
        command.arg(&self.driver).env("MOVED_RUNS", self.runs());
    }

    fn runs(&self) -> PathBuf {
        self.folder.path().join("runs.txt")
    }

    /// Returns how many closed runs were read after their move, and how many stayed local.
    #[must_use]
    pub fn counts(&self) -> [usize; 2] {
        let text = std::fs::read_to_string(self.runs()).unwrap_or_default();
        ["moved", "local"].map(|word| text.lines().filter(|line| *line == word).count())
    }
}
