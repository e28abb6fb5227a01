//! Tests the storage code alone, under real power cuts.

use clap::Parser;
use std::path::PathBuf;
use std::process::ExitCode;
use steadfast_jepsen::processes::machine::Machine;
use steadfast_jepsen::processes::sealed::{self, Entered};
use steadfast_jepsen::program::{exit_code, say};
use steadfast_jepsen::torture::life::{Life, keep};
use steadfast_jepsen::torture::{RunOptions, run};
use steadfast_planted::{Bug, plant};

/// Cut the power under log, state files and sled, and check what is left.
#[derive(Debug, Parser)]
#[command(args_override_self = true)]
struct Arguments {
    /// Cut the power this many times
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    cuts: u64,
    /// Draw the load and the moments of the cuts from this seed
    #[arg(long)]
    seed: Option<u64>,
    /// Keep the disk and the logs in this folder
    #[arg(long)]
    out: Option<PathBuf>,
    /// Plant this bug, and succeed only if it is found
    #[arg(long, value_parser = bug)]
    plant: Option<Bug>,
    /// Show whether this machine can cut the power of a disk
    #[arg(long)]
    list: bool,
    #[command(flatten)]
    life: LifeArguments,
}

/// The arguments of the process under test, which this program starts itself.
#[derive(Debug, clap::Args)]
struct LifeArguments {
    #[arg(long, hide = true)]
    life_in: Option<PathBuf>,
    #[arg(long, hide = true, default_value_t = 0)]
    story: u64,
    #[arg(long, hide = true, default_value_t = 0)]
    life: u64,
    #[arg(long, hide = true, default_value_t = 0)]
    committed: u64,
}

fn bug(name: &str) -> Result<Bug, String> {
    Bug::named(name).ok_or_else(|| "no such bug".to_owned())
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    if plant(arguments.plant).is_err() {
        say("this build has no bugs to plant: `cargo xtask torture --plant` makes one that has");
        return ExitCode::FAILURE;
    }
    let held = match &arguments.life.life_in {
        Some(dir) => live(&arguments, dir.clone()),
        None => perform(&arguments),
    };
    exit_code(held)
}

/// Runs one life of the process under test.
fn live(arguments: &Arguments, dir: PathBuf) -> Result<bool, String> {
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::WARN)
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .init();
    let result = keep(&Life {
        dir,
        story: arguments.life.story,
        number: arguments.life.life,
        committed: arguments.life.committed,
        seed: arguments.seed.unwrap_or_default(),
    });
    Ok(result.is_ok())
}

fn perform(arguments: &Arguments) -> Result<bool, String> {
    let words = |error: std::io::Error| error.to_string();
    let entered = sealed::enter("torture", arguments.seed, arguments.out.as_deref());
    let (seed, out) = match entered.map_err(words)? {
        Entered::Inside { seed, out } => (seed, out),
        Entered::Outside(status) => return Ok(status.success()),
    };
    let can = Machine::disks(&out);
    if arguments.list {
        say(&can.map_or_else(
            |why| format!("(not here: {why})"),
            |()| "possible".to_owned(),
        ));
        return Ok(true);
    }
    can.map_err(|why| format!("not here: {why}"))?;
    say(&format!("seed {seed}"));
    let planted = arguments
        .plant
        .map(|bug| vec!["--plant".to_owned(), bug.name().to_owned()]);
    let options = RunOptions {
        cuts: arguments.cuts,
        seed,
        out: out.clone(),
        arguments: planted.unwrap_or_default(),
    };
    let outcome = run(&options, say).map_err(|trouble| trouble.to_string())?;
    say(&outcome.tally.to_string());
    let lacks = outcome.lacks.join(", ");
    match (&outcome.violation, arguments.plant) {
        (None, _) if !lacks.is_empty() => say(&format!("UNKNOWN too little of: {lacks}")),
        (None, None) => say("all held"),
        (None, Some(bug)) => say(&format!("NOT FOUND: {}", bug.name())),
        (Some(what), None) => say(&format!("VIOLATION {what}")),
        (Some(what), Some(bug)) => say(&format!("CAUGHT {}: {what}", bug.name())),
    }
    say(&format!(
        "what the lives said is in {}",
        out.join("lives.log").display()
    ));
    // A run that met some situations too rarely proves nothing, not even that it found a planted bug.
    Ok(lacks.is_empty() && outcome.violation.is_some() == arguments.plant.is_some())
}
