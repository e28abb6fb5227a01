//! Sends ten times its disk through one node, and reads each history back. The store is a folder,
//! because an S3 server on the same cores would take most of the time.

use super::super::cluster::{Cluster, Node};
use super::super::sampled::Sample;
use super::Finding;
use super::stage::{DISK, Stage, known, move_rest, moving, text};
use crate::program::run_in;
use crate::say;
use std::fs::File;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};
use steadfast_test_nodes::Process;

const GB: u64 = 1_000_000_000;
const DISK_BYTES: u64 = 2 * GB;
/// The input of each workflow. It does not compress.
const PAYLOAD_BYTES: u64 = 500_000;
const STEPS: u64 = 10;
/// The default budget of a node.
const MEMORY_MIB_MAX: u64 = 1_024;
/// The peaks of the second half may exceed those of the first by a quarter, because merges and marks
/// do not meet in each step.
const GROWTH_MAX: f64 = 1.25;
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);

/// The peaks and the duration of a step.
#[derive(Debug, Clone, Copy, Default)]
struct Step {
    disk_mib: u64,
    memory_mib: u64,
    seconds: f64,
}

pub(super) fn measure(stage: &Stage) -> Result<Finding, String> {
    let bytes = stage.size(20 * GB, GB / 2);
    require_space(stage, bytes + bytes / 20 + DISK_BYTES)?;
    let mounted = mount(stage).inspect_err(|why| say(&format!("no bounded disk: {why}")));
    let store = stage.path("store");
    std::fs::create_dir(&store).map_err(text)?;
    // The URL of a store must not contain `..`.
    let url = format!("file://{}", store.canonicalize().map_err(text)?.display());
    let cluster = moving(stage.path(DISK).join("node"), 1, &url, &[])?;
    let (node, runs) = (cluster.leader()?, bytes / PAYLOAD_BYTES);
    let mut details = String::from(
        "| payloads GB | MB a second | peak of the disk MiB | peak of memory MiB |\n\
         |---|---|---|---|\n",
    );
    let mut add_row = |name: String, runs: u64, step: &Step| {
        let speed = (runs * PAYLOAD_BYTES) as f64 / 1e6 / step.seconds;
        let (disk, memory) = (step.disk_mib, step.memory_mib);
        let row = format!("| {name} | {speed:.0} | {disk} | {memory} |\n");
        say(row.trim_end());
        details += &row;
    };
    let (mut steps, each) = (Vec::new(), runs / STEPS);
    for number in 0..STEPS {
        let step = watch(&node, load(&cluster, "fill", number * each, each)?)?;
        let sent = (number + 1) * each * PAYLOAD_BYTES;
        add_row((sent as f64 / GB as f64).to_string(), each, &step);
        steps.push(step);
    }
    move_rest(&cluster, runs)?;
    let read = watch(&node, load(&cluster, "compare", 0, runs)?)?;
    add_row("all read back".to_owned(), runs, &read);
    let all = peaks(&[peaks(&steps), read]);
    let fits = all.disk_mib << 20 <= DISK_BYTES && all.memory_mib <= MEMORY_MIB_MAX;
    let disk = match mounted {
        Ok(()) => "a file system of 2 GB",
        Err(_) => "a disk without a bound",
    };
    Ok(Finding {
        what: format!(
            "{} GB of payloads through a node with 2 GB of disk",
            bytes as f64 / GB as f64
        ),
        target: "disk and memory stay flat; each history reads back equal",
        measured: format!(
            "at most {} MiB on {disk}, and {} MiB of memory; {runs} histories are equal",
            all.disk_mib, all.memory_mib
        ),
        // In a quick run, the log and the caches still fill.
        is_met: fits && (stage.quick || is_flat(&steps)),
        details: details + "\n",
    })
}

fn require_space(stage: &Stage, bytes: u64) -> Result<(), String> {
    let known = rustix::fs::statvfs(stage.path(DISK)).map_err(|error| error.to_string())?;
    if known.f_bavail * known.f_frsize >= bytes {
        return Ok(());
    }
    let needed = bytes.div_ceil(GB);
    Err(format!(
        "the folder `target` needs {needed} GB of free space"
    ))
}

/// Mounts an image as the node's disk, which needs root. The stage unmounts it.
fn mount(stage: &Stage) -> Result<(), String> {
    let image = File::create(stage.path("image")).map_err(text)?;
    image.set_len(DISK_BYTES).map_err(text)?;
    let here = stage.path("");
    run_in(&here, "mkfs.ext4", &["-q", "-F", "-m", "0", "image"])?;
    run_in(&here, "mount", &["-o", "loop", "image", DISK]).map(drop)
}

fn load(cluster: &Cluster, action: &str, first: u64, runs: u64) -> Result<Command, String> {
    let sizes = format!("--in-flight 16 --payload-bytes {PAYLOAD_BYTES}");
    let options = format!("--first {first} --workflows {runs} {sizes}");
    known(cluster, action, &options)
}

/// Samples the node until a command has ended.
fn watch(node: &Node, mut command: Command) -> Result<Step, String> {
    let mut load = Process::start("the load", &mut command).map_err(text)?;
    let (begun, mut step) = (Instant::now(), Step::default());
    loop {
        let sample = Sample::of(node)?;
        step.disk_mib = step.disk_mib.max(sample.disk_mib);
        step.memory_mib = step.memory_mib.max(sample.rss_mib);
        step.seconds = begun.elapsed().as_secs_f64();
        match load.ended().map_err(text)? {
            Some(status) if status.success() => return Ok(step),
            Some(_) => return Err(load.lines_to_end().join("\n")),
            None => sleep(SAMPLE_INTERVAL),
        }
    }
}

fn peaks(steps: &[Step]) -> Step {
    let peak = |figure: fn(&Step) -> u64| steps.iter().map(figure).max().unwrap_or(0);
    Step {
        disk_mib: peak(|step| step.disk_mib),
        memory_mib: peak(|step| step.memory_mib),
        seconds: steps.iter().map(|step| step.seconds).sum(),
    }
}

fn is_flat(steps: &[Step]) -> bool {
    let [first, second] = <[_; 2]>::from(steps.split_at(steps.len() / 2)).map(peaks);
    let stays = |first: u64, second: u64| second as f64 <= first as f64 * GROWTH_MAX;
    stays(first.disk_mib, second.disk_mib) && stays(first.memory_mib, second.memory_mib)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_figure_that_swings_is_flat_and_one_that_grows_is_not() {
        let steps = |figures: [(u64, u64); 4]| {
            figures.map(|(disk_mib, memory_mib)| Step {
                disk_mib,
                memory_mib,
                seconds: 1.0,
            })
        };
        assert!(is_flat(&steps([(800, 1), (300, 4), (500, 5), (1_000, 2)])));
        assert!(!is_flat(&steps([(800, 1), (300, 4), (500, 5), (1_001, 2)])));
        assert!(!is_flat(&steps([(800, 1), (300, 4), (500, 6), (1_000, 2)])));
    }
}
