//! Compares two programs: their clusters run at once, and take the same load in turns.

use super::{Cluster, To, cluster};
use crate::{document, say, target_dir};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Workflows in flight, and number of workflows in one turn.
const LOADS: [(u32, u32); 5] = [(1, 150), (2, 200), (4, 250), (16, 500), (64, 800)];
const SECURITY_LOADS: [(u32, u32); 3] = [LOADS[0], LOADS[3], LOADS[4]];
/// The speed of a shared machine changes within seconds, so the turns are short and many.
const TURNS: usize = 27;
/// Two clusters of one program differ by some percent, so each side has several.
const CLUSTERS: usize = 3;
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
    let this = cluster::program();
    let old = side("other", |dir| {
        Ok(Cluster::of(other.to_owned(), dir)?.driven_by(this.clone()))
    })?;
    let new = side("this", |dir| Cluster::of(this.clone(), dir))?;
    say(&compare([&old, &new], ["other", "this one"], &LOADS)?);
    Ok(())
}

/// Measures what TLS and API keys cost, and writes the table.
pub(crate) fn security() -> Result<(), String> {
    cluster::build()?;
    let plain = side("plain", |dir| Cluster::of(cluster::program(), dir))?;
    let secured = side("secured", Cluster::secured)?;
    let names = ["plaintext", "TLS and a key"];
    let table = compare([&plain, &secured], names, &SECURITY_LOADS)?;
    let text = format!("{}\n\n{table}", document::setting(&cluster::program()));
    say(&text);
    document::replace(super::DOCUMENT, "bench --security", &text)
}

/// Starts the clusters of one side.
fn side(
    name: &str,
    start: impl Fn(PathBuf) -> Result<Cluster, String>,
) -> Result<Vec<Cluster>, String> {
    let dir = |number| target_dir().join(format!("bench-{name}-{number}"));
    (0..CLUSTERS).map(dir).map(start).collect()
}

/// Returns a table of each side's medians, and of the ratios between neighbouring turns.
fn compare(
    sides: [&[Cluster]; 2],
    [first, second]: [&str; 2],
    loads: &[(u32, u32)],
) -> Result<String, String> {
    for cluster in sides.into_iter().flatten() {
        turn(cluster, (16, 2_000))?;
    }
    std::thread::sleep(SETTLED_AFTER);
    let mut table = format!(
        "| in flight | {first}: per second, start ms, CPU ms | {second} | speed | CPU |\n\
         |---|---|---|---|---|\n"
    );
    for &load in loads {
        let mut turns = [Vec::new(), Vec::new()];
        for number in 0..TURNS {
            // The first program of a pair has the quieter machine, so the order alternates.
            for index in [number % 2, (number + 1) % 2] {
                turns[index].push(turn(&sides[index][number % CLUSTERS], load)?);
            }
        }
        let [before, now] = turns.each_ref().map(|turns| medians(turns));
        let speed = ratios(&turns, |turn| turn.per_second);
        let cpu = ratios(&turns, |turn| turn.cpu_ms);
        table += &format!("| {} | {before} | {now} | {speed} | {cpu} |\n", load.0);
    }
    Ok(table)
}

fn turn(cluster: &Cluster, (in_flight, workflows): (u32, u32)) -> Result<Turn, String> {
    let (in_flight, workflows) = (in_flight.to_string(), workflows.to_string());
    let options = [
        "--warmup=20",
        "--in-flight",
        &in_flight,
        "--workflows",
        &workflows,
    ];
    let report = cluster.measure(To::Leader, &options)?;
    let number = |value: &Value| value.as_f64().ok_or("the report lacks a number");
    Ok(Turn {
        per_second: number(&report["per_second"])?,
        start_ms: number(&report["start_p50"])?,
        cpu_ms: number(&report["servers"]["cpu"])?,
    })
}

fn medians(turns: &[Turn]) -> String {
    let of = |part: fn(&Turn) -> f64| quartiles(turns.iter().map(part))[1];
    format!(
        "{:.0}, {:.2}, {:.2}",
        of(|turn| turn.per_second),
        of(|turn| turn.start_ms),
        of(|turn| turn.cpu_ms)
    )
}

/// Returns the median ratio of the pairs of turns, and the range of their middle half.
fn ratios([before, now]: &[Vec<Turn>; 2], part: fn(&Turn) -> f64) -> String {
    let pairs = before.iter().zip(now);
    let [low, median, high] = quartiles(pairs.map(|(before, now)| part(now) / part(before)));
    format!("{median:.2} ({low:.2} to {high:.2})")
}

fn quartiles(numbers: impl Iterator<Item = f64>) -> [f64; 3] {
    let mut numbers: Vec<f64> = numbers.collect();
    numbers.sort_by(f64::total_cmp);
    let at = |quarter: usize| numbers.get(numbers.len() * quarter / 4).copied();
    [1, 2, 3].map(|quarter| at(quarter).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neither_a_slow_turn_nor_a_slow_period_counts() {
        let turns = |costs: [f64; 5]| {
            let turn = |cpu_ms| Turn {
                cpu_ms,
                ..Turn::default()
            };
            costs.map(turn).to_vec()
        };
        let before = turns([10.0, 10.0, 10.0, 20.0, 20.0]);
        let now = turns([11.0, 11.0, 90.0, 22.0, 24.0]);
        assert_eq!(medians(&before), "0, 0.00, 10.00");
        let cpu = ratios(&[before, now], |turn| turn.cpu_ms);
        assert_eq!(cpu, "1.10 (1.10 to 1.20)");
    }
}
