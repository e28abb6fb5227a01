//! `cargo xtask`: all commands for developers. They need no installation.

mod bench;
mod dist;
mod document;
mod example;
mod fuzz;
mod golden;
mod jepsen;
mod licences;
mod lockstep;
mod measured;
mod moving;
mod nextest;
mod outside;
mod page;
mod pitfalls;
mod plant;
mod program;
mod release;
mod released;
mod scripts;
mod sdks;
mod semver;
mod simulation;
mod steps;
mod temporal;
mod tidy;
mod torture;
mod upgrade;

use clap::{Parser, Subcommand};
use program::Arguments;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(Debug, Parser)]
#[command(
    name = "cargo xtask",
    bin_name = "cargo xtask",
    about = "Test, lint, fix and measure Steadfast"
)]
struct Xtask {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run everything that must pass: format, lints, licences and all tests
    Test(steps::TestArgs),
    /// Run the tests whose names contain a text, such as `manual::`; options go to nextest
    #[command(disable_help_flag = true)]
    T(Arguments),
    /// Build all tests and programs, for the commands that take --no-build
    BuildTests,
    /// Check the rules of the repository: imports, sizes of files, links, pinned versions
    Tidy,
    /// Check that the SDK breaks no program of the newest release
    Semver,
    /// Check format, lints, licences and the rules of the repository
    Lint,
    /// Format the code and apply clippy's suggestions
    Fix,
    /// Measure the build for packages on three nodes, and write docs/concepts/performance.md
    Bench(bench::BenchArgs),
    /// Disable the line that avoids each Raft pitfall, in a copy, and require that its test fails
    Pitfalls {
        /// Check only these pitfalls
        numbers: Vec<u8>,
    },
    /// Plant one bug after the other, and require that the simulator finds each
    Plant(plant::PlantArgs),
    /// Replay recordings of a real Temporal server against three nodes
    Golden(golden::GoldenArgs),
    /// Play the same random calls on a real Temporal server and on one node, and compare them
    Lockstep(lockstep::LockstepArgs),
    /// Apply random mutations to the engine, and check its invariants
    ModelCheck(steps::ModelCheckArgs),
    /// Run each parser's fuzz target for ten minutes under a memory cap; needs cargo-fuzz
    Fuzz(fuzz::FuzzArgs),
    /// Simulate whole clusters under faults, each from a seed
    #[command(disable_help_flag = true)]
    Sim(Arguments),
    /// Break a cluster for a minute, and print a timeline and a verdict
    #[command(disable_help_flag = true)]
    Chaos(Arguments),
    /// Break real processes, disks and networks
    #[command(disable_help_flag = true)]
    Jepsen(Arguments),
    /// Measure a cluster while something is broken, and write docs/internals/adversity.md
    #[command(disable_help_flag = true)]
    Adversity(Arguments),
    /// Keep a cluster under load for an hour, and write docs/internals/soak.md
    #[command(disable_help_flag = true)]
    Soak(Arguments),
    /// Run an example of `examples/` on its own cluster
    Example(example::ExampleArgs),
    /// Cut the power under the storage code
    #[command(disable_help_flag = true)]
    Torture(Arguments),
    /// Upgrade a running cluster from another commit's program to this one, under load
    Upgrade(upgrade::UpgradeArgs),
    /// Record what a release stores and offers, for the tests of later programs
    Release(release::ReleaseArgs),
    /// Run the examples of each release, unchanged, with the crates of today
    Released,
    /// Install the program from git, and build a package that uses the SDK by a git URL
    Outside,
    /// Build what people install: a static program, a Debian package, a container file
    Dist {
        /// Optimise the program by a profile of the benchmark's loads; builds it twice
        #[arg(long)]
        pgo: bool,
    },
    /// Install the official SDKs into the build directory
    Sdks,
    /// Run the SDKs' portable programs on a real Temporal server, built from its Go modules
    Temporal,
    /// Check the licence of each dependency, and where it comes from
    CheckLicences,
    /// Check Python, TypeScript and the hosted workflows
    CheckScripts,
    /// Check the files of `deploy/`, and run nodes as these files describe them
    CheckDeploy(dist::check::CheckArgs),
    /// Move namespaces from Temporal and from Steadfast with `steadfast import`, on real processes
    CheckMoving(moving::CheckArgs),
    /// Test the web page in headless Chromium, on three nodes
    CheckPage(page::CheckArgs),
}

/// Starts again without the variables that `cargo run` sets for this package. ring's build script
/// watches them, so a `cargo test` between two of our commands would build most crates twice.
fn forget_package_variables() {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let is_own =
        |name: &String| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    let own: Vec<String> = names.filter(is_own).collect();
    let Some(program) = std::env::current_exe().ok().filter(|_| !own.is_empty()) else {
        return;
    };
    let mut again = std::process::Command::new(program);
    for name in own {
        again.env_remove(name);
    }
    let error = again.args(std::env::args_os().skip(1)).exec();
    say(&format!("some builds may be repeated: {error}"));
}

fn main() -> ExitCode {
    forget_package_variables();
    let result = match Xtask::parse().command {
        Command::Test(args) => steps::test(&args),
        Command::T(arguments) => nextest::run(arguments),
        Command::BuildTests => nextest::build(),
        Command::Tidy => tidy::run(),
        Command::Semver => semver::check_semver(),
        Command::Lint => steps::lint(),
        Command::Fix => steps::fix(),
        Command::Fuzz(args) => fuzz::run(&args),
        Command::Golden(args) => golden::run(&args),
        Command::Lockstep(args) => match lockstep::run(&args) {
            Ok(verdict) => return verdict,
            Err(why) => Err(why),
        },
        Command::ModelCheck(args) => steps::model_check(args),
        Command::Bench(args) => bench::run(&args),
        Command::Pitfalls { numbers } => pitfalls::run(&numbers),
        Command::Plant(args) => plant::run(&args),
        Command::Sim(arguments) => simulation::run(arguments),
        Command::Chaos(arguments) => jepsen::chaos(arguments),
        Command::Jepsen(arguments) => jepsen::run(arguments),
        Command::Adversity(arguments) => measured::adversity(arguments),
        Command::Soak(arguments) => measured::soak(arguments),
        Command::Example(args) => example::run(&args),
        Command::Torture(arguments) => torture::run(arguments),
        Command::Upgrade(args) => upgrade::run(&args),
        Command::Release(args) => release::run(&args),
        Command::Released => released::run(),
        Command::Outside => outside::run(),
        Command::Dist { pgo } => dist::run(pgo),
        Command::Sdks => sdks::install(),
        Command::Temporal => temporal::run(),
        Command::CheckLicences => licences::check(),
        Command::CheckScripts => scripts::check(),
        Command::CheckDeploy(args) => dist::check::run(&args),
        Command::CheckMoving(args) => moving::check(&args),
        Command::CheckPage(args) => page::check(&args),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            say(&format!("xtask: {why}"));
            ExitCode::FAILURE
        }
    }
}

/// Prints a line.
fn say(line: &str) {
    // The reader of the output may be gone.
    writeln!(std::io::stdout(), "{line}").ok();
}

/// Returns the root of the workspace.
fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
        .join("../..")
        .components()
        .collect()
}

/// Returns cargo's build directory.
fn target_dir() -> PathBuf {
    let given = std::env::var_os("CARGO_TARGET_DIR").map(PathBuf::from);
    given.unwrap_or_else(|| root().join("target"))
}
