//! The commands that must pass before a commit.

mod list;
mod run;
mod step;
mod tally;

use crate::program::{run_command, run_in};
use crate::{nextest, root, say, target_dir};
use std::fs;
use std::path::{Path, PathBuf};
use step::{Kind, Step, select, step};

/// The steps to run, and the skips to accept.
#[derive(Debug, clap::Args)]
pub(crate) struct TestArgs {
    /// Leave out the official SDKs, real processes and real faults
    #[arg(long)]
    quick: bool,
    /// Add what takes hours: an upgrade from each release, thousands of seeds, planted bugs
    #[arg(long, conflicts_with = "quick")]
    long: bool,
    /// Run only the steps whose names begin with this text, and their needs; repeat for more
    #[arg(long, value_name = "STEP")]
    only: Vec<String>,
    /// Repeat only the steps and tests that failed in the last run, with its seed
    #[arg(long, conflicts_with_all = ["only", "quick", "long", "seed"])]
    failed: bool,
    /// List the steps with their commands, and run none
    #[arg(long)]
    list: bool,
    /// Use this seed instead of the one from the commit's hash
    #[arg(long, value_parser = clap::value_parser!(u64).range(..SEEDS))]
    seed: Option<u64>,
    /// Fail if anything is skipped
    #[arg(long)]
    deny_skips: bool,
    /// With --deny-skips: accept the skips that begin with this text; repeat for more
    #[arg(long, value_name = "TEXT", requires = "deny_skips")]
    allow_skip: Vec<String>,
}

/// The steps of a run. A run leaves the plan of its failures for `--failed`.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
struct Plan {
    quick: bool,
    long: bool,
    seed: u64,
    only: Vec<String>,
}

impl Plan {
    fn steps(&self) -> Result<Vec<Step>, String> {
        select(list::suite(self.quick, self.long, self.seed), &self.only)
    }
}

fn logs() -> PathBuf {
    target_dir().join("xtask")
}

/// Runs all checks and tests.
pub(crate) fn test(args: &TestArgs) -> Result<(), String> {
    let failures = logs().join("failed.json");
    let mut plan = match args.failed {
        true => last_failures(&failures)?,
        false => Plan {
            quick: args.quick,
            long: args.long,
            seed: args.seed.unwrap_or_else(seed_of_commit),
            only: args.only.clone(),
        },
    };
    let mut steps = plan.steps()?;
    let repeats_tests = |step: &&mut Step| args.failed && step.name == list::TESTS;
    for step in steps.iter_mut().filter(repeats_tests) {
        let log = fs::read_to_string(step.log(&logs())).unwrap_or_default();
        step.args.extend(nextest::failed_tests(&log));
    }
    if args.list {
        steps.iter().for_each(|step| say(&step.describe()));
        return Ok(());
    }
    let seed = plan.seed;
    say(&format!("--seed {seed} repeats the seeds of this run"));
    let outcome = run::run(&steps, &logs())?;
    plan.only.clone_from(&outcome.failed);
    let text = serde_json::to_string(&plan).map_err(|error| error.to_string())?;
    fs::write(&failures, text).map_err(|error| format!("{}: {error}", failures.display()))?;
    outcome.verdict(args.deny_skips.then_some(&args.allow_skip))
}

fn last_failures(file: &Path) -> Result<Plan, String> {
    let text = fs::read_to_string(file).unwrap_or_default();
    let plan = serde_json::from_str::<Plan>(&text).ok();
    let plan = plan.filter(|plan| !plan.only.is_empty());
    plan.ok_or_else(|| "no step failed in the last run; leave out --failed".to_owned())
}

/// Runs the steps of the long suite without which no commit becomes a release.
pub(crate) fn require_for_release() -> Result<(), String> {
    run::run(&list::for_release(), &logs())?.verdict(Some(&[]))
}

/// Without git, the seed is always the same.
fn seed_of_commit() -> u64 {
    let commit = run_in(&root(), "git", &["rev-parse", "HEAD"]).unwrap_or_default();
    seed_of(commit.trim())
}

/// Seeds stay below this prime, so that programs can add to them and people can type them.
const SEEDS: u64 = 4_294_967_291;

/// Returns a seed that depends on each digit of a commit's hash.
fn seed_of(hash: &str) -> u64 {
    let digits = hash.chars().filter_map(|digit| digit.to_digit(16));
    digits.fold(1_000, |seed, digit| (seed * 16 + u64::from(digit)) % SEEDS)
}

/// The number of mutations, and their seed.
#[derive(Debug, Clone, Copy, clap::Args)]
pub(crate) struct ModelCheckArgs {
    /// Apply this many mutations; a long run has a hundred million
    #[arg(long, default_value_t = 1_000_000)]
    mutations: u64,
    /// Draw the mutations from this seed
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Run only this walk of the seed, as a failure names it
    #[arg(long)]
    walk: Option<u64>,
    /// Use the programs of the last `cargo xtask build-tests`
    #[arg(long)]
    no_build: bool,
}

/// From this many mutations on, a release build saves time.
const RELEASE_FROM: u64 = 10_000_000;

/// Applies random mutations, and prints how often each kind occurred.
pub(crate) fn model_check(args: ModelCheckArgs) -> Result<(), String> {
    let mut command = match (args.no_build, args.mutations < RELEASE_FROM) {
        (true, _) => nextest::without_build()?,
        (false, true) => nextest::building(&["--workspace", "--test", "engine"])?,
        (false, false) => nextest::building(&["--release", "--package", "steadfast-engine"])?,
    };
    command
        .args(["--profile", "unlimited", "--success-output", "immediate"])
        .arg("model::whatever_happens_the_invariants_hold")
        .env("MODEL_CHECK_MUTATIONS", args.mutations.to_string())
        .env("MODEL_CHECK_SEED", args.seed.to_string())
        .envs(args.walk.map(|walk| ("MODEL_CHECK_WALK", walk.to_string())));
    let failed = format!("the model check failed, seed {}", args.seed);
    run_command(command, &failed)
}

/// Checks format, lints, licences and the rules of the repository.
pub(crate) fn lint() -> Result<(), String> {
    let mut steps = list::cheap();
    steps.push(list::clippy());
    run::run(&steps, &logs())?.verdict(None)
}

/// Formats the code and applies clippy's suggestions.
pub(crate) fn fix() -> Result<(), String> {
    let clippy = "cargo clippy --fix --allow-dirty --allow-staged --workspace --all-targets";
    let steps = [
        step(Kind::Computes, "clippy", clippy),
        step(Kind::Computes, "format", "cargo fmt --all"),
    ];
    run::run(&steps, &logs())?.verdict(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn each_digit_of_the_hash_changes_the_seed() {
        let hash = |at| format!("{}e{}", "f".repeat(at), "f".repeat(39 - at));
        let seeds: BTreeSet<u64> = (0..40).map(|at| seed_of(&hash(at))).collect();
        assert_eq!(seeds.len(), 40);
    }
}
