//! Restores from a series in an object store: a backup, and the log that follows it.

use super::MoreArgs;
use crate::cli::backup::stored::StoredSeries;
use crate::cli::backup::{self, Access, StoredLog};
use crate::cli::{Failure, one_thread_runtime};
use steadfast_engine::Timestamp;
use steadfast_server::node::Environment;
use steadfast_server::restore::piece::{PieceName, entries_until};
use steadfast_server::restore::{Outcome, RestoreError, RestoreOptions, restore_with_log};

/// The folder below `--out` for the backup. It stays after a failure, so that a download resumes.
const DOWNLOAD: &str = "download.tmp";

/// Also returns how the backup was made, and the time that the log has reached.
pub(super) fn restore(
    url: &str,
    more: &MoreArgs,
    environment: &Environment,
    mut options: RestoreOptions,
) -> Result<(Outcome, Access, Option<Timestamp>), Failure> {
    let data_dir = |id| options.out.join(format!("node-{id}"));
    if let Some(taken) = options.members.keys().map(data_dir).find(|it| it.exists()) {
        return Err(Failure::failed(RestoreError::Exists(taken)));
    }
    let runtime = one_thread_runtime()?;
    let series = runtime.block_on(StoredSeries::open(url, &more.store))?;
    let log = runtime.block_on(StoredLog::open(&series, url))?;
    let (backup, pieces) = runtime.block_on(log.route(more.until))?;
    let (from, count) = (backup.url_in(&series), pieces.len());
    tracing::info!("restoring from {from} and {count} pieces of the log");
    let download = options.out.join(DOWNLOAD);
    runtime.block_on(series.download(backup, &download))?;
    options.backup.clone_from(&download);

    let cut = more.until.unwrap_or(Timestamp(i64::MAX));
    let read = |names: &[PieceName]| -> Result<Vec<_>, String> {
        let read = runtime.block_on(log.read(names));
        let read = read.map_err(|failure| failure.to_string())?.into_iter();
        // Only the last piece is cut. After a clock was set back, an earlier one has later times.
        let limit = |name| match pieces.last() == Some(name) {
            true => cut,
            false => Timestamp(i64::MAX),
        };
        let entries = read
            .zip(names)
            .map(|(it, name)| entries_until(it, limit(name)));
        Ok(entries.flatten().collect())
    };
    let mut entries = pieces.chunks(StoredLog::PIECES_AT_ONCE).map(read);
    let outcome = restore_with_log(environment, options, &mut entries, more.beginning());
    let (outcome, access) = (
        outcome.map_err(Failure::failed)?,
        backup::access_of(&download),
    );
    if let Err(error) = std::fs::remove_dir_all(&download) {
        tracing::warn!(%error, "cannot remove {}; remove it by hand", download.display());
    }
    let reached = more.until.or(pieces.last().map(|last| last.until));
    Ok((outcome, access, reached))
}
