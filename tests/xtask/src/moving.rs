//! `cargo xtask check-moving` and `cargo xtask bench --import`: run the programs of `tests/moving`.

use crate::program::{build, run_command};
use crate::{root, sdks, target_dir};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The checks to run.
#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// Run only the checks whose names begin with these texts, such as `waits` or `kills`
    checks: Vec<String>,
    /// Use more runs, kills and nodes, and also end the workflows on Temporal
    #[arg(long)]
    long: bool,
    /// Choose the moments of the kills by this number
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Use the program and the SDKs of the last build
    #[arg(long)]
    no_build: bool,
}

/// Runs the checks. Each reports itself as skipped if one of its tools is missing.
pub(crate) fn check(args: &CheckArgs) -> Result<(), String> {
    let given = std::env::var_os("STEADFAST_BIN").map(PathBuf::from);
    if !args.no_build {
        sdks::install()?;
    }
    if given.is_none() && !args.no_build {
        build()?;
    }
    let program = given.unwrap_or_else(|| target_dir().join("debug/steadfast"));
    let mut command = python("check.py", &program);
    command
        .args(&args.checks)
        .args(["--seed", &args.seed.to_string()])
        .args(args.long.then_some("--long"));
    run_command(command, "a check of moving failed")
}

/// Measures imports by a program. The options go to `bench.py`.
pub(crate) fn bench(program: &Path, options: &[String]) -> Result<(), String> {
    sdks::install()?;
    sdks::temporal_command()?;
    let mut command = python("bench.py", program);
    // The temporary folder may be in memory, where a sync costs nothing.
    command.arg("--data").arg(target_dir()).args(options);
    run_command(command, "the measurement of imports failed")
}

fn python(file: &str, program: &Path) -> Command {
    let mut command = Command::new(target_dir().join("sdk/python/bin/python"));
    command.arg(root().join("tests/moving").join(file));
    command.arg(program);
    command
}
