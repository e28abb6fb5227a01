//! Simulates seeds, one on each core at a time, and prints the result of each.

mod long;
mod seeds;
mod speed;

use clap::Parser;
use mimalloc::MiMalloc;
use seeds::{End, Outcome, Seeds};
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::{Duration, Instant};
use steadfast_jepsen::profile::SIMULATION_NIGHTLY;
use steadfast_jepsen::program::{exit_code, say};
use steadfast_jepsen::simulation::{Load, SITUATIONS};

/// The product's binary uses the same allocator.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Simulate whole clusters under faults, each from a seed.
#[derive(Debug, Parser)]
#[command(args_override_self = true)]
struct Arguments {
    /// Run this seed
    #[arg(long, conflicts_with = "seeds")]
    seed: Option<u64>,
    /// Run the seeds from A to B - 1, given as `A..B`; 1..31 by default
    #[arg(long, value_parser = range)]
    seeds: Option<std::ops::Range<u64>>,
    /// Run a long series, and continue it at the next start
    #[arg(long, value_parser = [SIMULATION_NIGHTLY.name], conflicts_with_all = ["seed", "seeds"])]
    #[arg(requires = "folder")]
    profile: Option<String>,
    /// Keep the progress of the series in this folder
    #[arg(long, requires = "profile")]
    folder: Option<std::path::PathBuf>,
    /// Run only this quarter of the series, from 1 to 4
    #[arg(long, requires = "profile", value_parser = clap::value_parser!(u64).range(1..=4))]
    quarter: Option<u64>,
    /// Stop after this many seeds of the series
    #[arg(long, requires = "profile")]
    most: Option<u64>,
    /// Call the cluster under faults for this many simulated seconds
    #[arg(long, default_value_t = 60)]
    ticks: u64,
    /// Start no seed after this many real seconds, as `60s`
    #[arg(long = "for", value_parser = seconds)]
    bound: Option<Duration>,
    /// Run this many seeds at once; one for each core by default
    #[arg(long)]
    jobs: Option<usize>,
    /// Run each seed twice and compare the traces; one seed in fifty does so anyway
    #[arg(long)]
    check_determinism: bool,
    /// Measure how fast one core simulates seeds with three nodes
    #[arg(long, conflicts_with_all = ["seed", "profile", "jobs", "bound", "check_determinism"])]
    speed: bool,
    /// Begin each seed on another cluster, and import its namespace under faults
    #[arg(long = "move", conflicts_with_all = ["profile", "speed"])]
    moves: bool,
    /// Give each seed an object store that fails; one seed in seven has it anyway
    #[arg(long, conflicts_with_all = ["profile", "speed", "moves"])]
    object_store: bool,
    /// Write the trace to this file
    #[arg(long, requires = "seed")]
    trace: Option<std::path::PathBuf>,
}

/// A series of at least this many seeds must meet every rare situation.
const ALL_SITUATIONS_FROM: u64 = 1_000;

fn range(text: &str) -> Result<std::ops::Range<u64>, String> {
    let (from, to) = text.split_once("..").ok_or("a range is A..B")?;
    let number = |text: &str| text.parse::<u64>().map_err(|error| error.to_string());
    Ok(number(from)?..number(to)?)
}

fn seconds(text: &str) -> Result<Duration, String> {
    let number = text.trim_end_matches('s').parse();
    number
        .map(Duration::from_secs)
        .map_err(|_| "seconds, as 60s".to_owned())
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    if let Some(folder) = &arguments.folder {
        return exit_code(long::run(&arguments, folder));
    }
    if arguments.speed {
        let seeds = arguments.seeds.unwrap_or(1..21);
        let ticks = Duration::from_secs(arguments.ticks);
        return exit_code(Ok(speed::measure(seeds, ticks)));
    }
    let seeds = match (arguments.seed, arguments.seeds.clone()) {
        (Some(seed), _) => seed..seed + 1,
        (None, Some(seeds)) => seeds,
        (None, None) => 1..31,
    };
    let asked = seeds.end.saturating_sub(seeds.start);
    let began = Instant::now();
    let mut all = Sum::default();
    let seeds = arguments.these(seeds);
    let end = seeds.run(|outcome| all.add(&outcome));
    all.tell(asked, began.elapsed());
    let found = !all.missing().is_empty() || !all.failed.is_empty();
    exit_code(Ok(end == End::Done && !found && all.done > 0))
}

impl Arguments {
    /// Returns these seeds with the options of the command line.
    fn these(&self, seeds: std::ops::Range<u64>) -> Seeds {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Seeds {
            seeds,
            done: BTreeSet::new(),
            most: self.most.unwrap_or(u64::MAX),
            lasts: Duration::from_secs(self.ticks),
            load: match (self.moves, self.object_store) {
                (true, _) => Load::Moving,
                (false, true) => Load::Storing,
                (false, false) => Load::Drawn,
            },
            jobs: self.jobs.unwrap_or(cores),
            bound: self.bound,
            all_twice: self.check_determinism,
            trace: self.trace.clone(),
            stop: Arc::default(),
        }
    }
}

/// Returns the rare situations that never occurred. Empty for a short series, which need not meet them
/// all.
fn missing(seeds: u64, seen: &BTreeMap<String, u64>) -> Vec<String> {
    if seeds < ALL_SITUATIONS_FROM {
        return Vec::new();
    }
    let all = SITUATIONS.iter().map(|situation| format!("{situation:?}"));
    all.filter(|name| !seen.contains_key(name)).collect()
}

/// Returns how often each fault and each rare situation occurred in a seed.
fn seen(outcome: &Outcome) -> impl Iterator<Item = (String, u64)> {
    let faults = outcome.verdict.faults.iter();
    let faults = faults.map(|(fault, times)| (fault.clone(), u64::from(*times)));
    let situations = outcome.verdict.situations.iter();
    faults.chain(situations.map(|(met, times)| (format!("{met:?}"), u64::from(*times))))
}

/// The sums over all seeds.
#[derive(Debug, Default)]
struct Sum {
    done: u64,
    simulated: Duration,
    operations: usize,
    failed: Vec<u64>,
    /// How often each fault and each rare situation occurred.
    seen: BTreeMap<String, u64>,
}

impl Sum {
    fn add(&mut self, outcome: &Outcome) {
        say(&outcome.text);
        self.done += 1;
        self.simulated += outcome.verdict.simulated;
        self.operations += outcome.verdict.operations;
        if !outcome.verdict.violations.is_empty() {
            self.failed.push(outcome.seed);
        }
        for (name, times) in seen(outcome) {
            *self.seen.entry(name).or_default() += times;
        }
    }

    fn missing(&self) -> Vec<String> {
        missing(self.done, &self.seen)
    }

    fn tell(&self, asked: u64, real: Duration) {
        let real = real.as_secs_f64();
        let simulated = self.simulated.as_secs_f64();
        let speed = simulated / real.max(0.001);
        let seen = self.seen.iter();
        let seen: Vec<String> = seen
            .map(|(name, times)| format!("{name} {times}"))
            .collect();
        say(&format!("in all: {}", seen.join(", ")));
        say(&format!(
            "{} of {asked} seeds, {simulated:.0} simulated s in {real:.0} s ({speed:.0} to one), {} operations",
            self.done, self.operations,
        ));
        if !self.failed.is_empty() {
            say(&format!("failed seeds: {:?}", self.failed));
        }
        if !self.missing().is_empty() {
            say(&format!("never seen: {}", self.missing().join(", ")));
        }
    }
}
