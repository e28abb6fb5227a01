//! Upgrades a running cluster from another commit's program to this one, under load.

use crate::program::{run_build, run_command};
use crate::{release, root, target_dir};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The program to start with.
#[derive(Debug, clap::Args)]
pub(crate) struct UpgradeArgs {
    /// Start the cluster with the program of this commit [default: each release in turn]
    #[arg(long, value_name = "REV")]
    from: Option<String>,
    /// Start the cluster with this program, which is built already
    #[arg(long, conflicts_with = "from")]
    program: Option<PathBuf>,
}

/// Builds the programs and runs the test.
pub(crate) fn run(args: &UpgradeArgs) -> Result<(), String> {
    if let Some(old) = &args.program {
        return upgrade(&release::absolute(old)?);
    }
    let commits = match &args.from {
        Some(commit) => vec![commit.clone()],
        None => release::recorded()?,
    };
    commits
        .iter()
        .try_for_each(|commit| upgrade(&build_commit(commit)?))
}

fn build_commit(commit: &str) -> Result<PathBuf, String> {
    let folder = target_dir().join("upgrade");
    let (source, old) = (folder.join("source"), folder.join("steadfast"));
    let git = |args: &[&str]| {
        let mut command = Command::new("git");
        command.args(args).current_dir(root());
        run_build(command)
    };
    let place = source.display().to_string();
    if source.exists() {
        git(&["worktree", "remove", "--force", &place])?;
    }
    git(&["worktree", "prune"])?;
    git(&["worktree", "add", "--quiet", "--detach", &place, commit])?;
    std::fs::copy(build(&source)?, &old).map_err(|error| format!("{}: {error}", old.display()))?;
    Ok(old)
}

fn build(source: &Path) -> Result<PathBuf, String> {
    let mut command = Command::new("cargo");
    command
        .args(["build", "--quiet", "--locked", "-p", "steadfast"])
        // A shared build directory, because most dependencies are the same.
        .env("CARGO_TARGET_DIR", target_dir())
        .current_dir(source);
    run_build(command)?;
    Ok(target_dir().join("debug/steadfast"))
}

fn upgrade(old: &Path) -> Result<(), String> {
    let program = build(&root())?;
    let mut test = Command::new("cargo");
    test.args(["test", "--locked", "-p", "steadfast-tests"])
        .args(["--test", "upgrade_from"])
        .env("UPGRADE_FROM", old)
        .env("STEADFAST_BIN", &program)
        .current_dir(root());
    run_command(test, "the upgrade failed")
}
