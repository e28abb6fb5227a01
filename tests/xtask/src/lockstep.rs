//! `cargo xtask lockstep`: starts a real Temporal server and one node, and runs `tests/lockstep`.

use crate::bench::Cluster;
use crate::jepsen::SKIPPED;
use crate::program::{build, run_command};
use crate::temporal::DevServer;
use crate::{root, say, sdks, target_dir};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

const USUAL_SEEDS: &str = "1..100";

/// Each case of the twins has its own namespace, and Temporal never frees its 4 MB of metrics.
const SEEDS_PER_ROUND: usize = 50;

const AREAS: [&str; 8] = [
    "workflows",
    "activities",
    "schedules",
    "filters",
    "deployments",
    "nexus",
    "pauses",
    "rare",
];

/// The cases to play.
#[derive(Debug, clap::Args)]
pub(crate) struct LockstepArgs {
    /// Play these seeds, such as 7,20..30; both ends are included [default: 1..100]
    #[arg(long)]
    seeds: Option<String>,
    /// Play this list of steps, such as 'start a; poll a; complete a | timer t1'; repeatable
    #[arg(long)]
    steps: Vec<String>,
    /// Play what CI plays: seeds for each area, and cases.txt or twins.txt of tests/lockstep
    #[arg(long, conflicts_with = "seeds")]
    stable: bool,
    /// Begin each case on Temporal alone, import its namespace, and go on with both servers
    #[arg(long)]
    twins: bool,
    /// Play only this part of each seed; repeatable
    #[arg(long, value_parser = AREAS)]
    area: Vec<String>,
    /// Play this many cases at a time
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u16).range(1..))]
    jobs: u16,
    /// Shrink each kind of difference for this many seconds
    #[arg(long, default_value_t = 60)]
    shrink: u32,
    /// Use the program of the last build
    #[arg(long)]
    no_build: bool,
    /// Skip the run if micromamba, which installs the Temporal server, is missing
    #[arg(long)]
    where_possible: bool,
}

/// Installs, builds and plays. Returns the tester's verdict, so that its counts are the last line.
pub(crate) fn run(args: &LockstepArgs) -> Result<ExitCode, String> {
    if !args.no_build {
        sdks::install()?;
    }
    run_command(python("test_known.py"), "the tests of the rules failed")?;
    let temporal = target_dir().join("sdk/temporal/bin/temporal");
    if !temporal.exists() {
        let why = "the Temporal server comes with micromamba, which is missing";
        if !args.where_possible {
            return Err(format!("{why}; install micromamba"));
        }
        say(&format!("{SKIPPED} lockstep: {why}"));
        return Ok(ExitCode::SUCCESS);
    }
    let given = std::env::var_os("STEADFAST_BIN").map(PathBuf::from);
    if given.is_none() && !args.no_build {
        build()?;
    }
    let program = given.unwrap_or_else(|| target_dir().join("debug/steadfast"));
    let usual = (!args.stable && args.steps.is_empty()).then_some(USUAL_SEEDS);
    let rounds = match args.seeds.as_deref().or(usual) {
        Some(seeds) if args.twins => rounds(seeds)?.into_iter().map(Some).collect(),
        seeds => vec![seeds.map(str::to_owned)],
    };
    let mut failed = 0;
    for seeds in &rounds {
        failed += usize::from(!play(args, &temporal, &program, seeds.as_deref())?);
    }
    if rounds.len() > 1 {
        let passed = rounds.len() - failed;
        say(&format!("twins: {passed} rounds passed, {failed} failed"));
    }
    Ok(ExitCode::from(u8::from(failed > 0)))
}

/// Splits seeds such as `7,20..300` into the lists that one Temporal server can play.
fn rounds(text: &str) -> Result<Vec<String>, String> {
    let mut seeds = Vec::new();
    for part in text.split(',') {
        let (first, last) = part.split_once("..").unwrap_or((part, part));
        match (first.parse::<u32>(), last.parse()) {
            (Ok(first), Ok(last)) if first <= last => {
                seeds.extend((first..=last).map(|seed| seed.to_string()));
            }
            _ => return Err(format!("--seeds: {part} is no seed and no range of seeds")),
        }
    }
    let rounds = seeds.chunks(SEEDS_PER_ROUND);
    Ok(rounds.map(|round| round.join(",")).collect())
}

/// Starts both servers and runs the tester. Returns whether it passes.
fn play(
    args: &LockstepArgs,
    temporal: &Path,
    program: &Path,
    seeds: Option<&str>,
) -> Result<bool, String> {
    let name = if args.twins { "twins" } else { "lockstep" };
    let left =
        start_temporal(temporal, name).map_err(|error| format!("the Temporal server: {error}"))?;
    let settings = settings("both.conf").map_err(|error| format!("both.conf: {error}"))?;
    let mut options = vec!["--nodes", "1"];
    options.extend(settings.iter().map(String::as_str));
    let node = Cluster::with_options(
        program.to_owned(),
        target_dir().join(format!("lockstep-{}", std::process::id())),
        &options,
    )?;
    let mut tester = tester(args);
    tester.args(["--left", &left.address, "--right", &node.addresses()]);
    if args.twins {
        tester.arg("--twins").arg(program);
    }
    tester.args(seeds.iter().flat_map(|seeds| ["--seeds", seeds]));
    match tester.status() {
        Ok(status) => Ok(status.success()),
        Err(error) => Err(format!("{tester:?}: {error}")),
    }
}

/// Returns the options that set the dynamic configuration of a file.
fn settings(file: &str) -> io::Result<Vec<String>> {
    let text = fs::read_to_string(root().join("tests/lockstep").join(file))?;
    let is_setting = |line: &&str| !line.is_empty() && !line.starts_with('#');
    let option = |line| format!("--dynamic-config-value={line}");
    Ok(text.lines().filter(is_setting).map(option).collect())
}

fn start_temporal(program: &Path, name: &str) -> io::Result<DevServer> {
    let options = [settings("both.conf")?, settings("temporal.conf")?].concat();
    DevServer::start(program, name, &options)
}

fn python(file: &str) -> Command {
    let mut command = Command::new(target_dir().join("sdk/python/bin/python"));
    command.arg(root().join("tests/lockstep").join(file));
    command
}

fn tester(args: &LockstepArgs) -> Command {
    let mut command = python("run.py");
    command
        .args(["--jobs", &args.jobs.to_string()])
        .args(["--shrink", &args.shrink.to_string()])
        .args(args.steps.iter().flat_map(|steps| ["--steps", steps]))
        .args(args.area.iter().flat_map(|area| ["--area", area]));
    if args.stable {
        command.arg("--stable");
    }
    command
}
