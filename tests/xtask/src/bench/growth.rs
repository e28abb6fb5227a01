//! Fills a cluster with closed workflows. Restart time and memory must not grow with them.

use super::To;
use super::cluster::{self, Cluster, Node};
use super::sampled::Sample;
use crate::{document, say};
use rustix::process::{Pid, Signal, kill_process};
use std::thread::sleep;
use std::time::{Duration, Instant};
use steadfast_test_nodes::peak_rss_kib;

const MIB: u64 = 1 << 20;
const INPUT_BYTES: u64 = 32 << 10;
/// Nodes get this time for their merges before they are measured.
const SETTLE: Duration = Duration::from_secs(10);
/// Nodes get this time after a restart, before the next load.
const RECOVER: Duration = Duration::from_secs(5);
/// Limits of the last size, relative to the first.
const RESTART_FACTOR_MAX: f64 = 1.5;
const MEMORY_FACTOR_MAX: f64 = 1.3;
/// Limits of the last size, in bytes for a byte of input.
const DISK_MAX: f64 = 1.0;
const WRITTEN_MAX: f64 = 6.0;
/// That limit holds up to this size. Beyond it, each fourfold state adds a round of merges.
const WRITTEN_UP_TO_MIB: u64 = 2_000;
/// The target for the state files of a closed workflow with one activity.
const WORKFLOW_BYTES_TARGET: u64 = 1_500;
/// The document has a table for each of these runs: sizes, nodes, memory budget, and the command.
const DOCUMENTED: [(&[u64], &str, u64, &str); 2] = [
    (&[200, 2_000], "3", 1_024, "bench --growth"),
    (
        &[1_000, 10_000],
        "1",
        256,
        "bench --growth --sizes 1000,10000 --nodes 1 --memory-mib 256",
    ),
];

/// The options of `--growth`.
#[derive(Debug, clap::Args)]
pub(crate) struct GrowthArgs {
    /// Only fill a cluster with closed workflows, and measure restart, memory, disk and writes
    #[arg(
        id = "growth",
        long = "growth",
        group = "measurement",
        conflicts_with = "quick"
    )]
    pub(crate) is_chosen: bool,
    /// MiB of inputs at which --growth measures, in ascending order
    #[arg(long, value_name = "MIB", value_delimiter = ',', default_value = "200,2000",
          requires = "growth", value_parser = clap::value_parser!(u64).range(1..=1 << 30))]
    sizes: Vec<u64>,
    /// Memory budget of each node for --growth
    #[arg(long, value_name = "MIB", default_value_t = 1_024, requires = "growth")]
    memory_mib: u64,
}

/// The figures of one size.
#[derive(Debug, Clone, Copy)]
struct Figures {
    input_mib: u64,
    mib_per_second: f64,
    /// The data directory of the first node.
    disk_mib: u64,
    /// Bytes that the first node wrote for a byte of input, since the size before.
    written: f64,
    /// Resident memory of the largest node.
    memory_mib: u64,
    /// The most that a node has had since its last start.
    peak_mib: u64,
    restart_s: f64,
}

/// Measures each size, and writes the table.
pub(crate) fn run(args: &GrowthArgs, nodes: u32, workflows: u64) -> Result<(), String> {
    if !args.sizes.is_sorted_by(|one, next| one < next) {
        return Err("--sizes must ascend".into());
    }
    cluster::build()?;
    let (nodes, budget) = (nodes.to_string(), args.memory_mib.to_string());
    let workflow_bytes = measure_workflow_bytes(&nodes, workflows)?;
    let workflow = format!(
        "State files of a closed workflow with one activity: {workflow_bytes} bytes (mean of \
         {workflows}; the target is {WORKFLOW_BYTES_TARGET})."
    );
    say(&workflow);
    let mut cluster = Cluster::start_with(&["--nodes", &nodes, "--memory-mib", &budget])?;
    let mut all: Vec<Figures> = Vec::new();
    for mib in &args.sizes {
        let before_mib = all.last().map_or(0, |before| before.input_mib);
        let figures = grow(&mut cluster, before_mib, *mib)?;
        say(row(&figures).trim_end());
        all.push(figures);
    }
    let (Some(first), Some(last)) = (all.first(), all.last()) else {
        return Err("--sizes needs a size".into());
    };
    let text = format!(
        "{}\n`steadfast dev --nodes {nodes} --memory-mib {budget}`, every write synced to disk.\n\n\
         | inputs MiB | MiB a second | disk of a node MiB | bytes written for a byte | memory MiB | \
         peak MiB | next start after s |\n|---|---|---|---|---|---|---|\n{}\n{workflow}",
        document::setting(&cluster::program()),
        all.iter().map(row).collect::<String>(),
    );
    say(&text);
    for (sizes, count, mib, command) in DOCUMENTED {
        if args.sizes == sizes && nodes == count && args.memory_mib == mib {
            document::replace(super::DOCUMENT, command, &text)?;
        }
    }
    let missed = missed(first, last, args.memory_mib);
    match missed.is_empty() {
        true => Ok(()),
        false => Err(missed.join("; ")),
    }
}

/// Runs workflows of one activity on a new cluster, and returns the state files' bytes for each.
fn measure_workflow_bytes(nodes: &str, workflows: u64) -> Result<u64, String> {
    let cluster = Cluster::start_with(&["--nodes", nodes])?;
    let load = ["--warmup", "0", "--workflows", &workflows.to_string()];
    cluster.measure(To::Leader, &load)?;
    // A backup takes a mark and copies the state files.
    let (address, out) = (
        cluster.address(To::Leader)?,
        cluster.dev_json().with_file_name("backup"),
    );
    let out = out.to_string_lossy();
    let backup = [
        "backup",
        "--output",
        "json",
        "--address",
        &address,
        "--out",
        &out,
    ];
    let bytes = cluster.output(&backup)?["bytes"].as_u64();
    let each = bytes.and_then(|bytes| bytes.checked_div(workflows));
    each.ok_or_else(|| "the backup has no size".into())
}

/// Adds inputs up to `mib`, measures the nodes, and kills them.
fn grow(cluster: &mut Cluster, before_mib: u64, mib: u64) -> Result<Figures, String> {
    cluster.reload()?;
    let (nodes, proxy) = (cluster.nodes()?, cluster.address(To::Proxy)?);
    let added_mib = mib - before_mib;
    let written_before = written_bytes(&nodes[0])?;
    let filled_s = add_workflows(cluster, &proxy, added_mib * MIB / INPUT_BYTES)?;
    sleep(SETTLE);
    let written = written_bytes(&nodes[0])? - written_before;
    let samples = Sample::of_all(&nodes)?;
    let mut peak_kib = 0;
    for node in &nodes {
        peak_kib = peak_kib.max(peak_rss_kib(node.pid).map_err(|error| error.to_string())?);
        let pid = i32::try_from(node.pid).ok().and_then(Pid::from_raw);
        let pid = pid.ok_or("dev.json has no process id")?;
        kill_process(pid, Signal::KILL).map_err(|error| format!("kill {}: {error}", node.pid))?;
    }
    let restart_s = add_workflows(cluster, &proxy, 1)?;
    sleep(RECOVER);
    Ok(Figures {
        input_mib: mib,
        mib_per_second: added_mib as f64 / filled_s,
        disk_mib: samples[0].disk_mib,
        written: written as f64 / (added_mib * MIB) as f64,
        memory_mib: samples.iter().map(|node| node.rss_mib).max().unwrap_or(0),
        peak_mib: peak_kib >> 10,
        restart_s,
    })
}

/// Starts and terminates workflows, and returns the seconds that this took.
fn add_workflows(cluster: &Cluster, address: &str, count: u64) -> Result<f64, String> {
    let command = format!(
        "bench --output json --address {address} --terminated {count} --in-flight 16 \
         --payload-bytes {INPUT_BYTES}"
    );
    let begun = Instant::now();
    cluster.output(&command.split(' ').collect::<Vec<_>>())?;
    Ok(begun.elapsed().as_secs_f64())
}

/// Returns the bytes that a node's process has given to the disk.
fn written_bytes(node: &Node) -> Result<u64, String> {
    let path = format!("/proc/{}/io", node.pid);
    let text = std::fs::read_to_string(&path).map_err(|error| format!("{path}: {error}"))?;
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix("write_bytes: "));
    let bytes = line.and_then(|bytes| bytes.parse().ok());
    bytes.ok_or_else(|| format!("{path} has no write_bytes"))
}

fn row(figures: &Figures) -> String {
    format!(
        "| {} | {:.1} | {} | {:.1} | {} | {} | {:.1} |\n",
        figures.input_mib,
        figures.mib_per_second,
        figures.disk_mib,
        figures.written,
        figures.memory_mib,
        figures.peak_mib,
        figures.restart_s
    )
}

/// Returns the limits that the last size breaks.
fn missed(first: &Figures, last: &Figures, budget_mib: u64) -> Vec<String> {
    let restart = last.restart_s / first.restart_s;
    let memory = last.memory_mib as f64 / first.memory_mib as f64;
    let disk = last.disk_mib as f64 / last.input_mib as f64;
    let written_max = match last.input_mib <= WRITTEN_UP_TO_MIB {
        true => WRITTEN_MAX,
        false => f64::INFINITY,
    };
    let limits = [
        (
            "restart relative to the first size",
            restart,
            RESTART_FACTOR_MAX,
        ),
        (
            "memory relative to the first size",
            memory,
            MEMORY_FACTOR_MAX,
        ),
        (
            "peak of memory, MiB",
            last.peak_mib as f64,
            budget_mib as f64,
        ),
        ("disk relative to the inputs", disk, DISK_MAX),
        ("bytes written for a byte", last.written, written_max),
    ];
    let broken = limits.into_iter().filter(|(_, found, most)| found > most);
    broken
        .map(|(what, found, most)| format!("{what}: {found:.2}, at most {most}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_limit_is_judged_at_the_last_size() {
        let figures = |input_mib, disk_mib, written, memory_mib, restart_s| Figures {
            input_mib,
            mib_per_second: 1.0,
            disk_mib,
            written,
            memory_mib,
            peak_mib: 2 * memory_mib,
            restart_s,
        };
        let first = figures(200, 900, 9.0, 100, 2.0);
        assert!(missed(&first, &figures(2_000, 2_000, 6.0, 129, 3.0), 258).is_empty());
        assert_eq!(
            missed(&first, &figures(2_000, 2_001, 6.1, 131, 3.1), 258).len(),
            5
        );
    }
}
