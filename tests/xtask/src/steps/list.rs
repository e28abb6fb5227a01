//! The steps of the suite. Of two steps that could begin, the earlier one does.

use super::step::Kind::{Alone, Builds, Computes, Waits, WaitsWidely};
use super::step::{Step, step};

const SDKS: &str = "official SDKs";
const BUILD: &str = "build of all tests";
pub(super) const TESTS: &str = "all tests";

/// The simulator's fixed seeds below this one run for each commit, and the others for a release.
const FIRST_RELEASE_SEED: u64 = 11;

/// Returns the steps of `cargo xtask test`.
pub(super) fn suite(quick: bool, long: bool, seed: u64) -> Vec<Step> {
    let mut steps = cheap();
    let build = step(Builds, BUILD, "xtask build-tests");
    let tests = "xtask t --no-build --profile suite";
    if quick {
        // The excluded package runs official SDKs against real processes.
        let tests = format!("{tests} --filterset !binary(cluster)");
        let tests = step(WaitsWidely, TESTS, &tests).after(&[BUILD]);
        let documents = "cargo test --locked --workspace --doc --no-fail-fast";
        let documents = step(Builds, "code in documents", documents).after(&[BUILD]);
        steps.extend([build, tests, clippy(), documents]);
        return steps;
    }
    steps.extend([
        step(Waits, SDKS, "xtask sdks"),
        build,
        step(Waits, "scripts and workflows", "xtask check-scripts").after(&[SDKS]),
        step(WaitsWidely, TESTS, tests).after(&[SDKS, BUILD]),
        clippy(),
    ]);
    let waiting = real_processes(seed).into_iter();
    steps.extend(waiting.map(|step| step.after(&[SDKS, BUILD])));
    let computing = computations(long, seed).into_iter();
    steps.extend(computing.map(|step| step.after(&[BUILD])));
    if long {
        steps.extend(required().into_iter().chain(nightly()));
    }
    steps
}

/// Checks that take seconds.
pub(super) fn cheap() -> Vec<Step> {
    vec![
        step(Computes, "rules of the repository", "xtask tidy"),
        step(Computes, "format", "cargo fmt --all --check"),
        step(Waits, "licences", "xtask check-licences"),
    ]
}

pub(super) fn clippy() -> Step {
    let command = "cargo clippy --quiet --locked --workspace --all-targets -- --deny warnings";
    step(Builds, "clippy", command)
}

/// Fixed seeds show regressions, and new seeds find new faults.
fn computations(long: bool, seed: u64) -> Vec<Step> {
    let mutations = if long { 1_000_000 } else { 300_000 };
    let model = format!("xtask model-check --no-build --mutations {mutations} --seed {seed}");
    vec![
        step(
            Builds,
            "documents and programs of releases",
            "xtask released",
        ),
        step(Computes, "model check", &model),
        simulation("fixed seeds", 1, FIRST_RELEASE_SEED),
        simulation("new seeds", seed, seed + 10),
    ]
}

fn simulation(name: &str, first: u64, end: u64) -> Step {
    let command = format!("xtask sim --no-build --seeds {first}..{end} --ticks 60");
    step(Computes, &format!("simulation: {name}"), &command)
}

/// The long steps come first, so that the short ones fill the end.
fn real_processes(seed: u64) -> Vec<Step> {
    let waits = |name, command: &str| step(Waits, name, &format!("xtask {command}"));
    let torture = "torture --no-build --where-possible --cuts 20";
    let planted = format!("{torture} --seed 1 --plant delta_not_synced");
    let kills = "golden --no-build --leader-kills --draw 30";
    let moved = "golden --no-build --moved --draw 30";
    let twins = "lockstep --no-build --twins --stable --where-possible";
    let mut steps = vec![
        waits("golden suites", "golden --no-build"),
        waits("golden histories under leader kills", kills),
        waits("golden suites with moved histories", moved),
        waits("lockstep", "lockstep --no-build --stable --where-possible"),
        waits("twins", twins),
        waits(
            "moving a namespace",
            &format!("check-moving --no-build --seed {seed}"),
        ),
        waits("web page", "check-page --no-build"),
    ];
    steps.extend(real_faults());
    steps.extend([
        // Requires no particular fault, so any seed will do.
        waits(
            "real faults: chaos",
            &format!("chaos --no-build --seed {seed}"),
        ),
        waits("deployment files and alerts", "check-deploy --no-build"),
        waits(
            "power cuts of the storage",
            &format!("{torture} --seed {seed}"),
        ),
        waits("power cuts find a planted bug", &planted),
        waits("an example", "example --no-build travel_saga"),
        step(Waits, "demo", "steadfast demo"),
    ]);
    steps
}

/// Runs with real processes, in which all faults must happen. Every machine can do the first. The
/// others need namespaces, a TUN device and loop devices, and are skipped without them.
fn real_faults() -> [Step; 7] {
    let run = |name: &str, options: &str| {
        let command = format!("xtask jepsen --no-build --where-possible --seed 1 {options}");
        step(Waits, &format!("real faults: {name}"), &command)
    };
    let minute = |faults| format!("--nemesis {faults} --require {faults} --time-limit 60");
    let processes = "kill-leader,pause-leader,kill-all,transfer-storm,rolling-upgrade";
    let network =
        "isolate-leader,one-way-to-leader,bridge,lossy-network,reset-connections,cut-answers";
    let disks = "power-cut-all,power-cut,pause-power-cut,disk-errors,full-disk,slow-disk";
    let members =
        "membership,lost-disk,truncate-index,low-disks,memory-limit,slow-consumer,restored-backup";
    let files = "flip-log,flip-delta,flip-manifest,flip-identity,truncate-log";
    // A run of its own, because a restore leaves the checkers no logs and digests of earlier faults.
    let majority = "--nemesis kill-leader,lost-majority --require lost-majority --time-limit 15";
    [
        run("processes", &minute(processes)),
        run("network", &(minute(network) + " --tls")),
        run("disks", &minute(disks)),
        run("members and files", &(minute(members) + " --tls")),
        run("damaged files", &(minute(files) + " --nodes 5")),
        run("lost majority", majority),
        run(
            "lost cluster",
            "--object-store --nemesis kill-leader --time-limit 20",
        ),
    ]
}

/// Returns the steps that `cargo xtask release` requires.
pub(super) fn for_release() -> Vec<Step> {
    [vec![step(Waits, SDKS, "xtask sdks")], required()].concat()
}

/// Each step of the long suite builds its own programs, and is a job of `long.yml`.
fn long_step(name: &str, command: &str) -> Step {
    step(Alone, name, command).after(&[SDKS])
}

fn required() -> Vec<Step> {
    let seeds = format!("xtask sim --seeds {FIRST_RELEASE_SEED}..101 --ticks 60");
    // Checked alone, so that no other crate's features hide a missing one.
    let alone = |package| format!("cargo check --quiet --locked -p {package}");
    vec![
        long_step("the engine alone", &alone("steadfast-engine")),
        long_step(
            "the library alone",
            &alone("steadfast --no-default-features"),
        ),
        long_step("more fixed seeds", &seeds),
        long_step("interface of the SDK", "xtask semver"),
        long_step("upgrade from each release", "xtask upgrade"),
        long_step("use from outside", "xtask outside"),
        long_step("packages", "xtask dist"),
    ]
}

/// Tests that find rare faults and take a night.
fn nightly() -> Vec<Step> {
    let mut steps = vec![
        long_step("Raft pitfalls", "xtask pitfalls"),
        long_step("planted bugs", "xtask plant"),
        long_step("nightly lockstep", "xtask lockstep --seeds 1..1000"),
        long_step("nightly twins", "xtask lockstep --twins --seeds 1..500"),
        long_step("nightly moving", "xtask check-moving --long"),
        long_step("fuzzing", "xtask fuzz"),
    ];
    for (name, command) in [("simulation", "sim --release"), ("real faults", "jepsen")] {
        steps.extend((1..=4).map(|quarter| {
            let command = format!("xtask {command} --profile nightly --quarter {quarter}");
            long_step(&format!("nightly {name} {quarter}"), &command)
        }));
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[test]
    fn each_step_has_a_valid_command_and_stands_after_its_needs() {
        for steps in [suite(true, false, 7), suite(false, true, 7), for_release()] {
            for (index, step) in steps.iter().enumerate() {
                let is_earlier = |name: &str| steps[..index].iter().any(|it| it.name == name);
                assert!(step.needs.iter().all(|need| is_earlier(need)), "{step:?}");
                assert!(!is_earlier(&step.name), "{step:?}");
                let words = ["xtask".to_owned()].into_iter().chain(step.args.clone());
                let is_valid = crate::Xtask::try_parse_from(words).is_ok();
                assert!(is_valid || !step.program.ends_with("xtask"), "{step:?}");
            }
        }
    }

    #[test]
    fn each_long_step_is_a_hosted_job() {
        let workflow = include_str!("../../../../.github/workflows/long.yml");
        let lines = workflow.lines().map(str::trim);
        let jobs = lines.skip_while(|line| *line != "step:").skip(1);
        let jobs: Vec<&str> = jobs.map_while(|line| line.strip_prefix("- ")).collect();
        let steps = [required(), nightly()].concat();
        assert_eq!(jobs, Vec::from_iter(steps.iter().map(|step| &step.name)));
    }
}
