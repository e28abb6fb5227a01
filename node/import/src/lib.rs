//! Moves a namespace from Temporal or another Steadfast cluster, and histories from files. This crate
//! is internal: `steadfast import` is its interface.
//!
//! The importer is a client of both sides, and keeps no state of its own. The cluster that takes the
//! namespace stores a proof with each copy, so a command that was killed only has to be repeated.

mod connection;
mod deployment;
mod endpoint;
mod executions;
pub mod file;
mod hidden;
mod pass;
mod queue;
mod report;
mod schedule;
mod server;
mod standalone;
mod workflow;

pub use connection::{Connection, Grpc};
pub use report::{Counts, Problem, Progress, Report, Source};
pub use server::{Error, Server};

use pass::{Mode, Pass};
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{DescribeImportResponse, ImportEnd, ImportState};

/// The pause between two questions whether a release has ended.
const RELEASE_POLL: Duration = Duration::from_millis(100);

/// What the operator has chosen.
pub struct Options<'a> {
    /// The calls a second that the source gets; `None` for the default of its kind.
    pub rate: Option<u32>,
    /// Uses no AdminService of the source.
    pub public_api: bool,
    pub pause_schedules: bool,
    /// Further queues whose limits are copied.
    pub task_queues: &'a [String],
    pub now: &'a dyn Fn() -> Timestamp,
    pub progress: &'a dyn Fn(Progress),
}

impl std::fmt::Debug for Options<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Options").finish_non_exhaustive()
    }
}

/// Says what would move, and changes nothing.
pub async fn check(
    source: &Server,
    target: &Server,
    options: &Options<'_>,
) -> Result<Report, Error> {
    Pass::run(source, target, options, Mode::Check).await
}

/// Copies what the target lacks, and removes what the source has lost.
pub async fn copy(
    source: &Server,
    target: &Server,
    options: &Options<'_>,
) -> Result<Report, Error> {
    Pass::run(source, target, options, Mode::Copy).await
}

/// Compares the copy with the source. Copies only what the source has changed by its own timers.
pub async fn compare(
    source: &Server,
    target: &Server,
    options: &Options<'_>,
) -> Result<Report, Error> {
    Pass::run(source, target, options, Mode::Compare).await
}

/// Returns the state of the namespace's import.
pub async fn describe(target: &Server) -> Result<DescribeImportResponse, Error> {
    target.describe_import(Vec::new()).await
}

/// Lets the copy run, and waits until it takes calls.
pub async fn release(target: &Server) -> Result<(), Error> {
    target.import("", Step::Release(ImportEnd {})).await?;
    while describe(target).await?.state() == ImportState::Releasing {
        tokio::time::sleep(RELEASE_POLL).await;
    }
    Ok(())
}

/// Removes a copy that is held. Returns false if there is none.
pub async fn abort(target: &Server) -> Result<bool, Error> {
    match describe(target).await?.state() {
        ImportState::None => return Ok(false),
        ImportState::Held => {}
        ImportState::Releasing | ImportState::Released => {
            return Err(Error::Refused(format!(
                "the namespace {} is released, and may have new work; if you are sure, remove it with \
                 `temporal operator namespace delete`",
                target.namespace()
            )));
        }
    }
    match target.import("", Step::Abort(ImportEnd {})).await {
        // The first attempt of the call has succeeded, and its answer was lost.
        Err(_) if describe(target).await?.state() == ImportState::None => Ok(true),
        result => result.map(|_| true),
    }
}

/// Unpauses the schedules that an import has paused. Returns their number. With `catch_up`, they also
/// take the actions of the pause, so no copy may have taken those.
pub async fn unpause_schedules(source: &Server, catch_up: bool) -> Result<u64, Error> {
    schedule::unpause_all(source, catch_up).await
}
