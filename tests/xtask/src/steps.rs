//! The commands that must pass before a commit.

mod run;

use crate::program::run_in;
use crate::{root, target_dir};
use run::{Step, step};
use std::process::Command;

/// Runs all checks and tests.
pub(crate) fn test(quick: bool, long: bool) -> Result<(), String> {
    let mut steps = lint_steps();
    // Checked alone, so that no other crate's features hide a forbidden import.
    steps.push(step(
        "the engine alone",
        "cargo check --quiet --locked -p steadfast-engine",
    ));
    if !quick {
        // Runs this program directly, because cargo would wait for the other cargo.
        let own = std::env::current_exe().map_err(|error| error.to_string())?;
        let sdks = step("official SDKs", &format!("{} sdks", own.display()));
        steps.push(sdks.beside());
    }
    // One build of the whole workspace: one feature set, so nothing is built twice.
    let build = "cargo test --locked --workspace --no-run";
    if quick {
        // The excluded package runs official SDKs against real processes.
        let tests = "cargo test --locked --workspace --no-fail-fast --exclude steadfast-tests";
        steps.push(step("build of all tests", &format!("{tests} --no-run")));
        steps.push(step("all tests", tests));
        let tidy = "cargo test --locked -p steadfast-tests --lib --test tidy --test seam";
        steps.push(step("tidy and seam", tidy));
    } else {
        steps.push(step("build of all tests", build));
        steps.push(step("all tests", "cargo xtask run-tests"));
        let ruff = target_dir().join("sdk/python/bin/ruff");
        let python = format!("{} check tests/sdk/python", ruff.display());
        steps.push(step("Python programs", &python));
        let documents = "cargo test --locked --workspace --doc --no-fail-fast";
        steps.push(step("code in documents", documents));
        // The build of all tests has built this program.
        let demo = target_dir().join("debug/steadfast");
        steps.push(step("demo", &format!("{} demo", demo.display())));
        let example = "cargo xtask example --no-build";
        steps.push(step("an example", &format!("{example} travel_saga")));
        steps.extend(share_steps(long, commit_number()));
        steps.extend(jepsen_steps());
        steps.push(lost_majority_step());
        steps.extend(torture_steps());
        // The build of all tests has built these programs, with the same features.
        steps.push(step("golden suites", "cargo xtask golden --no-build"));
        let kills = "cargo xtask golden --no-build --leader-kills --draw 30";
        steps.push(step("golden histories under leader kills", kills));
        // Runs last, because its builds replace those of this workspace.
        steps.push(step("programs of the releases", "cargo xtask released"));
    }
    if long {
        steps.extend(long_steps());
    }
    run(&steps)
}

/// Long test suites. CI runs a different share of them for each commit, and `--long` runs all.
fn share_steps(long: bool, commit: u64) -> Vec<Step> {
    const SEEDS: u64 = 100;
    let first = 1 + commit % (SEEDS - SEEDS_PER_COMMIT + 1);
    let (seeds, mutations) = match long {
        true => (1..=SEEDS, 1_000_000),
        false => (first..=first + SEEDS_PER_COMMIT - 1, 300_000),
    };
    let (first, last) = (seeds.start(), seeds.end());
    let model = format!("cargo xtask model-check --mutations {mutations} --seed {first}");
    let simulation = format!(
        "cargo xtask sim --no-build --seeds {first}..{} --ticks 60",
        last + 1
    );
    vec![
        step("model check", &model),
        step(
            &format!("simulation of the seeds {first} to {last}"),
            &simulation,
        ),
    ]
}

/// Number of simulator seeds that CI runs.
const SEEDS_PER_COMMIT: u64 = 40;

/// Returns a number that differs between commits.
fn commit_number() -> u64 {
    let hash = run_in(&root(), "git", &["rev-parse", "--short=8", "HEAD"]);
    // Without git, the number is always 0.
    u64::from_str_radix(hash.unwrap_or_default().trim(), 16).unwrap_or_default()
}

fn run(steps: &[Step]) -> Result<(), String> {
    run::run(steps, &target_dir().join("xtask"))
}

/// Tests that find rare faults and take a night.
fn long_steps() -> Vec<Step> {
    vec![
        step("upgrade from each release", "cargo xtask upgrade"),
        step("use from outside", "cargo xtask outside"),
        step(
            "nightly simulation",
            "cargo xtask sim --profile nightly --release",
        ),
        step(
            "nightly real faults",
            "cargo xtask jepsen --profile nightly",
        ),
        step("planted bugs", "cargo xtask plant"),
    ]
}

/// Runs of one minute with real processes, in which all faults must happen. Every machine can do
/// the first. The others need namespaces, a TUN device and loop devices, and are skipped without them.
/// Two run at a time, because one leaves nearly half of two cores idle.
fn jepsen_steps() -> Vec<Step> {
    const RUNS: [(&str, &str); 4] = [
        (
            "processes",
            "kill-leader,pause-leader,kill-all,transfer-storm,rolling-upgrade",
        ),
        (
            "network",
            "isolate-leader,one-way-to-leader,bridge,lossy-network,reset-connections,cut-answers",
        ),
        (
            "disks",
            "power-cut-all,power-cut,pause-power-cut,disk-errors,full-disk,slow-disk",
        ),
        (
            "members and files",
            "membership,lost-disk,flip-log,truncate-index,memory-limit,slow-consumer,restored-backup",
        ),
    ];
    let run = |(name, faults): (&str, &str)| {
        let jepsen = format!("cargo xtask jepsen --no-build --where-possible --nemesis {faults}");
        step(
            &format!("real faults: {name}"),
            &format!("{jepsen} --require {faults} --time-limit 60 --seed 1"),
        )
    };
    let in_pairs = |(index, step): (usize, Step)| match index % 2 {
        0 => step,
        _ => step.beside(),
    };
    RUNS.into_iter()
        .map(run)
        .enumerate()
        .map(in_pairs)
        .collect()
}

/// Loses two disks of three. This is a short run of its own, because a restore leaves the checkers
/// no logs and digests of the earlier faults.
fn lost_majority_step() -> Step {
    step(
        "real faults: lost majority",
        "cargo xtask jepsen --no-build --nemesis kill-leader,lost-majority \
         --require lost-majority --time-limit 15 --seed 1",
    )
}

/// Power cuts under the storage code, and a planted bug that they must find.
fn torture_steps() -> Vec<Step> {
    let torture = "cargo xtask torture --no-build --where-possible --seed 1 --cuts";
    let planted = format!("{torture} 20 --plant delta_not_synced");
    vec![
        step(
            "20 power cuts of the storage room",
            &format!("{torture} 20"),
        ),
        step("power cuts find a planted bug", &planted),
    ]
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
}

/// From this many mutations on, a release build saves time.
const RELEASE_FROM: u64 = 10_000_000;

/// Applies random mutations, and prints how often each kind occurred.
pub(crate) fn model_check(args: ModelCheckArgs) -> Result<(), String> {
    let built: &[&str] = if args.mutations < RELEASE_FROM {
        // Builds the whole workspace, so that nothing is built twice.
        &["--workspace"]
    } else {
        &["--release", "--package", "steadfast-engine"]
    };
    let status = Command::new("cargo")
        .args(["test", "--locked", "--test", "model"])
        .args(built)
        .args(["--", "--nocapture"])
        .env("MODEL_CHECK_MUTATIONS", args.mutations.to_string())
        .env("MODEL_CHECK_SEED", args.seed.to_string())
        .envs(args.walk.map(|walk| ("MODEL_CHECK_WALK", walk.to_string())))
        .current_dir(root())
        .status();
    if status.is_ok_and(|status| status.success()) {
        return Ok(());
    }
    Err(format!("the model check failed, seed {}", args.seed))
}

/// Checks format, lints and licences.
pub(crate) fn lint() -> Result<(), String> {
    run(&lint_steps())
}

fn lint_steps() -> Vec<Step> {
    vec![
        step("format", "cargo fmt --all --check"),
        step(
            "clippy",
            "cargo clippy --quiet --locked --workspace --all-targets -- --deny warnings",
        ),
        step("licences and pins", "cargo xtask check-licences"),
    ]
}

/// Formats the code and applies clippy's suggestions.
pub(crate) fn fix() -> Result<(), String> {
    run(&[
        step(
            "clippy",
            "cargo clippy --fix --allow-dirty --allow-staged --workspace --all-targets",
        ),
        step("format", "cargo fmt --all"),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_commit_takes_a_share_of_the_seeds() {
        let name = |long, commit| share_steps(long, commit)[1].name().to_owned();
        assert_eq!(name(false, 0), "simulation of the seeds 1 to 40");
        assert_eq!(name(false, 60), "simulation of the seeds 61 to 100");
        assert_eq!(name(false, 61), name(false, 0));
        assert_eq!(name(true, 7), "simulation of the seeds 1 to 100");
    }
}
