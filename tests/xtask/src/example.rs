//! `cargo xtask example`: runs an example on its own cluster.

use crate::bench::Cluster;
use crate::program::build_with;
use crate::{say, target_dir};
use std::process::Command;

pub(crate) const NAMES: [&str; 8] = [
    "order",
    "travel_saga",
    "subscription_billing",
    "provisioning",
    "massive_cron",
    "encryption",
    "versions",
    "other_team",
];

/// The example and its options.
#[derive(Debug, clap::Args)]
pub(crate) struct ExampleArgs {
    /// Run the example in this folder of `examples`
    #[arg(value_parser = NAMES)]
    name: String,
    /// Use the programs of the last build
    #[arg(long)]
    no_build: bool,
    /// Pass these options to the example, after `--`
    #[arg(last = true)]
    options: Vec<String>,
}

/// Runs the example. Its exit code says whether everything happened exactly once.
pub(crate) fn run(args: &ExampleArgs) -> Result<(), String> {
    if !args.no_build {
        build_with(&[&args.name])?;
    }
    let programs = target_dir().join("debug");
    let folder = target_dir().join(format!("example-{}-{}", args.name, std::process::id()));
    let cluster = Cluster::of(programs.join("steadfast"), folder.clone())?;
    let addresses = cluster.addresses();
    say(&format!("three nodes serve at {addresses}"));
    let mut example = Command::new(programs.join(&args.name));
    example
        .args(["--address", &addresses, "--folder"])
        .arg(folder.join("books"))
        .args(&args.options);
    match example.status() {
        Ok(status) if status.success() => Ok(()),
        Ok(status) => Err(format!("{} failed: {status}", args.name)),
        Err(error) => Err(format!("{example:?}: {error}")),
    }
}
