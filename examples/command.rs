//! The command line that all examples share: worker, starter, or both in one process.

use futures::future::{TryFutureExt, try_join_all};
use std::error::Error;
use std::fmt::Display;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use steadfast_sdk::worker::ShutdownHandle;
use steadfast_sdk::{Client, Worker};

/// The result of an example's program: a value, or any error.
pub type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// Run a worker, start workflows, or do both
#[derive(Debug, Clone, clap::Parser)]
pub struct Options {
    /// Nodes of the cluster, separated by commas
    #[arg(
        long,
        global = true,
        value_delimiter = ',',
        default_value = "127.0.0.1:7233",
        value_name = "HOST:PORT"
    )]
    pub address: Vec<String>,
    /// Keep the files of the outside world in this folder; the same for worker and starter
    #[arg(
        long,
        global = true,
        default_value = "steadfast-data/examples",
        value_name = "DIR"
    )]
    pub folder: PathBuf,
    /// Run only the worker, or only start workflows; both by default
    #[command(subcommand)]
    pub part: Option<Part>,
}

/// A part of an example.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::Subcommand)]
pub enum Part {
    /// Run workflows and activities until Ctrl-C
    Worker,
    /// Start workflows, and check their results
    Start,
}

/// Runs the chosen part of an example. The exit code is 0 if everything is as expected.
pub async fn run<Starting>(
    options: Options,
    worker: impl FnOnce(&Client, &Path) -> Outcome<Worker>,
    start: impl FnOnce(Client, PathBuf) -> Starting,
) -> ExitCode
where
    Starting: Future<Output = Outcome<()>>,
{
    let workers = |client: &Client, folder: &Path| Ok(vec![worker(client, folder)?]);
    run_workers(options, workers, start).await
}

/// As [`run`], for an example with several workers.
pub async fn run_workers<Starting>(
    options: Options,
    workers: impl FnOnce(&Client, &Path) -> Outcome<Vec<Worker>>,
    start: impl FnOnce(Client, PathBuf) -> Starting,
) -> ExitCode
where
    Starting: Future<Output = Outcome<()>>,
{
    // Failures of workflows and activities appear in these logs.
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_max_level(tracing_subscriber::filter::LevelFilter::WARN)
        .init();
    match play(options, workers, start).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(wrong) => {
            // If standard error is closed, there is nobody to report to.
            writeln!(std::io::stderr(), "{wrong}").ok();
            ExitCode::FAILURE
        }
    }
}

async fn play<Starting>(
    options: Options,
    workers: impl FnOnce(&Client, &Path) -> Outcome<Vec<Worker>>,
    start: impl FnOnce(Client, PathBuf) -> Starting,
) -> Outcome<()>
where
    Starting: Future<Output = Outcome<()>>,
{
    let client = Client::connect(&options.address, "default").await?;
    if options.part == Some(Part::Start) {
        return start(client, options.folder).await;
    }
    let workers = workers(&client, &options.folder)?;
    let stop: Vec<_> = workers.iter().map(Worker::shutdown_handle).collect();
    let working = try_join_all(workers.into_iter().map(Worker::run)).map_ok(drop);
    if options.part == Some(Part::Worker) {
        say("working; Ctrl-C ends it");
        tokio::spawn(shutdown_at_ctrl_c(stop));
        return Ok(working.await?);
    }
    let mut working = tokio::spawn(working);
    let told = tokio::select! {
        told = start(client, options.folder) => told,
        ended = &mut working => return Ok(ended??),
    };
    stop.iter().for_each(ShutdownHandle::shutdown);
    working.await??;
    told
}

async fn shutdown_at_ctrl_c(stop: Vec<ShutdownHandle>) {
    // Without a handler, the signal ends the process anyway.
    tokio::signal::ctrl_c().await.ok();
    stop.iter().for_each(ShutdownHandle::shutdown);
}

/// Writes a line to standard output.
pub fn say(line: impl Display) {
    // The reader of the output may have ended.
    writeln!(std::io::stdout(), "{line}").ok();
}

/// Returns a new workflow id.
pub fn new_id(prefix: &str) -> String {
    let random = uuid::Uuid::new_v4().simple().to_string();
    format!("{prefix}-{}", &random[..8])
}
