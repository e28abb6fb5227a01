//! Runs the targets of `tests/fuzz` under libFuzzer, one after the other.

use crate::program::{run_command, run_in};
use crate::root;
use std::process::Command;

const FOLDER: &str = "tests/fuzz";

/// The targets and their limits.
#[derive(Debug, clap::Args)]
pub(crate) struct FuzzArgs {
    /// Run only these targets
    targets: Vec<String>,
    /// Run each target for this long
    #[arg(long, default_value_t = 600)]
    seconds: u32,
    /// Fail if a target uses more memory
    #[arg(long, default_value_t = 512)]
    memory_mib: u32,
    /// Build without optimisation, which is quicker and tries fewer inputs
    #[arg(long)]
    dev: bool,
}

pub(crate) fn run(args: &FuzzArgs) -> Result<(), String> {
    let all = run_in(&root(), "cargo", &["fuzz", "list", "--fuzz-dir", FOLDER])
        .map_err(|why| format!("{why}\nInstall the fuzzer with `cargo install cargo-fuzz`."))?;
    std::fs::copy(
        root().join("Cargo.lock"),
        root().join(FOLDER).join("Cargo.lock"),
    )
    .map_err(|error| format!("{FOLDER}/Cargo.lock: {error}"))?;
    let mut targets: Vec<&str> = args.targets.iter().map(String::as_str).collect();
    if targets.is_empty() {
        targets.extend(all.lines());
    }
    let failed = targets.iter().filter_map(|name| fuzz(name, args).err());
    match failed.collect::<Vec<_>>().join("\n") {
        failed if failed.is_empty() => Ok(()),
        failed => Err(failed),
    }
}

fn fuzz(target: &str, args: &FuzzArgs) -> Result<(), String> {
    let mut command = Command::new("cargo");
    command
        // Our code has no `unsafe`. Without a sanitizer, the stable compiler is enough.
        .args(["fuzz", "run", "--fuzz-dir", FOLDER, "--sanitizer", "none"])
        .args(args.dev.then_some("--dev"))
        .args([target, "--", "-timeout=10", "-print_final_stats=1"])
        .arg(format!("-max_total_time={}", args.seconds))
        .arg(format!("-rss_limit_mb={}", args.memory_mib))
        .current_dir(root());
    run_command(
        command,
        &format!("{target} failed; see {FOLDER}/artifacts/{target}"),
    )
}
