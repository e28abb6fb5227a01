//! `steadfast bench`: measures a running cluster under load.
//!
//! This process starts workflows and polls for tasks like an SDK, but runs no workflow code. It
//! decodes the history, so that the results are close to those of a real worker.

mod driver;
mod kills;
mod known;
mod lists;
mod numbered;
mod schedules;
mod terminated;
mod usage;

pub use kills::KillReport;
pub use lists::{ListReport, ListTime};
pub use schedules::ScheduleReport;

use crate::cli::dev::file::DevFile;
use crate::cli::{Failure, released, say};
use driver::{Driver, Measured};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use steadfast_sdk::RawClient;
use steadfast_sdk::client::ConnectOptions;
use usage::{Counters, Usage};

/// Options of `steadfast bench`.
#[derive(Debug, Clone, clap::Args)]
pub struct BenchArgs {
    /// Spread the connections over these gRPC addresses, instead of TEMPORAL_ADDRESS or 127.0.0.1:7233
    #[arg(
        long,
        env = "STEADFAST_ADDRESS",
        value_delimiter = ',',
        value_name = "HOST:PORT"
    )]
    pub address: Vec<String>,
    /// Use this namespace, instead of TEMPORAL_NAMESPACE or `default`
    #[arg(
        long,
        env = "STEADFAST_NAMESPACE",
        default_value = "",
        hide_default_value = true
    )]
    pub namespace: String,
    /// Measure this many workflows
    #[arg(long, env = "STEADFAST_WORKFLOWS", default_value_t = 1_000,
          value_parser = clap::value_parser!(u64).range(1..))]
    pub workflows: u64,
    /// Run this many workflows before the measurement
    #[arg(long, env = "STEADFAST_WARMUP", default_value_t = 100)]
    pub warmup: u64,
    /// Keep this many workflows open at once
    #[arg(long, env = "STEADFAST_IN_FLIGHT", default_value_t = 64,
          value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub in_flight: u32,
    /// Run this many activities in each workflow, one after the other
    #[arg(long, env = "STEADFAST_ACTIVITIES", default_value_t = 1,
          value_parser = clap::value_parser!(u32).range(0..=1_000))]
    pub activities: u32,
    /// Start this many workflows a second; 0 for as many as --in-flight allows
    #[arg(long, env = "STEADFAST_RATE", default_value_t = 0)]
    pub rate: u32,
    /// Send this many signals to one workflow instead
    #[arg(long, env = "STEADFAST_SIGNALS", default_value_t = 0)]
    pub signals: u64,
    /// Kill the leader this many times instead, and measure the time to the next write
    #[arg(long, env = "STEADFAST_LEADER_KILLS", default_value_t = 0, requires = "dev_json",
          value_parser = clap::value_parser!(u32).range(0..=1_000))]
    pub leader_kills: u32,
    /// Create this many schedules instead, and measure how fast a thousand of them act at once
    #[arg(long, env = "STEADFAST_SCHEDULES", default_value_t = 0,
          value_parser = clap::value_parser!(u32).range(0..=1_000_000))]
    pub schedules: u32,
    /// Start this many workflows instead, and measure filtered lists of them. Needs the Keyword search
    /// attribute BenchCustomer
    #[arg(long, env = "STEADFAST_EXECUTIONS", default_value_t = 0,
          value_parser = clap::value_parser!(u32).range(0..=10_000_000))]
    pub executions: u32,
    /// Keep this many polls of each kind: workflow tasks, sticky tasks, activity tasks
    #[arg(long, env = "STEADFAST_POLLERS", default_value_t = 16,
          value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub pollers: u32,
    /// Open this many connections
    #[arg(long, env = "STEADFAST_CONNECTIONS", default_value_t = 4,
          value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub connections: u32,
    /// Give each input and result this many random bytes
    #[arg(long, env = "STEADFAST_PAYLOAD_BYTES", default_value_t = 100,
          value_parser = clap::value_parser!(u32).range(0..=1_000_000))]
    pub payload_bytes: u32,
    /// Also show the CPU, memory and counters of the nodes in this dev.json
    #[arg(long, env = "STEADFAST_DEV_JSON", value_name = "FILE")]
    pub dev_json: Option<PathBuf>,
    /// Print the result as text or json
    #[arg(long, env = "STEADFAST_OUTPUT", default_value = "text")]
    pub output: super::Output,
}

/// More options of `steadfast bench`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct MoreArgs {
    /// Leave this many of the --executions open
    #[arg(long, env = "STEADFAST_OPEN", default_value_t = 50_000,
          value_parser = clap::value_parser!(u32).range(1..))]
    open: u32,
    /// Take the --executions of an earlier run, if the namespace has them
    #[arg(long, env = "STEADFAST_REUSE")]
    reuse: bool,
    /// Start and terminate this many workflows instead. Their inputs compress to half
    #[arg(long, env = "STEADFAST_TERMINATED", default_value_t = 0)]
    terminated: u64,
    /// Give the workflows this many fairness keys in turn, such as to measure a limit for each key
    #[arg(long, env = "STEADFAST_FAIRNESS_KEYS", default_value_t = 0)]
    fairness_keys: u64,
    /// For `cargo xtask bench --limits`: only start or terminate the --workflows
    #[arg(long, hide = true)]
    numbered: Option<numbered::Action>,
    /// For `cargo xtask bench --object-store`: write or check workflows that follow from their numbers
    #[arg(long, hide = true)]
    known: Option<known::Action>,
    /// The number of the first of the --numbered or --known workflows
    #[arg(long, hide = true, default_value_t = 0)]
    first: u64,
    #[command(flatten)]
    remote: super::remote::RemoteArgs,
}

/// The results of one run. Times are in milliseconds. CPU time and counters are per workflow (or per signal).
#[derive(Debug, Clone, serde::Serialize)]
pub struct Report {
    /// Activities in each workflow.
    pub activities: u32,
    /// Workflows that were open at once.
    pub in_flight: u32,
    /// Workflows (or signals) that completed.
    pub completed: u64,
    /// Workflows that did not complete.
    pub failed: u64,
    /// Failed calls. The driver repeats them.
    pub errors: u64,
    pub last_error: String,
    /// Completed workflows (or signals) per second.
    pub per_second: f64,
    /// Median time from the start (or signal) to the server's answer.
    pub start_p50: f64,
    /// 99th percentile of the same time.
    pub start_p99: f64,
    /// Median time from the start until the driver saw the end of the workflow.
    pub end_to_end_p50: f64,
    /// 99th percentile of the same time.
    pub end_to_end_p99: f64,
    /// CPU time of this process.
    pub driver_cpu: f64,
    /// `None` without dev.json.
    pub servers: Option<Servers>,
}

/// The resources that the servers used.
#[derive(Debug, Clone, serde::Serialize)]
pub struct Servers {
    /// CPU time of all nodes.
    pub cpu: f64,
    /// CPU time of the proxy in `steadfast dev`. Only clients whose --address names the proxy use it.
    pub front_door_cpu: f64,
    /// Average number of busy cores, all nodes together.
    pub cores: f64,
    /// Resident memory of each node, MiB.
    pub rss_mib: Vec<u64>,
    /// Mutations applied, on one replica.
    pub mutations: f64,
    /// Records written to sled, per replica.
    pub sled_writes: f64,
    /// Syncs to disk, all nodes.
    pub fsyncs: f64,
}

/// Runs the load and prints the results.
pub fn run(args: BenchArgs) -> Result<(), Failure> {
    run_with(args, released::without_flags()?)
}

pub(super) fn run_with(args: BenchArgs, more: MoreArgs) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::failed(format!("cannot start the async runtime: {error}")))?;
    let result = runtime.block_on(bench(args, more));
    runtime.shutdown_timeout(Duration::from_millis(100));
    result
}

async fn bench(mut args: BenchArgs, more: MoreArgs) -> Result<(), Failure> {
    let profile = more.remote.resolve(&args.address)?;
    let (addresses, options) = (&profile.addresses, &profile.connection);
    if args.namespace.is_empty() {
        args.namespace.clone_from(&profile.namespace);
    }
    if let (1.., Some(dev_json)) = (args.leader_kills, &args.dev_json) {
        let report = kills::run(args.leader_kills, dev_json, &args.namespace).await?;
        return say_kills(&report, args.output);
    }
    let client = RawClient::new_with(
        addresses,
        &args.namespace,
        args.connections as usize,
        options,
    );
    let client = client.map_err(Failure::failed)?;
    if let Some(action) = more.numbered {
        return numbered::run(&client, action, &args, &more).await;
    }
    if let Some(action) = more.known {
        return known::run(&client, action, &args, &more).await;
    }
    if more.terminated > 0 {
        return terminated::run(client, &args, more.terminated).await;
    }
    let dev = args.dev_json.as_deref().map(DevFile::read).transpose()?;
    RawClient::connect_with(addresses, &args.namespace, Duration::from_secs(10), options)
        .await
        .map_err(Failure::failed)?;
    driver::require_namespace(&client).await?;
    if args.schedules > 0 {
        let report = schedules::run(&client, args.schedules, dev.as_ref()).await?;
        return say_schedules(&report, args.output);
    }
    if args.executions > 0 {
        let report = lists::run(&client, &args, &more, dev.as_ref()).await?;
        return say_lists(&report, args.output);
    }
    let driver = Arc::new(Driver::new(client, &args, more.fairness_keys));
    driver.start_pollers().await;
    if args.signals == 0 {
        driver.run(args.warmup, 0).await;
    } else {
        driver.open_signalled().await.map_err(Failure::failed)?;
    }
    driver.forget();
    let before = Snapshot::take(dev.as_ref(), options).await;
    let measured = if args.signals == 0 {
        driver.run(args.workflows, args.warmup).await
    } else {
        driver.signal(args.signals).await
    };
    let after = Snapshot::take(dev.as_ref(), options).await;
    driver.stop();
    let report = report(&args, &measured, &before, &after);
    if report.completed == 0 {
        return Err(Failure::failed(format!(
            "no workflow completed; {}",
            report.last_error
        )));
    }
    match args.output {
        super::Output::Text => say(&text(&args, &report)),
        super::Output::Json => {
            say(&serde_json::to_string(&report).map_err(Failure::failed)?);
        }
    }
    Ok(())
}

/// Returns bytes that do not compress.
fn random_bytes(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    rand::fill(&mut bytes[..]);
    bytes
}

fn say_kills(report: &KillReport, output: super::Output) -> Result<(), Failure> {
    match output {
        super::Output::Text => say(&format!(
            "{} leader kills; time to the next write: p50 {} ms, p99 {} ms, longest {} ms",
            report.kills, report.p50_ms, report.p99_ms, report.max_ms
        )),
        super::Output::Json => {
            say(&serde_json::to_string(&report).map_err(Failure::failed)?);
        }
    }
    Ok(())
}

fn say_schedules(report: &ScheduleReport, output: super::Output) -> Result<(), Failure> {
    match output {
        super::Output::Text => say(&format!(
            "{} schedules, {:.0} created a second; {} were due in the same second: half started \
             within {} ms, all within {} ms",
            report.schedules,
            report.created_per_second,
            report.due_together,
            report.start_p50_ms,
            report.start_last_ms
        )),
        super::Output::Json => {
            say(&serde_json::to_string(&report).map_err(Failure::failed)?);
        }
    }
    Ok(())
}

fn say_lists(report: &ListReport, output: super::Output) -> Result<(), Failure> {
    match output {
        super::Output::Text => {
            say(&format!(
                "{} executions; times of the first page of lists, and of counts:",
                report.executions
            ));
            for list in report.lists.iter().chain(&report.counts) {
                let ListTime {
                    query,
                    found,
                    p50_ms,
                    max_ms,
                } = list;
                say(&format!(
                    "p50 {p50_ms:.1} ms, longest {max_ms:.1} ms, {found} executions: {query}"
                ));
            }
        }
        super::Output::Json => {
            say(&serde_json::to_string(&report).map_err(Failure::failed)?);
        }
    }
    Ok(())
}

/// The resources that each process had used at one moment.
struct Snapshot {
    driver: Usage,
    front_door: Usage,
    nodes: Vec<Usage>,
    counters: Vec<Counters>,
}

impl Snapshot {
    async fn take(dev: Option<&DevFile>, options: &ConnectOptions) -> Snapshot {
        let mut snapshot = Snapshot {
            driver: Usage::of(std::process::id()),
            front_door: Usage::default(),
            nodes: Vec::new(),
            counters: Vec::new(),
        };
        if let Some(dev) = dev {
            snapshot.front_door = Usage::of(dev.pid);
            for node in &dev.nodes {
                snapshot.nodes.push(Usage::of(node.pid));
                snapshot
                    .counters
                    .push(Counters::of(options, &node.http).await);
            }
        }
        snapshot
    }
}

#[expect(clippy::cast_precision_loss, reason = "figures for people")]
fn report(args: &BenchArgs, measured: &Measured, before: &Snapshot, after: &Snapshot) -> Report {
    let completed = measured.completed as f64;
    let seconds = measured.took.as_secs_f64();
    let node_cpu: f64 = after
        .nodes
        .iter()
        .zip(&before.nodes)
        .map(|(b, a)| b.cpu_ms - a.cpu_ms)
        .sum();
    let counted = |pick: fn(&Counters) -> f64| -> Vec<f64> {
        after
            .counters
            .iter()
            .zip(&before.counters)
            .map(|(b, a)| pick(b) - pick(a))
            .collect()
    };
    let nodes = after.nodes.len() as f64;
    let servers = (!after.nodes.is_empty()).then(|| Servers {
        cpu: node_cpu / completed,
        front_door_cpu: (after.front_door.cpu_ms - before.front_door.cpu_ms) / completed,
        cores: node_cpu / 1_000.0 / seconds,
        rss_mib: after
            .nodes
            .iter()
            .map(|usage| usage.rss_kib >> 10)
            .collect(),
        mutations: counted(|c| c.mutations).into_iter().fold(0.0, f64::max) / completed,
        sled_writes: counted(|c| c.sled_writes).iter().sum::<f64>() / nodes / completed,
        fsyncs: counted(|c| c.fsyncs).iter().sum::<f64>() / completed,
    });
    Report {
        activities: args.activities,
        in_flight: args.in_flight,
        completed: measured.completed,
        failed: measured.failed,
        errors: measured.errors,
        last_error: measured.last_error.clone(),
        per_second: completed / seconds,
        start_p50: measured.start[0],
        start_p99: measured.start[1],
        end_to_end_p50: measured.end_to_end[0],
        end_to_end_p99: measured.end_to_end[1],
        driver_cpu: (after.driver.cpu_ms - before.driver.cpu_ms) / completed,
        servers,
    }
}

fn text(args: &BenchArgs, report: &Report) -> String {
    let one = if args.signals > 0 {
        "signal"
    } else {
        "workflow"
    };
    let mut lines = vec![format!(
        "{} {one}s, {} activities, {} in flight: {:.1} {one}s/s, {} failed, {} errors",
        report.completed,
        report.activities,
        report.in_flight,
        report.per_second,
        report.failed,
        report.errors
    )];
    lines.push(format!(
        "  start ms       p50 {:8.2}  p99 {:8.2}",
        report.start_p50, report.start_p99
    ));
    if args.signals == 0 {
        lines.push(format!(
            "  end to end ms  p50 {:8.2}  p99 {:8.2}",
            report.end_to_end_p50, report.end_to_end_p99
        ));
    }
    if let Some(servers) = &report.servers {
        lines.push(format!(
            "  server CPU     {:.3} ms per {one}, {:.2} cores; proxy {:.3} ms",
            servers.cpu, servers.cores, servers.front_door_cpu
        ));
        lines.push(format!(
            "  per {one}   {:.2} mutations, {:.2} sled writes per replica, {:.2} fsyncs",
            servers.mutations, servers.sled_writes, servers.fsyncs
        ));
        lines.push(format!("  memory MiB     {:?}", servers.rss_mib));
    }
    lines.push(format!(
        "  driver CPU     {:.3} ms per {one}",
        report.driver_cpu
    ));
    if report.errors > 0 {
        lines.push(format!("  last error     {}", report.last_error));
    }
    lines.join("\n")
}
