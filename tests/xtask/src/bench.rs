//! Measures the build for packages: three nodes on this machine, synced to its disk.

mod against;
mod choice;
mod cluster;
mod costs;
mod endurance;
mod failover;
mod flame;
mod growth;
mod idle;
mod limits;
mod lists;
mod object_store;
mod page;
mod pairs;
mod plot;
mod sampled;
mod schedules;
mod sdk;
mod start_dev;
mod strace;
mod targets;
mod temporal;
mod threads;

pub(crate) use choice::{BenchArgs, run};
pub(crate) use cluster::Cluster;

use crate::{document, say, target_dir};
use serde_json::Value;
use std::path::Path;

/// The page with the main table, and the page with all other tables.
const PERFORMANCE: &str = "docs/concepts/performance.md";
const DOCUMENT: &str = "docs/internals/benchmarks.md";
const CIRCUMSTANCES: &str = "\
Three nodes of `steadfast dev`, default configuration, every write synced to disk, \
assertions and digest on.
Times are in ms. CPU, mutations, writes and syncs are per workflow, or per signal.";
/// A third of each load still makes the nodes write and merge files.
const TRAINING_DIVISOR: u32 = 3;

/// One row of the table.
struct Row {
    name: &'static str,
    /// The node or proxy that gets the load.
    to: To,
    args: &'static [&'static str],
    /// Number of workflows (or signals) in a full run.
    count: u32,
}

#[derive(Clone, Copy)]
enum To {
    Leader,
    Follower,
    Proxy,
}

const ROWS: &[Row] = &[
    Row {
        name: "1 activity, 1 in flight",
        to: To::Leader,
        args: &["--in-flight", "1"],
        count: 500,
    },
    Row {
        name: "1 activity, 2 in flight",
        to: To::Leader,
        args: &["--in-flight", "2"],
        count: 1_000,
    },
    Row {
        name: "1 activity, 4 in flight",
        to: To::Leader,
        args: &["--in-flight", "4"],
        count: 1_500,
    },
    Row {
        name: "1 activity, 16 in flight",
        to: To::Leader,
        args: &["--in-flight", "16"],
        count: 4_000,
    },
    Row {
        name: "1 activity, 64 in flight",
        to: To::Leader,
        args: &["--in-flight", "64"],
        count: 10_000,
    },
    Row {
        name: "1 activity, 256 in flight",
        to: To::Leader,
        args: &["--in-flight", "256"],
        count: 10_000,
    },
    Row {
        name: "3 activities, 16 in flight",
        to: To::Leader,
        args: &["--in-flight", "16", "--activities", "3"],
        count: 2_000,
    },
    Row {
        name: "20 activities, 16 in flight",
        to: To::Leader,
        args: &["--in-flight", "16", "--activities", "20"],
        count: 500,
    },
    Row {
        name: "no activity, 64 in flight",
        to: To::Leader,
        args: &["--activities", "0"],
        count: 10_000,
    },
    Row {
        name: "1 activity, 64 in flight, through a follower",
        to: To::Follower,
        args: &["--in-flight", "64"],
        count: 5_000,
    },
    Row {
        name: "1 activity, 64 in flight, through the proxy",
        to: To::Proxy,
        args: &["--in-flight", "64"],
        count: 5_000,
    },
];
const SIGNALS: Row = Row {
    name: "signals to one workflow, 64 in flight",
    to: To::Leader,
    args: &[],
    count: 5_000,
};

/// Runs the loads of the table on clusters of a program, without and with TLS. Returns when all
/// their processes have ended, and so have written their counts.
pub(crate) fn train(program: &Path) -> Result<(), String> {
    for start in [Cluster::of, Cluster::secured] {
        let cluster = start(program.to_owned(), target_dir().join("bench-data"))?;
        for row in ROWS {
            say(&format!("{} ...", row.name));
            let count = (row.count / TRAINING_DIVISOR).to_string();
            cluster.measure(row.to, &[row.args, &["--workflows", &count]].concat())?;
        }
        cluster.measure(SIGNALS.to, &["--signals", &SIGNALS.count.to_string()])?;
    }
    Ok(())
}

/// Builds, measures, and writes the table.
fn run_rows(quick: bool) -> Result<(), String> {
    let divisor = if quick { 10 } else { 1 };
    cluster::build()?;
    let cluster = Cluster::start()?;
    let mut table = String::from(
        "| load | per second | start p50 / p99 ms | end to end p50 / p99 ms | server CPU ms | \
         proxy CPU ms | mutations | sled writes per replica | syncs of the log, all nodes | memory MiB |\n\
         |---|---|---|---|---|---|---|---|---|---|\n",
    );
    let mut starts = Vec::new();
    for row in ROWS {
        let count = (row.count / divisor).max(20).to_string();
        let report = cluster.measure(row.to, &[row.args, &["--workflows", &count]].concat())?;
        add_row(&mut table, row.name, &report);
        starts.push(report["start_p50"].as_f64().unwrap_or(f64::MAX));
    }
    let (one, four) = (starts[0], starts[2]);
    if four > 3.0 * one {
        return Err(format!(
            "a start takes {four:.2} ms with 4 workflows in flight and {one:.2} ms with one: \
             something waits that need not"
        ));
    }
    let count = (SIGNALS.count / divisor).max(20).to_string();
    let report = cluster.measure(SIGNALS.to, &["--signals", &count])?;
    add_row(&mut table, SIGNALS.name, &report);
    drop(cluster);
    let text = format!(
        "{}\n{CIRCUMSTANCES}\n\n{table}\n{}",
        document::setting(&cluster::program()),
        threads::table(divisor)?
    );
    say(&text);
    if quick {
        return Ok(());
    }
    document::replace(PERFORMANCE, "bench", &text)
}

/// Prints only the table of the threads.
fn run_threads(quick: bool) -> Result<(), String> {
    cluster::build()?;
    say(&threads::table(if quick { 10 } else { 1 })?);
    Ok(())
}

fn add_row(table: &mut String, name: &str, report: &Value) {
    let number = |value: &Value, digits: usize| match value.as_f64() {
        Some(value) => format!("{value:.digits$}"),
        None => "–".to_string(),
    };
    let servers = &report["servers"];
    let memory: Vec<String> = servers["rss_mib"]
        .as_array()
        .into_iter()
        .flatten()
        .map(ToString::to_string)
        .collect();
    let mut name = name.to_string();
    let bad = report["failed"].as_u64().unwrap_or(0) + report["errors"].as_u64().unwrap_or(0);
    if bad > 0 {
        say(&format!("last error: {}", report["last_error"]));
        name = format!("{name} ({bad} calls failed)");
    }
    let row = format!(
        "| {name} | {} | {} / {} | {} / {} | {} | {} | {} | {} | {} | {} |",
        number(&report["per_second"], 0),
        number(&report["start_p50"], 2),
        number(&report["start_p99"], 2),
        number(&report["end_to_end_p50"], 2),
        number(&report["end_to_end_p99"], 2),
        number(&servers["cpu"], 3),
        number(&servers["front_door_cpu"], 3),
        number(&servers["mutations"], 2),
        number(&servers["sled_writes"], 2),
        number(&servers["fsyncs"], 2),
        memory.join(" + "),
    );
    say(&row);
    table.push_str(&row);
    table.push('\n');
}
