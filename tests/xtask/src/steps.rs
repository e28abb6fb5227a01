//! The commands that must pass before a commit.

mod run;
mod tally;

use crate::program::run_in;
use crate::{root, say, target_dir};
use run::{Step, program_step, select, step};
use std::process::Command;

/// The steps to run, and the skips to accept.
#[derive(Debug, clap::Args)]
pub(crate) struct TestArgs {
    /// Leave out the official SDKs, real processes and real faults
    #[arg(long)]
    quick: bool,
    /// Add what takes hours: an upgrade from each release, thousands of seeds, planted bugs
    #[arg(long, conflicts_with = "quick")]
    long: bool,
    /// Run only the steps whose names begin with this text; repeat for more
    #[arg(long, value_name = "STEP")]
    only: Vec<String>,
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

/// Runs all checks and tests.
pub(crate) fn test(args: &TestArgs) -> Result<(), String> {
    // Without git, the seed is always the same.
    let commit = run_in(&root(), "git", &["rev-parse", "HEAD"]).unwrap_or_default();
    let seed = args.seed.unwrap_or_else(|| seed_of(commit.trim()));
    let steps = select(test_steps(args.quick, args.long, seed)?, &args.only)?;
    if args.list {
        steps.iter().for_each(|step| say(&step.describe()));
        return Ok(());
    }
    say(&format!("--seed {seed} repeats the seeds of this run"));
    let allowed = args.deny_skips.then_some(args.allow_skip.as_slice());
    run::run(&steps, &target_dir().join("xtask"), allowed)
}

fn test_steps(quick: bool, long: bool, seed: u64) -> Result<Vec<Step>, String> {
    let mut steps = lint_steps();
    // Checked alone, so that no other crate's features hide a forbidden import.
    steps.push(step(
        "the engine alone",
        "cargo check --quiet --locked -p steadfast-engine",
    ));
    if !quick {
        steps.push(step(
            "the server without the command line",
            "cargo check --quiet --locked -p steadfast --no-default-features",
        ));
        // Runs this program directly, because cargo would wait for the other cargo.
        let own = std::env::current_exe().map_err(|error| error.to_string())?;
        let sdks = program_step("official SDKs", &own, "sdks");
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
        let documents = "cargo test --locked --workspace --doc --no-fail-fast";
        steps.push(step("code in documents", documents));
        steps.push(step("scripts and workflows", "cargo xtask check-scripts"));
        // The build of all tests has built this program.
        let demo = target_dir().join("debug/steadfast");
        steps.push(program_step("demo", &demo, "demo"));
        let example = "cargo xtask example --no-build";
        steps.push(step("an example", &format!("{example} travel_saga")));
        let deploy = "cargo xtask check-deploy --no-build";
        steps.push(step("deployment files, dashboard and alerts", deploy));
        steps.push(step("web page", "cargo xtask check-page --no-build"));
        steps.extend(seeded_steps(long, seed));
        steps.extend(jepsen_steps());
        steps.push(lost_majority_step());
        // Requires no particular fault, so any seed will do.
        let chaos = format!("cargo xtask chaos --no-build --seed {seed}");
        steps.push(step("real faults: chaos", &chaos).beside());
        steps.extend(torture_steps(seed));
        // The build of all tests has built these programs, with the same features.
        steps.push(step("golden suites", "cargo xtask golden --no-build"));
        let kills = "cargo xtask golden --no-build --leader-kills --draw 30";
        steps.push(step("golden histories under leader kills", kills));
        let lockstep = "cargo xtask lockstep --no-build --stable --where-possible";
        steps.push(step("lockstep", lockstep));
        // Runs last, because its examples replace the programs of today's.
        steps.push(step("programs of the releases", "cargo xtask released"));
    }
    if long {
        steps.extend(long_steps());
    }
    Ok(steps)
}

/// The model check and the simulator. Fixed seeds show regressions, and new seeds find new faults.
fn seeded_steps(long: bool, seed: u64) -> Vec<Step> {
    let (fixed, mutations) = match long {
        true => (100, 1_000_000),
        false => (30, 300_000),
    };
    let simulate = |first: u64, count: u64| {
        format!(
            "cargo xtask sim --no-build --seeds {first}..{} --ticks 60",
            first + count
        )
    };
    let model = format!("cargo xtask model-check --mutations {mutations} --seed {seed}");
    vec![
        step("model check", &model),
        step("simulation: fixed seeds", &simulate(1, fixed)),
        step("simulation: new seeds", &simulate(seed, 10)),
    ]
}

/// Seeds stay below this prime, so that programs can add to them and people can type them.
const SEEDS: u64 = 4_294_967_291;

/// Returns a seed that depends on each digit of a commit's hash.
fn seed_of(hash: &str) -> u64 {
    let digits = hash.chars().filter_map(|digit| digit.to_digit(16));
    digits.fold(1_000, |seed, digit| (seed * 16 + u64::from(digit)) % SEEDS)
}

fn run(steps: &[Step]) -> Result<(), String> {
    run::run(steps, &target_dir().join("xtask"), None)
}

/// Tests that find rare faults and take a night. Each builds its own programs, and is a job of
/// `.github/workflows/long.yml`.
fn long_steps() -> Vec<Step> {
    let mut steps = vec![
        step("upgrade from each release", "cargo xtask upgrade"),
        step("use from outside", "cargo xtask outside"),
        step("packages", "cargo xtask dist"),
        step("Raft pitfalls", "cargo xtask pitfalls"),
        step("planted bugs", "cargo xtask plant"),
    ];
    for (name, command) in [("simulation", "sim --release"), ("real faults", "jepsen")] {
        steps.extend((1..=4).map(|quarter| {
            let command = format!("cargo xtask {command} --profile nightly --quarter {quarter}");
            step(&format!("nightly {name} {quarter}"), &command)
        }));
    }
    steps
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
        let tls = ["network", "members and files"].contains(&name);
        let tls = if tls { " --tls" } else { "" };
        step(
            &format!("real faults: {name}"),
            &format!("{jepsen}{tls} --require {faults} --time-limit 60 --seed 1"),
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
        "cargo xtask jepsen --no-build --where-possible --nemesis kill-leader,lost-majority \
         --require lost-majority --time-limit 15 --seed 1",
    )
}

/// Power cuts under the storage code, and a planted bug that they must find.
fn torture_steps(seed: u64) -> Vec<Step> {
    let torture = "cargo xtask torture --no-build --where-possible --cuts 20";
    let planted = format!("{torture} --seed 1 --plant delta_not_synced");
    vec![
        step(
            "power cuts of the storage room",
            &format!("{torture} --seed {seed}"),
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
    use std::collections::BTreeSet;

    #[test]
    fn each_digit_of_the_hash_changes_the_seed() {
        let hash = |at| format!("{}e{}", "f".repeat(at), "f".repeat(39 - at));
        let seeds: BTreeSet<u64> = (0..40).map(|at| seed_of(&hash(at))).collect();
        assert_eq!(seeds.len(), 40);
        let steps = seeded_steps(false, 7_000);
        assert!(steps[1].describe().contains(" 1..31 "));
        assert!(steps[2].describe().contains(" 7000..7010 "));
    }

    #[test]
    fn each_long_step_is_a_hosted_job() {
        let workflow = include_str!("../../../.github/workflows/long.yml");
        let lines = workflow
            .lines()
            .map(str::trim)
            .skip_while(|line| *line != "step:");
        let jobs = lines.skip(1).map_while(|line| line.strip_prefix("- "));
        let jobs: Vec<String> = jobs.map(str::to_owned).collect();
        let selected = select(long_steps(), &jobs).expect("each job is a step");
        assert_eq!([jobs.len(), selected.len()], [long_steps().len(); 2]);
    }
}
