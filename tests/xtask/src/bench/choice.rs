//! The options of `cargo xtask bench`, which choose one measurement.

use super::{against, endurance, failover, growth, lists, page, schedules, sdk, start_dev, strace};
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub(crate) struct BenchArgs {
    /// Run fewer workflows, and write nothing
    #[arg(long)]
    quick: bool,
    /// Only count syncs with strace, and compare them with the metric
    #[arg(long, conflicts_with = "quick")]
    strace: bool,
    /// Only run very many workflows; memory must stay flat, and a node may write at most three
    /// records to sled per workflow
    #[arg(long, conflicts_with_all = ["quick", "strace"])]
    endurance: bool,
    /// Only kill the leader under load, and measure the time to the next write
    #[arg(long, conflicts_with_all = ["quick", "strace", "endurance"])]
    failover: bool,
    /// Only create very many schedules, and measure how fast a thousand of them act at once
    #[arg(long, conflicts_with_all = ["quick", "strace", "endurance", "failover"])]
    schedules: bool,
    /// Only run three million workflows, and measure lists and CPU beside them
    #[arg(long, group = "filled", conflicts_with_all = ["quick", "strace", "endurance", "failover", "schedules"])]
    lists: bool,
    /// Only run a million workflows and a very long one, and measure the views of the web page
    #[arg(long, group = "filled", conflicts_with_all = ["quick", "strace", "endurance", "failover", "schedules"])]
    page: bool,
    /// Only compare the Rust SDK's worker with the official Python SDK's
    #[arg(long, conflicts_with_all = ["quick", "strace", "endurance", "failover"])]
    sdk: bool,
    /// Only compare the speed with that of another program, such as the one of the last release
    #[arg(long, value_name = "PROGRAM", conflicts_with_all = ["quick", "strace", "endurance", "failover", "sdk"])]
    against: Option<PathBuf>,
    /// Only compare a cluster with TLS and API keys with one without
    #[arg(long, conflicts_with_all = ["quick", "strace", "endurance", "failover", "sdk", "against"])]
    security: bool,
    /// Only measure the time to the first workflow of `server start-dev`, beside Temporal's
    #[arg(long, exclusive = true)]
    start_dev: bool,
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
    /// --lists (3,000,000) or --page (1,000,000)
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
        Some(other) => against::run(other),
        None => super::run_rows(args.quick),
    }
}
