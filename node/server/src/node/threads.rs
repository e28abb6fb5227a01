//! The threads of a node: its runtimes, and the writers of the log and of the state files. The node
//! stops when a writer fails.

use super::{Environment, Threads};
use crate::shard::StateRecord;
use std::io;
use steadfast_raft::Watchdog;
use steadfast_storage::log::LogWriter;
use steadfast_storage::state::Keeper;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

/// Ends with the thread.
pub(super) type ThreadEnd = oneshot::Receiver<()>;

pub(super) fn run_writer(
    environment: &Environment,
    writer: LogWriter,
    watchdog: &Watchdog,
) -> io::Result<ThreadEnd> {
    let (ends, end) = oneshot::channel::<()>();
    match environment.threads {
        Threads::Real => watchdog.thread("log", move || {
            writer.run();
            drop(ends);
        })?,
        Threads::Inline => {
            let disk = environment.disk.clone();
            watchdog.task("log", async move {
                writer.run_on_task(|| disk.sync_takes()).await;
                drop(ends);
            });
        }
    }
    Ok(end)
}

pub(super) fn run_keeper(
    threads: Threads,
    keeper: Keeper<StateRecord>,
    watchdog: &Watchdog,
) -> io::Result<ThreadEnd> {
    let (ends, end) = oneshot::channel::<()>();
    let own = watchdog.clone();
    match threads {
        Threads::Real => watchdog.thread("state", move || {
            own.fail_on_error(keeper.run());
            drop(ends);
        })?,
        Threads::Inline => {
            watchdog.task("state", async move {
                own.fail_on_error(keeper.run_on_task().await);
                drop(ends);
            });
        }
    }
    Ok(end)
}

/// Starts a runtime with this many threads.
pub fn runtime(name: &str, threads: usize) -> io::Result<Runtime> {
    let mut builder = Builder::new_multi_thread();
    // Runs tasks in the order in which they were woken. Otherwise a connection runs after each
    // answer, and writes it alone. With more threads, each such task would wake another thread.
    #[cfg(tokio_unstable)]
    if threads == 1 {
        builder.disable_lifo_slot();
    }
    builder.worker_threads(threads).thread_name(name);
    builder.enable_all().build()
}
