//! The options of `cargo xtask bench`, which choose one measurement.

use super::{
    against, cluster, costs, endurance, failover, flame, growth, limits, lists, object_store, page,
    schedules, sdk, start_dev, strace, targets, temporal,
};
use crate::moving;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub(crate) struct BenchArgs {
    /// Run fewer workflows, and write nothing
    #[arg(long)]
    quick: bool,
    /// Only count syncs with strace, and compare them with the metric
    #[arg(long, group = "measurement", conflicts_with = "quick")]
    strace: bool,
    /// Only run very many workflows; memory must stay flat, and a node may write at most three
    /// records to sled per workflow
    #[arg(long, group = "measurement", conflicts_with = "quick")]
    endurance: bool,
    /// Only kill the leader under load, and measure the time to the next write
    #[arg(long, group = "measurement", conflicts_with = "quick")]
    failover: bool,
    /// Only create very many schedules, and measure how fast a thousand of them act at once
    #[arg(long, group = "measurement", conflicts_with = "quick")]
    schedules: bool,
    /// Only run three million workflows, and measure lists and CPU beside them
    #[arg(long, groups = ["measurement", "filled"], conflicts_with = "quick")]
    lists: bool,
    /// Only run a million workflows and a very long one, and measure the views of the web page
    #[arg(long, groups = ["measurement", "filled"], conflicts_with = "quick")]
    page: bool,
    /// Only compare the Rust SDK's worker with the official Python SDK's
    #[arg(long, group = "measurement", conflicts_with = "quick")]
    sdk: bool,
    /// Only compare the speed with that of another program, such as the one of the last release
    #[arg(long, value_name = "PROGRAM", group = "measurement")]
    against: Option<PathBuf>,
    /// With --against: compare the loads that have targets and the idle nodes
    #[arg(long, requires = "against")]
    targets: bool,
    /// Only measure what a limit of workflows costs, also beside a million waiting runs; with
    /// --against, also compare the programs without a rule
    #[arg(long, conflicts_with_all = [
        "strace", "endurance", "failover", "schedules", "filled", "sdk", "targets", "temporal",
        "flame", "security", "import", "growth", "nodes", "workflows", "threads", "object_store",
    ])]
    limits: bool,
    /// Only compare three nodes with Temporal's development server, and draw the plot
    #[arg(long, group = "measurement")]
    temporal: bool,
    /// Only record three nodes under load, and write target/flame.svg; needs perf and inferno
    #[arg(long, group = "measurement", conflicts_with = "quick")]
    flame: bool,
    /// Number of workflows in flight for --flame
    #[arg(long, value_name = "N", default_value_t = 64, requires = "flame",
          value_parser = clap::value_parser!(u32).range(1..=10_000))]
    in_flight: u32,
    /// Only count the instructions and allocations of common calls; needs valgrind
    #[arg(long, exclusive = true)]
    costs: bool,
    /// Only compare a cluster with TLS and API keys with one without
    #[arg(long, group = "measurement", conflicts_with = "quick")]
    security: bool,
    /// Only measure the time to the first workflow of `server start-dev`, beside Temporal's
    #[arg(long, exclusive = true)]
    start_dev: bool,
    /// Only measure `steadfast import`; `--import -- --help` lists the options for its sizes
    #[arg(long, group = "measurement", conflicts_with = "quick")]
    import: bool,
    /// Only measure the CPU time of the apply thread and of Raft's thread for a workflow
    #[arg(long, group = "measurement")]
    threads: bool,
    /// Only measure the targets of the object store; needs 23 GB of free space without --quick
    #[arg(long, group = "measurement")]
    object_store: bool,
    /// With --object-store: measure only these parts
    #[arg(long, value_delimiter = ',', requires = "object_store")]
    part: Vec<object_store::Part>,
    /// Options of --import
    #[arg(last = true, value_name = "OPTIONS", requires = "import")]
    import_options: Vec<String>,
    #[command(flatten)]
    growth: growth::GrowthArgs,
    /// Number of nodes for --growth (3), --lists (1) or --page (1)
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    nodes: Option<u32>,
    /// Keep the filled cluster of --lists or --page in this folder, and use it again if it is there
    #[arg(long, value_name = "DIR", requires = "filled")]
    keep: Option<PathBuf>,
    /// Number of kills for --failover
    #[arg(long, default_value_t = 100, requires = "failover")]
    kills: u32,
    /// Number of workflows for --strace (2,000), --endurance (500,000), --growth (20,000),
    /// --lists (3,000,000), --page (1,000,000) or --flame (8,000)
    #[arg(long)]
    workflows: Option<u64>,
}

pub(crate) fn run(args: &BenchArgs) -> Result<(), String> {
    let workflows = |default| args.workflows.unwrap_or(default);
    let nodes = |default| args.nodes.unwrap_or(default);
    match &args.against {
        _ if args.strace => strace::run(workflows(2_000)),
        _ if args.endurance => endurance::run(workflows(500_000)),
        _ if args.failover => failover::run(args.kills),
        _ if args.growth.is_chosen => growth::run(&args.growth, nodes(3), workflows(20_000)),
        _ if args.lists => lists::run(nodes(1), args.workflows, args.keep.as_deref()),
        _ if args.page => page::run(nodes(1), args.workflows, args.keep.as_deref()),
        _ if args.schedules => schedules::run(),
        _ if args.start_dev => start_dev::run(),
        _ if args.sdk => sdk::run(),
        _ if args.security => against::security(),
        _ if args.temporal => temporal::run(args.quick),
        _ if args.flame => flame::run(args.in_flight, workflows(8_000)),
        _ if args.import => {
            cluster::build()?;
            moving::bench(&cluster::program(), &args.import_options)
        }
        _ if args.costs => costs::run(),
        _ if args.threads => super::run_threads(args.quick),
        _ if args.object_store => object_store::run(&args.part, args.quick),
        other if args.limits => limits::run(other.as_deref(), args.quick),
        Some(other) if args.targets => targets::run(other, args.quick),
        Some(_) if args.quick => {
            Err("--against takes --quick only with --targets or --limits".into())
        }
        Some(other) => against::run(other),
        None => super::run_rows(args.quick),
    }
}
