//! Compares the SDK's fields, types and bounds with those of the newest release.

use crate::program::{require, run_command, run_in};
use crate::{release, root};
use std::process::Command;

/// This version reads the JSON of our toolchain's rustdoc. A newer toolchain may need a newer one.
const INSTALL: &str = "run `cargo install --locked cargo-semver-checks@0.51.0`";

pub(crate) fn check_semver() -> Result<(), String> {
    require("cargo-semver-checks", INSTALL)?;
    let releases = release::recorded()?;
    let mut list = vec!["rev-list", "--no-walk=sorted"];
    list.extend(releases.iter().map(String::as_str));
    let newest_first = run_in(&root(), "git", &list)?;
    let newest = newest_first
        .lines()
        .next()
        .ok_or("no release is recorded")?;
    let mut command = Command::new("cargo");
    command
        .args(["semver-checks", "--baseline-rev", newest])
        .args(["-p", "steadfast-sdk", "-p", "steadfast-testing"])
        // Cargo lets each version 0.x break programs. Our promise does not.
        .args(["--release-type", "minor"])
        .current_dir(root());
    run_command(command, "the SDK breaks programs of the newest release")
}
