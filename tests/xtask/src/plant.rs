//! `cargo xtask plant`: proves that the simulator finds bugs. It plants each bug in the nodes and
//! simulates seeds until one of them fails.
//!
//! A seed counts only if it passes without the bug. A second run with the checkers off shows which
//! bugs only the checkers find; failed assertions and nodes that stop still count there.

use crate::program::build_with;
use crate::{root, say, target_dir};
use std::fmt::Write as _;
use std::process::Command;
use std::time::Instant;

/// The bugs to plant, and the seeds to try.
#[derive(Debug, clap::Args)]
pub(crate) struct PlantArgs {
    /// Plant only this bug; repeat for more
    #[arg(long = "bug")]
    bugs: Vec<String>,
    /// Try at most this many seeds for each bug
    #[arg(long, default_value_t = 40)]
    seeds: u64,
    /// Call the cluster under faults for this many simulated seconds
    #[arg(long, default_value_t = 60)]
    ticks: u64,
    /// Write the table into docs/internals/planted-bugs.md
    #[arg(long)]
    write: bool,
    /// Use the program of the last build
    #[arg(long)]
    no_build: bool,
}

/// A bug in the simulator's list.
struct Bug {
    name: String,
    room: String,
    what: String,
}

/// The first seed that found a bug, the number of seeds tried, and the checks that failed.
struct Caught {
    seed: u64,
    seeds: u64,
    by: Vec<(String, String)>,
}

/// The beginning of the table in the document.
const TABLE: &str = "| bug |";
const DOCUMENT: &str = "docs/internals/planted-bugs.md";

/// Plants all bugs, and fails if the simulator misses one.
pub(crate) fn run(args: &PlantArgs) -> Result<(), String> {
    if !args.no_build {
        build_with(&["planted"])?;
    }
    let bugs = select_bugs(args)?;
    let mut table = format!(
        "{TABLE} what goes wrong | room | found by | seed | after seeds | ticks | real s | checks off |\n\
         |---|---|---|---|---|---|---|---|---|\n"
    );
    let mut missed = Vec::new();
    for bug in &bugs {
        let began = Instant::now();
        let caught = find_bug(args, bug)?;
        let real = began.elapsed().as_secs_f64();
        let Some(caught) = caught else {
            let row = format!(
                "NOT FOUND | | {} | {} | {real:.0} | |",
                args.seeds, args.ticks
            );
            say(&format!("{}: {row}", bug.name));
            // Writing to a string cannot fail.
            writeln!(
                table,
                "| `{}` | {} | {} | {row}",
                bug.name, bug.what, bug.room
            )
            .ok();
            missed.push(bug.name.clone());
            continue;
        };
        let off = rerun_without_checks(args, bug, caught.seed)?;
        writeln!(
            table,
            "| `{}` | {} | {} | {} | {} | {} | {} | {real:.0} | {} |",
            bug.name,
            bug.what,
            bug.room,
            format_checks(&caught.by),
            caught.seed,
            caught.seeds,
            args.ticks,
            off.map_or_else(|| "passes".to_owned(), |by| format_checks(&by)),
        )
        .ok();
        let by = format_checks(&caught.by);
        say(&format!(
            "{}: seed {}, {real:.0} s: {by}",
            bug.name, caught.seed
        ));
    }
    say(&format!("\n{table}"));
    if args.write {
        write_document(&table)?;
    }
    if missed.is_empty() {
        return Ok(());
    }
    Err(format!("bugs that no seed finds: {}", missed.join(", ")))
}

fn select_bugs(args: &PlantArgs) -> Result<Vec<Bug>, String> {
    let mut bugs = Vec::new();
    for line in simulator(&["--list"])?.1.lines() {
        let mut parts = line.splitn(3, '|').map(str::to_owned);
        if let (Some(name), Some(room), Some(what)) = (parts.next(), parts.next(), parts.next()) {
            bugs.push(Bug { name, room, what });
        }
    }
    if let Some(unknown) = args
        .bugs
        .iter()
        .find(|name| !bugs.iter().any(|bug| bug.name == **name))
    {
        return Err(format!("there is no bug {unknown}"));
    }
    bugs.retain(|bug| args.bugs.is_empty() || args.bugs.contains(&bug.name));
    Ok(bugs)
}

fn find_bug(args: &PlantArgs, bug: &Bug) -> Result<Option<Caught>, String> {
    let (seeds, ticks) = (format!("1..{}", args.seeds + 1), args.ticks.to_string());
    let (passed, text) = simulator(&[
        "--until-violation",
        "--plant",
        &bug.name,
        "--seeds",
        &seeds,
        "--ticks",
        &ticks,
    ])?;
    match parse_caught(&text) {
        Some(caught) => Ok(Some(caught)),
        None if passed => Ok(None),
        None => Err(format!("the simulator did not say what it found:\n{text}")),
    }
}

/// Runs the seed with the checkers off. Returns what still fails, or `None`.
fn rerun_without_checks(
    args: &PlantArgs,
    bug: &Bug,
    seed: u64,
) -> Result<Option<Vec<(String, String)>>, String> {
    let (seed, ticks) = (seed.to_string(), args.ticks.to_string());
    let (_, text) = simulator(&[
        "--until-violation",
        "--checkers",
        "off",
        "--plant",
        &bug.name,
        "--seed",
        &seed,
        "--ticks",
        &ticks,
    ])?;
    Ok(parse_caught(&text).map(|caught| caught.by))
}

/// Runs the simulator, and returns its success and its output.
fn simulator(args: &[&str]) -> Result<(bool, String), String> {
    let mut command = Command::new(target_dir().join("debug/planted"));
    let output = command.args(args).current_dir(root()).output();
    let output = output.map_err(|error| format!("{command:?}: {error}"))?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    Ok((output.status.success(), text))
}

/// Reads a line `CAUGHT seed 3, 2 seeds: checker one, assertion other`.
fn parse_caught(text: &str) -> Option<Caught> {
    for line in text.lines() {
        if let Some(rest) = line.strip_prefix("CAUGHT seed ") {
            let (counts, by) = rest.split_once(": ")?;
            let (seed, seeds) = counts.split_once(", ")?;
            let by = by.split(", ").filter_map(|by| by.split_once(' '));
            return Some(Caught {
                seed: seed.parse().ok()?,
                seeds: seeds.split_once(' ')?.0.parse().ok()?,
                by: by
                    .map(|(layer, name)| (layer.into(), name.into()))
                    .collect(),
            });
        }
    }
    None
}

/// Formats the failed checks by layer: `checker: one, other; node: nodes_run`.
fn format_checks(by: &[(String, String)]) -> String {
    let mut layers: Vec<(&str, Vec<&str>)> = Vec::new();
    for (layer, name) in by {
        match layers.iter_mut().find(|(known, _)| known == layer) {
            Some((_, names)) => names.push(name),
            None => layers.push((layer, vec![name])),
        }
    }
    let layers: Vec<String> = layers
        .into_iter()
        .map(|(layer, names)| format!("{layer}: {}", names.join(", ")))
        .collect();
    layers.join("; ")
}

/// Replaces the table of the document.
fn write_document(table: &str) -> Result<(), String> {
    let path = root().join(DOCUMENT);
    let failed = |error: std::io::Error| format!("{DOCUMENT}: {error}");
    let text = std::fs::read_to_string(&path).map_err(failed)?;
    let head = text.split(TABLE).next().unwrap_or_default();
    std::fs::write(&path, format!("{head}{table}")).map_err(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_simulator_says_is_read() {
        let text = "seed 3: 3 nodes\nCAUGHT seed 3, 2 seeds: assertion a, checker b, checker c\n";
        let found = parse_caught(text).expect("it is there");
        assert_eq!((found.seed, found.seeds), (3, 2));
        assert_eq!(format_checks(&found.by), "assertion: a; checker: b, c");
        assert!(parse_caught("2 of 2 seeds\n").is_none());
    }
}
