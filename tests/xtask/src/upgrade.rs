//! Upgrades a running cluster from another commit's program to this one, under load.

use crate::program::{self, run_build, run_command, run_in};
use crate::{nextest, release, root, say, target_dir};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The old programs are not optimised, so their functions have larger frames.
const STACK_BYTES: usize = 16 << 20;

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
    let programs = match (&args.program, &args.from) {
        (Some(old), _) => vec![release::absolute(old)?],
        (None, Some(commit)) => programs_of(std::slice::from_ref(commit))?,
        (None, None) => programs_of(&release::recorded()?)?,
    };
    program::build()?;
    for old in programs {
        say(&format!("upgrading from {} ...", old.display()));
        let mut test = nextest::command("test(/^upgrade_from::/)")?;
        test.env("UPGRADE_FROM", old)
            .env("STEADFAST_BIN", target_dir().join("debug/steadfast"))
            .env("RUST_MIN_STACK", STACK_BYTES.to_string());
        run_command(test, "the upgrade failed")?;
    }
    Ok(())
}

/// Returns the programs of these commits. Each is built once, and stays in `upgrade/COMMIT`.
fn programs_of(commits: &[String]) -> Result<Vec<PathBuf>, String> {
    let folder = target_dir().join("upgrade");
    let mut programs = Vec::new();
    for commit in commits {
        let name = release::name_of(commit)?;
        let kept = folder.join(&name);
        let program = kept.join("steadfast");
        if !program.exists() {
            let built = build(&name, &folder)?;
            let moved = fs::create_dir_all(&kept).and_then(|()| fs::rename(built, &program));
            moved.map_err(|error| format!("{}: {error}", program.display()))?;
        }
        programs.push(program);
    }
    // The folder is missing if nothing was built.
    fs::remove_dir_all(folder.join("build")).ok();
    Ok(programs)
}

fn build(commit: &str, folder: &Path) -> Result<PathBuf, String> {
    say(&format!("building the program of {commit} ..."));
    let source = folder.join("source").display().to_string();
    let worktree = |args: &[&str]| run_in(&root(), "git", &[&["worktree"], args].concat());
    // A build that failed leaves this folder.
    fs::remove_dir_all(&source).ok();
    worktree(&["add", "--force", "--detach", &source, commit])?;
    let mut command = Command::new("cargo");
    command
        .args(["build", "--quiet", "--locked", "-p", "steadfast"])
        // In today's build directory, cargo could take an old crate for today's.
        .env("CARGO_TARGET_DIR", folder.join("build"))
        .env("CARGO_INCREMENTAL", "0")
        .env("CARGO_PROFILE_DEV_DEBUG", "false")
        .env("CARGO_PROFILE_DEV_OPT_LEVEL", "0")
        .current_dir(&source);
    run_build(command)?;
    worktree(&["remove", "--force", &source])?;
    Ok(folder.join("build/debug/steadfast"))
}
