//! Packs a debug build, and runs the checks of `tests/deploy` on the packages.

use super::debian::{self, Compression};
use crate::program::{build, run_command, run_in};
use crate::{root, sdks, target_dir};
use std::env;
use std::path::PathBuf;
use std::process::Command;

/// Programs of conda-forge, and their packages.
const TOOLS: [(&str, &str); 2] = [
    ("helm", "kubernetes-helm=4.2.0"),
    ("docker-compose", "docker-compose=5.5.1"),
];

/// The checks to run, and the program to pack.
#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// Run only the checks whose names begin with these texts, such as `chart` or `monitoring`
    checks: Vec<String>,
    /// Use the program of the last build
    #[arg(long)]
    no_build: bool,
    /// Use this program instead of the debug build
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
}

/// Runs the checks. Each reports itself as skipped if one of its tools is missing.
pub(crate) fn run(args: &CheckArgs) -> Result<(), String> {
    if !args.no_build && args.program.is_none() {
        build()?;
    }
    let debug = target_dir().join("debug/steadfast");
    let folder = tempfile::tempdir().map_err(|error| format!("a temporary folder: {error}"))?;
    let out = folder.path().join("packages");
    let version = super::gather(&out, args.program.as_ref().unwrap_or(&debug))?;
    if run_in(&out, "dpkg", &["--version"]).is_ok() {
        debian::pack(&out, &version, Compression::None)?;
    }
    let mut folders = Vec::new();
    for (name, package) in TOOLS {
        let program = sdks::install_program(name, package)?;
        folders.extend(program.map(|program| program.with_file_name("")));
    }
    folders.extend(env::split_paths(&env::var_os("PATH").unwrap_or_default()));
    let path = env::join_paths(folders).map_err(|error| format!("PATH: {error}"))?;
    let mut command = Command::new("python3");
    command.arg(root().join("tests/deploy/check.py"));
    command.arg(&out).args(&args.checks).env("PATH", path);
    run_command(command, "a check of deploy/ failed")
}
