//! Compares two programs: both clusters run at once, and take the same load in turns.

use super::{Cluster, To, cluster};
use crate::{document, say, target_dir};
use serde_json::Value;
use std::path::Path;
use std::time::Duration;

/// Workflows in flight, and number of workflows in one turn.
const LOADS: [(u32, u32); 5] = [(1, 500), (2, 600), (4, 800), (16, 2_000), (64, 3_000)];
const TURNS: usize = 5;
/// TLS costs about as much as two turns differ, so its measurement takes many short turns.
const SECURITY_LOADS: [(u32, u32); 3] = [(1, 200), (16, 800), (64, 1_000)];
const SECURITY_TURNS: usize = 21;
/// After this time a new node has written its first mark, which changes how it reads.
const SETTLED_AFTER: Duration = Duration::from_secs(40);

/// The figures of one turn.
#[derive(Debug, Clone, Copy, Default)]
struct Turn {
    per_second: f64,
    start_ms: f64,
    cpu_ms: f64,
}

/// Measures the built program beside another one, and prints the medians and their ratios.
pub(crate) fn run(other: &Path) -> Result<(), String> {
    cluster::build()?;
    let old = Cluster::of(other.to_owned(), target_dir().join("bench-other"))?;
    let old = old.driven_by(cluster::program());
    say(&compare(
        [&old, &Cluster::start()?],
        ["other", "this one"],
        &LOADS,
        TURNS,
    )?);
    Ok(())
}

/// Measures what TLS and API keys cost, and writes the table.
pub(crate) fn security() -> Result<(), String> {
    cluster::build()?;
    let (plain, secured) = (Cluster::start()?, Cluster::secured()?);
    let (clusters, names) = ([&plain, &secured], ["plaintext", "TLS and a key"]);
    let table = compare(clusters, names, &SECURITY_LOADS, SECURITY_TURNS)?;
    let text = format!("{}\n\n{table}", document::setting(&cluster::program()));
    say(&text);
    document::replace(super::DOCUMENT, "bench --security", &text)
}

/// Returns a table of the medians, and of the second cluster's share of the first.
fn compare(
    clusters: [&Cluster; 2],
    names: [&str; 2],
    loads: &[(u32, u32)],
    turn_count: usize,
) -> Result<String, String> {
    for cluster in clusters {
        turn(cluster, (16, 2_000))?;
    }
    std::thread::sleep(SETTLED_AFTER);
    let [first, second] = names;
    let mut table = format!(
        "| in flight | {first}: per second, start ms, CPU ms | {second} | speed | CPU |\n\
         |---|---|---|---|---|\n"
    );
    for &load in loads {
        let mut turns = [Vec::new(), Vec::new()];
        for number in 0..turn_count {
            // The first program of a pair has the quieter machine, so the order alternates.
            for index in [number % 2, (number + 1) % 2] {
                turns[index].push(turn(clusters[index], load)?);
            }
        }
        let [before, now] = turns.map(|turns| median(&turns));
        let words = |turn: Turn| {
            format!(
                "{:.0}, {:.2}, {:.3}",
                turn.per_second, turn.start_ms, turn.cpu_ms
            )
        };
        let (speed, cpu) = (
            now.per_second / before.per_second,
            now.cpu_ms / before.cpu_ms,
        );
        let (in_flight, before, now) = (load.0, words(before), words(now));
        table += &format!("| {in_flight} | {before} | {now} | {speed:.2} | {cpu:.2} |\n");
    }
    Ok(table)
}

fn turn(cluster: &Cluster, (in_flight, workflows): (u32, u32)) -> Result<Turn, String> {
    let (in_flight, workflows) = (in_flight.to_string(), workflows.to_string());
    let options = ["--in-flight", &in_flight, "--workflows", &workflows];
    let report = cluster.measure(To::Leader, &options)?;
    let number = |value: &Value| value.as_f64().ok_or("the report lacks a number");
    Ok(Turn {
        per_second: number(&report["per_second"])?,
        start_ms: number(&report["start_p50"])?,
        cpu_ms: number(&report["servers"]["cpu"])?,
    })
}

fn median(turns: &[Turn]) -> Turn {
    let of = |part: fn(&Turn) -> f64| {
        let mut numbers: Vec<f64> = turns.iter().map(part).collect();
        numbers.sort_by(f64::total_cmp);
        numbers.get(numbers.len() / 2).copied().unwrap_or_default()
    };
    Turn {
        per_second: of(|turn| turn.per_second),
        start_ms: of(|turn| turn.start_ms),
        cpu_ms: of(|turn| turn.cpu_ms),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_slow_turn_does_not_count() {
        let turn = |per_second| Turn {
            per_second,
            ..Turn::default()
        };
        let turns = [90.0, 100.0, 1.0, 110.0, 95.0].map(turn);
        assert!((median(&turns).per_second - 95.0).abs() < f64::EPSILON);
    }
}
