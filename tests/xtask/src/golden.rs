//! `cargo xtask golden`: replays recordings of a Temporal server against three nodes.

use crate::program::{build_with, run_command};
use crate::{root, say, sdks, target_dir};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The scenarios to run.
#[derive(Debug, clap::Args)]
pub(crate) struct GoldenArgs {
    /// Run only `histories` or only `probes`
    suite: Option<String>,
    /// Run only scenarios whose names contain this text or match this glob
    #[arg(long)]
    filter: Vec<String>,
    /// Read the recordings in this folder instead of `tests/golden`
    #[arg(long)]
    golden: Option<PathBuf>,
    /// Record the Temporal server at this address instead; the suite may also be `presence`
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["all", "shrink", "leader_kills", "moved"])]
    record: Option<String>,
    /// Also run the scenarios that may fail
    #[arg(long)]
    all: bool,
    /// Run all, and remove those that pass from the lists of exceptions
    #[arg(long)]
    shrink: bool,
    /// Kill leaders meanwhile
    #[arg(long)]
    leader_kills: bool,
    /// Move closed histories to an object store at once, and read them only after their move
    #[arg(long, conflicts_with = "leader_kills")]
    moved: bool,
    /// Draw this many cases of each suite from the seed instead of all
    #[arg(long)]
    draw: Option<usize>,
    /// Draw cases, and the moments of leader kills, from this seed
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Use the programs of the last build
    #[arg(long)]
    no_build: bool,
}

/// Installs, builds, and plays.
pub(crate) fn run(args: &GoldenArgs) -> Result<(), String> {
    let golden = args
        .golden
        .clone()
        .unwrap_or_else(|| root().join("tests/golden"));
    if !args.no_build {
        sdks::install()?;
    }
    if let Some(address) = &args.record {
        return record(args, &golden, address);
    }
    if !args.no_build {
        build_with(&["golden"])?;
    }
    let target = target_dir();
    let logs = target.join("xtask");
    std::fs::create_dir_all(&logs).map_err(|error| format!("{}: {error}", logs.display()))?;
    let log = logs.join(match (args.leader_kills, args.moved) {
        (true, _) => "golden_leader_kills.txt",
        (false, true) => "golden_moved.txt",
        (false, false) => "golden.txt",
    });
    let mut command = Command::new(target.join("debug/golden"));
    command
        .env("STEADFAST_BIN", target.join("debug/steadfast"))
        .args([Path::new("--golden"), &golden])
        .args([Path::new("--python"), &target.join("sdk/python/bin/python")])
        .args([Path::new("--lists"), &root().join("tests/golden")])
        .args([Path::new("--log"), &log]);
    if let Some(suite) = &args.suite {
        command.args(["--suite", suite]);
    }
    for (flag, given) in [("--all", args.all), ("--shrink", args.shrink)] {
        if given {
            command.arg(flag);
        }
    }
    if args.leader_kills {
        let driver = root().join("tests/golden/play.py");
        command.args([Path::new("--leader-kills"), &driver]);
    }
    if args.moved {
        command.args([Path::new("--moved"), &root().join("tests/golden/moved.py")]);
    }
    command.args(["--seed", &args.seed.to_string()]);
    if let Some(count) = args.draw {
        command.args(["--draw", &count.to_string()]);
    }
    for filter in &args.filter {
        command.args(["--filter", filter]);
    }
    let status = command
        .status()
        .map_err(|error| format!("{command:?}: {error}"))?;
    say(&format!("all outcomes: {}", log.display()));
    if status.success() {
        return Ok(());
    }
    Err("the server differs from the recordings, or a suite did not run".into())
}

/// Replaces the recordings with the answers of a real server.
fn record(args: &GoldenArgs, golden: &Path, address: &str) -> Result<(), String> {
    let suites = match &args.suite {
        Some(suite) => vec![suite.as_str()],
        None => vec!["histories", "probes", "presence"],
    };
    suites.into_iter().try_for_each(|suite| {
        let mut command = Command::new(target_dir().join("sdk/python/bin/python"));
        command
            .arg(golden.join(suite).join("run.py"))
            .args(["--record", "--address", address])
            .args(&args.filter);
        run_command(
            command,
            &format!("the suite {suite} was not recorded whole"),
        )
    })
}
