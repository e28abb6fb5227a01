//! Keeps the types of the command line as they were released.
//!
//! A new field or variant would break the programs that build or match these types. So a command has
//! its newer options in a struct `MoreArgs`, and the program parses into an enum of its own.

use super::{
    Failure, GlobalArgs, backup, bench, cluster, demo, dev, inspect, proxy, restore, server,
};
use clap::builder::{OsStringValueParser, TypedValueParser};
use std::path::{Path, PathBuf};

/// The command line of version 0.1.0. The program has more commands and options.
#[derive(Debug, clap::Parser)]
#[command(name = "steadfast", version)]
pub struct Cli {
    #[command(flatten)]
    pub global: GlobalArgs,
    #[command(subcommand)]
    pub command: Command,
}

/// The commands of version 0.1.0.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    Dev(Box<dev::DevArgs>),
    Demo(demo::DemoArgs),
    #[command(hide = true)]
    DemoWorker(demo::DemoWorkerArgs),
    Server(Box<server::ServerArgs>),
    Proxy(proxy::ProxyArgs),
    Cluster(cluster::ClusterArgs),
    Bench(Box<bench::BenchArgs>),
    Inspect(inspect::InspectArgs),
    Backup(backup::BackupArgs),
    Restore(restore::RestoreArgs),
}

/// All options of a command.
#[derive(Debug, clap::Args)]
pub(super) struct Both<A: clap::Args, M: clap::Args> {
    #[command(flatten)]
    pub(super) args: A,
    #[command(flatten)]
    pub(super) more: M,
}

/// Returns options without flags: each has the value of its environment variable, or its default.
pub(super) fn without_flags<M: clap::Args>() -> Result<M, Failure> {
    let matches = M::augment_args(clap::Command::new("steadfast")).try_get_matches_from([""]);
    matches
        .and_then(|matches| M::from_arg_matches(&matches))
        .map_err(|error| Failure::Usage(super::one_line(&error.render().to_string())))
}

/// Parses a path that 0.1.0 required and that has an alternative now. It is empty if it is not given.
pub(super) fn optional_path() -> impl TypedValueParser<Value = PathBuf> {
    OsStringValueParser::new().map(PathBuf::from)
}

/// Returns an [`optional_path`], if it is given.
pub(super) fn given(path: &Path) -> Option<&Path> {
    Some(path).filter(|path| !path.as_os_str().is_empty())
}
