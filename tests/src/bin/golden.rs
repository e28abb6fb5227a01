//! `cargo xtask golden`: the golden suites on three real nodes.

use clap::Parser;
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::golden::leader_kills::{self, draw_names};
use steadfast_tests::golden::lists::Exceptions;
use steadfast_tests::golden::moved::Moving;
use steadfast_tests::golden::outcome::{self, Outcome, Outcomes};
use steadfast_tests::golden::suite::Suite;
use steadfast_tests::{Error, io};

#[derive(Debug, Parser)]
struct Golden {
    /// The folder that holds `histories` and `probes`
    #[arg(long)]
    golden: PathBuf,
    /// An interpreter with the official SDK and grpcio
    #[arg(long)]
    python: PathBuf,
    /// The folder of later.txt and known_gaps.txt
    #[arg(long)]
    lists: PathBuf,
    /// Where all outcomes are written to
    #[arg(long)]
    log: PathBuf,
    /// Only this suite
    #[arg(long)]
    suite: Option<String>,
    /// Only names that hold this text or match this glob
    #[arg(long)]
    filter: Vec<String>,
    /// Plays the excepted ones too
    #[arg(long)]
    all: bool,
    /// Takes those that pass out of the lists
    #[arg(long)]
    shrink: bool,
    /// Kills the leader again and again meanwhile; this driver plays the scenarios
    #[arg(long)]
    leader_kills: Option<PathBuf>,
    /// Moves closed histories to an object store; this driver waits for each move
    #[arg(long, conflicts_with = "leader_kills")]
    moved: Option<PathBuf>,
    /// Plays so many of each suite, drawn from the seed
    #[arg(long, default_value_t = usize::MAX)]
    draw: usize,
    /// For the draw, and for the moments of leader kills
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

#[tokio::main]
async fn main() -> ExitCode {
    match run(&Golden::parse()).await {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(why) => {
            say(&format!("golden: {why}"));
            ExitCode::FAILURE
        }
    }
}

async fn run(args: &Golden) -> Result<bool, Error> {
    let later = Exceptions::read(&args.lists.join("later.txt"))?;
    let gaps = Exceptions::read(&args.lists.join("known_gaps.txt"))?;
    let names = match &args.suite {
        Some(name) => vec![name.as_str()],
        None => vec!["histories", "probes"],
    };
    let open = |name| Suite::open(&args.golden, name, &args.python);
    let suites = names.into_iter().map(open).collect::<Result<Vec<_>, _>>()?;
    match &args.leader_kills {
        None => plain(args, &suites, &later, &gaps).await,
        Some(driver) => leader_kills(args, driver, &suites, &later, &gaps).await,
    }
}

/// Plays the scenarios that pass without kills, while leaders are killed.
async fn leader_kills(
    args: &Golden,
    driver: &Path,
    suites: &[Suite],
    later: &Exceptions,
    gaps: &Exceptions,
) -> Result<bool, Error> {
    let lost = Exceptions::read(&args.lists.join("leader_kills.txt"))?;
    let Some(suite) = suites.iter().find(|suite| suite.name == "histories") else {
        return Err(Error::Program("no histories".into()));
    };
    let mut names = suite.names(&args.filter).await?;
    names.retain(|name| !later.contains(name) && !gaps.contains(name) && !lost.contains(name));
    let names = draw_names(names, args.draw, args.seed);
    let mut cluster = Cluster::start(3).await?;
    let began = Instant::now();
    let killed = leader_kills::play(&mut cluster, suite, driver, &names, args.seed).await?;
    write_log(&args.log, &killed.outcomes)?;
    say(&format!(
        "{} scenarios in {} s, {} leaders killed, seed {}",
        killed.outcomes.len(),
        began.elapsed().as_secs(),
        killed.kills,
        args.seed
    ));
    killed.retries.iter().for_each(|line| say(line));
    let none = Exceptions::default();
    let verdict = outcome::judge(&killed.outcomes, &none, &none);
    say(&verdict.text(&killed.outcomes));
    let played = killed.outcomes.len() == names.len();
    if !played {
        say(&format!("{} were drawn", names.len()));
    }
    Ok(verdict.unexpected.is_empty() && played && killed.kills > 0)
}

async fn plain(
    args: &Golden,
    suites: &[Suite],
    later: &Exceptions,
    gaps: &Exceptions,
) -> Result<bool, Error> {
    // The recordings show Temporal's default, which refuses `ORDER BY` and `LIKE`.
    let as_temporal = "--dynamic-config-value=system.visibilityDisableOrderByClause=true";
    let moving = args.moved.as_deref().map(Moving::new).transpose()?;
    let more = moving.as_ref().map(Moving::options).unwrap_or_default();
    let options: Vec<&str> = more
        .iter()
        .map(String::as_str)
        .chain([as_temporal])
        .collect();
    let cluster = Cluster::start_with(3, &options).await?;
    let address = cluster.addresses(1).grpc.clone();
    let (mut outcomes, mut skipped) = (Outcomes::new(), 0);
    let all = args.all || args.shrink || !args.filter.is_empty();
    for suite in suites {
        let began = Instant::now();
        say(&format!("{} ...", suite.name));
        let (excepted, expected): (Vec<_>, Vec<_>) = chosen_names(args, suite)
            .await?
            .into_iter()
            .partition(|name| later.contains(name) || gaps.contains(name));
        let mut found = suite.play(&address, &expected, moving.as_ref()).await?;
        if all {
            found.extend(suite.play(&address, &excepted, moving.as_ref()).await?);
        }
        skipped += excepted
            .iter()
            .filter(|name| !found.contains_key(*name))
            .count();
        let seconds = began.elapsed().as_secs();
        say(&format!("{}: {} in {seconds} s", suite.name, found.len()));
        outcomes.extend(found);
    }
    if outcomes.is_empty() {
        return Err(Error::Program("no recording matches the filter".into()));
    }
    write_log(&args.log, &outcomes)?;
    let mut verdict = outcome::judge(&outcomes, later, gaps);
    verdict.skipped = skipped;
    say(&verdict.text(&outcomes));
    if args.shrink {
        let passed = |name: &&String| outcomes[*name] == Outcome::Passed;
        let passed: Vec<&str> = outcomes.keys().filter(passed).map(String::as_str).collect();
        for list in ["later.txt", "known_gaps.txt"] {
            shrink(&args.lists.join(list), &passed)?;
        }
    }
    Ok(moving.as_ref().is_none_or(have_moved) && verdict.unexpected.is_empty())
}

async fn chosen_names(args: &Golden, suite: &Suite) -> Result<Vec<String>, Error> {
    let mut names = draw_names(suite.names(&args.filter).await?, args.draw, args.seed);
    if args.moved.is_some() {
        let different = Exceptions::read(&args.lists.join("object_store.txt"))?;
        names.retain(|name| !different.contains(name));
    }
    Ok(names)
}

/// Returns whether most closed runs had moved when they were read. Otherwise the run proves little.
fn have_moved(moving: &Moving) -> bool {
    let [moved, local] = moving.counts();
    say(&format!(
        "closed runs at their first read: {moved} had moved, {local} were local"
    ));
    moved > local
}

/// Removes the exact names that passed from a list. Narrow a glob by hand.
fn shrink(path: &Path, passed: &[&str]) -> Result<(), Error> {
    let text = std::fs::read_to_string(path).map_err(io(path.display().to_string()))?;
    let kept: Vec<&str> = text.lines().filter(|line| !passed.contains(line)).collect();
    std::fs::write(path, kept.join("\n") + "\n").map_err(io(path.display().to_string()))
}

/// Writes all outcomes with their details, to examine failures.
fn write_log(path: &Path, outcomes: &Outcomes) -> Result<(), Error> {
    let mut text = String::new();
    for (name, outcome) in outcomes {
        let result = match outcome {
            Outcome::Passed => writeln!(text, "ok {name}"),
            Outcome::Failed(details) => writeln!(text, "FAIL {name}\n{details}"),
        };
        // Writing to a string cannot fail.
        result.ok();
    }
    std::fs::write(path, text).map_err(io(path.display().to_string()))
}

/// Prints a line.
fn say(line: &str) {
    // The reader of the output may be gone.
    writeln!(std::io::stdout(), "{line}").ok();
}
