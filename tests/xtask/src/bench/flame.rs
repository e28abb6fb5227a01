//! Records three nodes under load with `perf`, and draws a flame graph with inferno's programs. Their
//! licence, CDDL, is not one that a dependency may have.

use super::To;
use super::cluster::{self, Cluster};
use crate::program::{cargo, require, run_command};
use crate::{say, target_dir};
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use tempfile::TempDir;

const INSTALL_INFERNO: &str = "run `cargo install --locked inferno`";
/// The programs have no frame pointers, so `perf` copies 32 KiB of the stack with each sample.
const RECORD: &str = "record --quiet -e cpu-clock -F 499 -g --call-graph dwarf,32768";

/// Runs a load, and writes `flame.svg` into the build directory.
pub(super) fn run(in_flight: u32, workflows: u64) -> Result<(), String> {
    require("perf", "install Debian's package linux-perf")?;
    require("inferno-collapse-perf", INSTALL_INFERNO)?;
    require("inferno-flamegraph", INSTALL_INFERNO)?;
    let program = match cluster::given_program() {
        Some(given) => given,
        None => {
            say("building the profile `release`, which has symbols ...");
            cargo("build --release --locked -p steadfast")?;
            target_dir().join("release/steadfast")
        }
    };
    let folder = TempDir::with_prefix_in("bench-flame-", target_dir());
    let folder = folder.map_err(|error| format!("a folder for the samples: {error}"))?;
    let [samples, stacks] = ["perf.data", "stacks.txt"].map(|name| folder.path().join(name));
    record(&program, in_flight, workflows, &samples)?;

    say("reading the samples ...");
    let [folded, svg] = ["flame.folded", "flame.svg"].map(|name| target_dir().join(name));
    convert("perf script --no-inline --input", &samples, &stacks)?;
    convert("inferno-collapse-perf --kernel", &stacks, &folded)?;
    let lines = fs::read(&folded).map_err(|error| format!("{}: {error}", folded.display()))?;
    if !String::from_utf8_lossy(&lines).contains("steadfast_engine::") {
        return Err(format!(
            "no sample names a function of the engine; {} needs symbols, which `dist` lacks",
            program.display()
        ));
    }
    convert("inferno-flamegraph --colors=java", &folded, &svg)?;
    say(&format!("the flame graph is {}", svg.display()));
    Ok(())
}

/// Records the nodes as long as the driver runs.
fn record(program: &Path, in_flight: u32, workflows: u64, samples: &Path) -> Result<(), String> {
    let cluster = Cluster::of(program.to_owned(), target_dir().join("bench-flame"))?;
    let nodes = cluster.nodes()?;
    let pids: Vec<String> = nodes.iter().map(|node| node.pid.to_string()).collect();
    let mut perf = Command::new("perf");
    perf.args(RECORD.split(' '))
        .args(["--pid", &pids.join(","), "--output"])
        .args([samples, Path::new("--"), program])
        .args(["bench", "--address", &cluster.address(To::Leader)?])
        .args(["--in-flight", &in_flight.to_string()])
        .args(["--workflows", &workflows.to_string()]);
    run_command(perf, "perf or the load failed; may this user use perf?")
}

/// Runs a command on one file, and writes its output into another.
fn convert(line: &str, from: &Path, to: &Path) -> Result<(), String> {
    let output = File::create(to).map_err(|error| format!("{}: {error}", to.display()))?;
    let mut words = line.split(' ');
    let mut command = Command::new(words.next().unwrap_or_default());
    command.args(words).arg(from).stdout(output);
    run_command(command, &format!("`{line}` failed"))
}
