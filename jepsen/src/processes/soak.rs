//! Checks that a cluster stays stable. A steady load runs for an hour, and the resources of all nodes
//! are sampled.

mod judge;
mod life;
mod load;
mod look;
mod moment;
mod page;

pub use moment::{Moment, Sample};

use super::cluster::{Cluster, Plan, READY};
use super::disk::IMAGE_BYTES;
use super::front_door::FrontDoor;
use super::machine::Machine;
use super::{TestMachineError, io};
use load::Load;
use look::Threads;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// The interval between samples. It is longer if there would be more than [`LOOKS_MAX`] samples.
const EVERY: Duration = Duration::from_secs(5);
/// Limits the samples, which are kept in memory.
const LOOKS_MAX: u32 = 20_000;
/// The page is updated after this many samples.
const DRAWN_EVERY: usize = 12;
/// The time limit of a call, retries included.
const ANSWERED_WITHIN: Duration = Duration::from_secs(60);
/// A workflow that is open for longer than this counts as lost. It normally takes about 10 s.
const CLOSED_WITHIN: Duration = Duration::from_secs(180);

/// The options of a soak test.
#[derive(Debug, Clone)]
pub struct RunOptions {
    /// The duration of the load.
    pub lasts: Duration,
    /// The number of workflows to start in a second.
    pub rate: u32,
    /// How long a closed workflow is kept before it is deleted.
    pub keep: Duration,
    /// The seed of the simulated switch.
    pub seed: u64,
    /// The folder for samples, the page, logs and disks.
    pub out: PathBuf,
    /// The path of the `steadfast` program.
    pub binary: PathBuf,
}

/// The result of a soak test.
#[derive(Debug, Clone)]
pub struct Report {
    /// The rules that were broken.
    pub wrong: Vec<String>,
    /// The figures for the documentation.
    pub text: String,
}

/// Runs a soak test on a new cluster.
///
/// # Errors
/// Fails if the test machine has an error.
pub async fn soak(options: &RunOptions, say: fn(&str)) -> Result<Report, TestMachineError> {
    let scratch = options.out.join("disks");
    std::fs::create_dir_all(&scratch).map_err(io(scratch.display().to_string()))?;
    let mut machine = Machine::probe(&scratch, &options.binary)?;
    machine.fake_time = Err("the clocks are right".into());
    let plan = Plan {
        nodes: 3,
        seed: options.seed,
        binary: &options.binary,
        machine: &machine,
        scratch: &scratch,
        logs: &options.out,
        began: Instant::now(),
        disk_bytes: IMAGE_BYTES,
        store: None,
    };
    let mut cluster = Cluster::start(&plan).await?;
    let mut wrong = Vec::new();
    for at in cluster.occupied_hosts() {
        match cluster.ready(at, READY).await {
            Ok(true) => {}
            Ok(false) => wrong.push(format!("node {} did not start", at + 1)),
            Err(violation) => wrong.push(violation.to_string()),
        }
    }
    let addresses: Vec<_> = cluster.hosts.iter().map(|host| &host.addresses).collect();
    let door = FrontDoor::open(&options.binary, &options.out, &addresses)?;
    let load = Load::begin(&door.address, options)
        .await
        .map_err(TestMachineError::Tool)?;
    let mut samples = SampleStore::new(options)?;
    wrong.extend(samples.watch(options, &mut cluster, &load, say).await?);
    say("no more starts: those that are open end");
    load.wind_down().await;
    wrong.extend(load.list_is_right().await.err());
    let counts = load.counts();
    load.end().await;
    samples.draw(options)?;
    wrong.extend(judge::judged(&samples.moments, plan.nodes));
    if counts.lost > 0 {
        wrong.push(format!(
            "{} workflows did not complete in time, the last: {}",
            counts.lost, counts.last_lost
        ));
    }
    let text = format!(
        "{} workflows started, {} completed, {} of them deleted {} s after their end, {} lost. {} \
         The run took {} samples.\n\n{}",
        counts.started,
        counts.completed,
        counts.deleted,
        options.keep.as_secs(),
        counts.lost,
        counts.failed_calls(),
        samples.moments.len(),
        page::table(&samples.moments),
    );
    Ok(Report { wrong, text })
}

/// All samples, in memory and in a file.
#[derive(Debug)]
struct SampleStore {
    began: Instant,
    moments: Vec<Moment>,
    threads: BTreeMap<u64, Threads>,
    file: File,
}

impl SampleStore {
    fn new(options: &RunOptions) -> Result<SampleStore, TestMachineError> {
        let file = File::create(options.out.join("samples.jsonl"));
        Ok(SampleStore {
            began: Instant::now(),
            moments: Vec::new(),
            threads: BTreeMap::new(),
            file: file.map_err(io("samples.jsonl"))?,
        })
    }

    /// Takes samples until the load ends. Returns errors of the nodes.
    async fn watch(
        &mut self,
        options: &RunOptions,
        cluster: &mut Cluster,
        load: &Load,
        say: fn(&str),
    ) -> Result<Vec<String>, TestMachineError> {
        let every = EVERY.max(options.lasts / LOOKS_MAX);
        let mut next = self.began;
        while self.began.elapsed() < options.lasts {
            self.look(cluster, load).await?;
            let ended = cluster.unexpected_ends();
            if !ended.is_empty() {
                return Ok(ended.iter().map(ToString::to_string).collect());
            }
            if self.moments.len().is_multiple_of(DRAWN_EVERY) {
                self.draw(options)?;
                say(&self.last_words());
            }
            next += every;
            sleep(next.saturating_duration_since(Instant::now())).await;
        }
        Ok(Vec::new())
    }

    async fn look(&mut self, cluster: &Cluster, load: &Load) -> Result<(), TestMachineError> {
        let mut nodes = Vec::new();
        for host in &cluster.hosts {
            let Some(node) = host.node else {
                continue;
            };
            let threads = self.threads.entry(node).or_default();
            nodes.extend(look::look(host, threads).await);
        }
        let counts = load.counts();
        let [start_p50_ms, start_p99_ms] = load.take_starts();
        let moment = Moment {
            seconds: self.began.elapsed().as_secs_f64(),
            started: counts.started,
            completed: counts.completed,
            deleted: counts.deleted,
            lost: counts.lost,
            start_p50_ms,
            start_p99_ms,
            nodes,
        };
        let line = serde_json::to_string(&moment);
        let line = line.map_err(|error| TestMachineError::Tool(format!("a sample: {error}")))?;
        writeln!(self.file, "{line}").map_err(io("samples.jsonl"))?;
        self.moments.push(moment);
        Ok(())
    }

    fn draw(&self, options: &RunOptions) -> Result<(), TestMachineError> {
        let page = page::draw(&self.moments);
        std::fs::write(options.out.join("soak.html"), page).map_err(io("soak.html"))
    }

    /// Summarizes the last sample.
    fn last_words(&self) -> String {
        let Some(moment) = self.moments.last() else {
            return String::new();
        };
        let nodes = moment.nodes.iter().map(|node| {
            let (rss, files) = (node.rss_bytes >> 20, node.files_bytes() >> 20);
            format!("node {}: {rss} MiB, {files} MiB on disk", node.node)
        });
        format!(
            "{:.0} s: {} started, {} completed, {} lost, p99 {:.1} ms; {}",
            moment.seconds,
            moment.started,
            moment.completed,
            moment.lost,
            moment.start_p99_ms,
            nodes.collect::<Vec<_>>().join("; ")
        )
    }
}
