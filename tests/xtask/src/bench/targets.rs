//! Compares two programs under the loads that have targets, and while they are idle.

use super::cluster::{self, Cluster};
use super::idle::{self, Idle};
use super::pairs::{self, Figure, Pairs, Turn, rounded};
use super::{Row, To};
use crate::{document, say, target_dir};
use std::path::Path;
use std::time::Duration;
use steadfast_test_nodes::cpu_ms;

const PAIRS: usize = 5;
/// The nodes get this time to finish their start.
const IDLE_AFTER: Duration = Duration::from_secs(5);
const IDLE_PERIOD: Duration = Duration::from_secs(20);

/// The last option of each load takes the count.
const LOADS: [Row; 7] = [
    Row {
        name: "1 activity, 1 in flight",
        to: To::Leader,
        args: &["--in-flight=1", "--workflows"],
        count: 300,
    },
    Row {
        name: "1 activity, 64 in flight",
        to: To::Leader,
        args: &["--in-flight=64", "--workflows"],
        count: 2_400,
    },
    Row {
        name: "1 activity, 256 in flight",
        to: To::Leader,
        args: &["--in-flight=256", "--workflows"],
        count: 2_400,
    },
    Row {
        name: "1 activity, 2,560 in flight",
        to: To::Leader,
        args: &["--in-flight=2560", "--workflows"],
        count: 5_120,
    },
    Row {
        name: "1 activity, 64 in flight, through a follower",
        to: To::Follower,
        args: &["--in-flight=64", "--workflows"],
        count: 2_400,
    },
    Row {
        name: "20 activities, 32 in flight",
        to: To::Leader,
        args: &["--in-flight=32", "--activities=20", "--workflows"],
        count: 128,
    },
    Row {
        name: "signals to one workflow, 64 in flight",
        to: To::Leader,
        args: &["--in-flight=64", "--signals"],
        // A workflow accepts at most 10,000 signals.
        count: 9_000,
    },
];
/// The index of the load with which the rows of [`RELATIVE`] are compared.
const USUAL: usize = 1;
/// Each row has a name, the index of a load, and a figure.
const RELATIVE: [(&str, usize, Figure); 3] = [
    ("speed with 256", 2, |turn| turn.per_second),
    ("speed with 2,560", 3, |turn| turn.per_second),
    ("server CPU through a follower", 4, |turn| turn.cpu_ms),
];

/// Measures the built program beside another one, and prints the tables.
pub(super) fn run(other: &Path, quick: bool) -> Result<(), String> {
    let (pair_count, divisor) = if quick { (1, 10) } else { (PAIRS, 1) };
    cluster::build()?;
    let this = cluster::program();
    let clusters = [
        Cluster::of(other.to_owned(), target_dir().join("bench-other"))?.driven_by(this.clone()),
        Cluster::of(this.clone(), target_dir().join("bench-this"))?,
    ];
    let idle_rows = measure_idle(&clusters, divisor)?;
    for cluster in &clusters {
        turn(cluster, &LOADS[USUAL], divisor)?;
    }
    let before = [all_cpu_s(&clusters[0])?, all_cpu_s(&clusters[1])?];
    let mut measured = LOADS.map(|_| Pairs::default());
    // Each round has all loads, so that they meet states of the same sizes.
    for round in 1..=pair_count {
        say(&format!("round {round} of {pair_count} ..."));
        for (load, pairs) in LOADS.iter().zip(&mut measured) {
            pairs.add(|side| turn(&clusters[side], load, divisor))?;
        }
    }
    let used = |side: usize| all_cpu_s(&clusters[side]).map(|now| now - before[side]);
    let all_cpu = row("server CPU s of all turns and pauses", [used(0)?, used(1)?]);
    let names = LOADS.iter().map(|load| load.name.to_owned());
    let text = format!(
        "{}\nThe other program: {}\nA ratio is this program / the other.\n\n{}\n\
         | figure | other | this one | ratio |\n|---|---|---|---|\n{}{all_cpu}{idle_rows}",
        document::setting(&this),
        document::describe(other),
        pairs::table(names.zip(&measured)),
        relative_rows(&measured),
    );
    say(&text);
    Ok(())
}

fn turn(cluster: &Cluster, load: &Row, divisor: u32) -> Result<Turn, String> {
    let count = (load.count / divisor).to_string();
    let options = [&["--warmup=8"], load.args, &[&count]].concat();
    Turn::of(&cluster.measure(load.to, &options)?)
}

/// Returns the rows with the largest figures among the nodes of each cluster.
fn measure_idle(clusters: &[Cluster; 2], divisor: u32) -> Result<String, String> {
    say("measuring the idle nodes ...");
    let mut nodes = clusters[0].nodes()?;
    let first_count = nodes.len();
    nodes.extend(clusters[1].nodes()?);
    std::thread::sleep(IDLE_AFTER / divisor);
    let idle = idle::measure(&nodes, IDLE_PERIOD / divisor)?;
    let sides: [&[Idle]; 2] = idle.split_at(first_count).into();
    let largest =
        |figure: fn(&Idle) -> f64| sides.map(|side| side.iter().map(figure).fold(0.0, f64::max));
    let mean = |side: &[Idle]| {
        side.iter().map(|node| node.percent_of_core).sum::<f64>() / side.len() as f64
    };
    let mib = largest(|node| node.resident_mib);
    let percent = largest(|node| node.percent_of_core);
    let rows = [
        row("idle: resident MiB of the largest node", mib),
        row("idle: % of a core, the busiest node", percent),
        row("idle: % of a core, mean of the nodes", sides.map(mean)),
    ];
    Ok(rows.concat())
}

/// Returns the CPU time of all nodes since their start. It includes the merges between two turns.
fn all_cpu_s(cluster: &Cluster) -> Result<f64, String> {
    let nodes = cluster.nodes()?;
    let ms: Result<u64, _> = nodes.iter().map(|node| cpu_ms(node.pid)).sum();
    Ok(ms.map_err(|error| format!("the CPU time of a node: {error}"))? as f64 / 1_000.0)
}

fn relative_rows(measured: &[Pairs]) -> String {
    let rows = RELATIVE.map(|(name, load, figure)| {
        let of = |side| measured[load].median(side, figure) / measured[USUAL].median(side, figure);
        row(&format!("{name}, relative to 64 in flight"), [of(0), of(1)])
    });
    rows.concat()
}

fn row(name: &str, [other, this]: [f64; 2]) -> String {
    let cells = [other, this, this / other].map(rounded);
    format!("| {name} | {} |\n", cells.join(" | "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_program_is_compared_with_its_own_usual_load() {
        let measured = LOADS.map(|load| {
            let is = |option| load.args.contains(&option);
            let this = Turn {
                per_second: if is("--in-flight=2560") { 50.0 } else { 100.0 },
                cpu_ms: if matches!(load.to, To::Follower) {
                    5.0
                } else {
                    4.0
                },
                ..Turn::default()
            };
            let other = Turn {
                per_second: if is("--in-flight=256") { 2.0 } else { 1.0 },
                cpu_ms: 1.0,
                ..this
            };
            let mut pairs = Pairs::default();
            pairs.add(|side| Ok([other, this][side])).unwrap();
            pairs
        });
        assert_eq!(
            relative_rows(&measured).replace(", relative to 64 in flight", ""),
            "| speed with 256 | 2.00 | 1.00 | 0.50 |\n| speed with 2,560 | 1.00 | 0.50 | 0.50 |\n\
             | server CPU through a follower | 1.00 | 1.25 | 1.25 |\n"
        );
    }
}
