//! `steadfast demo`: processes an order while it kills the leader and the worker of a cluster. The
//! history proves at the end that nothing happened twice.

mod cast;
mod proof;
mod story;
mod table;

use crate::cli::dev::{self, DevArgs, NodeLogs};
use crate::cli::server::{SeedArgs, end_with_parent};
use crate::cli::{Failure, one_thread_runtime, say, wait_for_stop_signal};
use std::path::{Path, PathBuf};
use std::time::Duration;
use steadfast_examples::order::activities::Shop;
use steadfast_examples::order::workflows::ProcessOrder;
use steadfast_sdk::{Client, Worker};
use tokio::time::timeout;

/// The task queue of the demo.
const QUEUE: &str = "orders";
/// Bank and carrier wait this long before they answer. Meanwhile the demo kills the leader or the worker.
const ANSWERS_AFTER: Duration = Duration::from_secs(2);
/// Limits the whole demo, which usually takes a third of this.
const TIME_LIMIT: Duration = Duration::from_secs(100);

/// Options of `steadfast demo`.
#[derive(Debug, Clone, clap::Args)]
pub struct DemoArgs {
    /// Keep data, logs and the history in this new folder
    #[arg(long, env = "STEADFAST_KEEP", value_name = "DIR")]
    pub keep: Option<PathBuf>,
}

/// Options of the demo's worker, a process of its own so that it can be killed.
#[derive(Debug, Clone, clap::Args)]
pub struct DemoWorkerArgs {
    /// The nodes
    #[arg(long, value_delimiter = ',', required = true)]
    pub address: Vec<String>,
    /// Where bank, database and carrier keep their books
    #[arg(long)]
    pub books: PathBuf,
    /// The demo, which the worker must not outlive
    #[arg(long)]
    pub parent: u32,
}

/// Runs the demo. All its processes have ended when this returns.
pub fn run(args: &DemoArgs) -> Result<(), Failure> {
    let temporary =
        || std::env::temp_dir().join(format!("steadfast-demo-{}", uuid::Uuid::new_v4()));
    let dir = args.keep.clone().unwrap_or_else(temporary);
    if dir.exists() {
        let wrong = format!("{} exists: --keep needs a new folder", dir.display());
        return Err(Failure::Usage(wrong));
    }
    std::fs::create_dir_all(&dir)
        .map_err(|error| Failure::failed(format!("cannot make {}: {error}", dir.display())))?;
    // One thread, because the children end when the thread that started them ends.
    let played = one_thread_runtime()?.block_on(play(&dir));
    match (&played, &args.keep) {
        (Err(_), _) | (Ok(()), Some(_)) => {
            say(&format!("see {} for data, logs and history", dir.display()))
        }
        (Ok(()), None) => std::fs::remove_dir_all(&dir).map_err(|error| {
            Failure::failed(format!("cannot remove {}: {error}", dir.display()))
        })?,
    }
    played
}

async fn play(dir: &Path) -> Result<(), Failure> {
    let cluster = dir.join("cluster");
    let args = DevArgs {
        log_options: Vec::new(),
        nodes: 3,
        data_dir: cluster.clone(),
        ephemeral: false,
        port: 0,
        http_port: 0,
        seed: SeedArgs::default(),
    };
    let mut told = Err(Failure::failed("the cluster ended before the demo"));
    let story = async {
        told = tokio::select! {
            told = timeout(TIME_LIMIT, story::tell(dir, &cluster)) => told.unwrap_or_else(|_| {
                let limit = TIME_LIMIT.as_secs();
                Err(Failure::failed(format!("the demo did not end within {limit} s")))
            }),
            asked = wait_for_stop_signal() => Err(match asked {
                Ok(()) => Failure::failed("interrupted before the end of the demo"),
                Err(error) => Failure::failed(error),
            }),
        };
        Ok(())
    };
    Box::pin(dev::serve(
        &args,
        &dev::MoreArgs::default(),
        &cluster,
        NodeLogs::Files,
        story,
    ))
    .await?;
    told
}

/// Runs the demo's worker until it is killed.
pub fn work(args: DemoWorkerArgs) -> Result<(), Failure> {
    end_with_parent(args.parent)?;
    one_thread_runtime()?.block_on(async {
        let client = Client::connect(&args.address, "default").await;
        let client = client.map_err(Failure::failed)?;
        let shop = Shop::open(&args.books, ANSWERS_AFTER).map_err(Failure::failed)?;
        let worker = Worker::builder(&client, QUEUE)
            .workflow::<ProcessOrder>()
            .activities(shop)
            .build();
        let worker = worker.map_err(Failure::failed)?;
        worker.run().await.map_err(Failure::failed)
    })
}
