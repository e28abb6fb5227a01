//! Gathers log entries into pieces, and stores them.
//!
//! While the store takes nothing, the writer reads nothing. The entries then wait in the cluster's
//! log, so the memory stays bounded.

use super::report;
use super::status::Status;
use crate::cli::backup::stored::StoredSeries;
use crate::cli::{Failure, Output};
use serde_json::json;
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_proto::internal::admin::v1::log_entry::Content;
use steadfast_proto::internal::admin::v1::{LogEntry, LogPart, LogPiece};
use steadfast_server::restore::piece::{self, PieceName};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// The time between two pieces while entries come.
const BUSY_INTERVAL: Duration = Duration::from_millis(900);
/// The time between two pieces of an idle cluster. They only say that nothing has happened.
const IDLE_INTERVAL: Duration = Duration::from_secs(60);
/// After this silence the cluster may be lost, so its last confirmed time is stored.
const SILENCE: Duration = Duration::from_secs(2);
/// A piece with this many bytes is stored at once.
const PIECE_BYTES: usize = 8 << 20;
/// The bytes of an entry beside its content.
const ENTRY_OVERHEAD: usize = 48;
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// One of this many failures in a row is logged.
const FAILURES_PER_LINE: u64 = 60;

struct Writer<'a> {
    series: &'a StoredSeries,
    status: &'a watch::Sender<Status>,
    output: Output,
    /// What is not stored yet.
    pending: Option<LogPiece>,
    bytes: usize,
    /// The newest time that the cluster has confirmed.
    until_ns: i64,
    /// When the last piece of this process was begun.
    written_at: Option<Instant>,
    heard_at: Instant,
}

/// Stores all parts, and ends after the last.
pub(super) async fn run(
    series: &StoredSeries,
    status: &watch::Sender<Status>,
    output: Output,
    mut parts: mpsc::Receiver<LogPart>,
) -> Result<(), Failure> {
    let mut writer = Writer {
        series,
        status,
        output,
        pending: None,
        bytes: 0,
        until_ns: status.borrow().tail.map_or(0, |tail| tail.until.0),
        written_at: None,
        heard_at: Instant::now(),
    };
    loop {
        tokio::select! {
            biased;
            part = parts.recv() => match part {
                Some(part) => writer.add(part).await?,
                None => return writer.write().await,
            },
            () = sleep_until(writer.due()), if writer.pending.is_some() => writer.write().await?,
        }
    }
}

impl Writer<'_> {
    fn has_entries(&self) -> bool {
        self.pending.iter().any(|piece| !piece.entries.is_empty())
    }

    fn due(&self) -> Instant {
        match self.written_at {
            None => self.heard_at,
            Some(at) if self.has_entries() => at + BUSY_INTERVAL,
            Some(at) => (at + IDLE_INTERVAL).min(self.heard_at + SILENCE),
        }
    }

    async fn add(&mut self, part: LogPart) -> Result<(), Failure> {
        let pending_end = self.pending.as_ref().map(|piece| piece.last_index + 1);
        let end = pending_end.or(self.status.borrow().tail.map(|tail| tail.end));
        if let Some(end) = end.filter(|end| *end != part.first_index) {
            self.write().await?;
            self.report_gap(end, &part);
            self.written_at = None;
        }
        self.heard_at = Instant::now();
        // Entries without a time, such as marks, confirm nothing.
        if part.complete_until_ns > 0 {
            self.until_ns = part.complete_until_ns;
        }
        let piece = self.pending.get_or_insert_with(|| LogPiece {
            cluster_id: self.series.cluster_id().to_owned(),
            first_index: part.first_index,
            ..LogPiece::default()
        });
        self.bytes += part.entries.iter().map(bytes_of).sum::<usize>();
        piece.entries.extend(part.entries);
        piece.last_index = piece.first_index + piece.entries.len() as u64 - 1;
        piece.complete_until_ns = piece.complete_until_ns.max(self.until_ns);
        if self.bytes >= PIECE_BYTES {
            self.write().await?;
        } else if !self.has_entries() && self.written_at.is_some() {
            let until = Timestamp(self.until_ns);
            self.status.send_modify(|status| status.fresh_at = until);
        }
        Ok(())
    }

    fn report_gap(&self, end: u64, part: &LogPart) {
        let (from, last) = (Timestamp(self.until_ns).to_proto(), part.first_index - 1);
        let text = format!(
            "gap: the cluster has purged log entries {end} to {last}, or some of them; the times \
             from {from} to the next backup cannot be restored; that backup begins now"
        );
        let from = from.to_string();
        let event = json!({"event": "gap", "first_index": end, "last_index": last, "from": from});
        report(self.output, &text, &event);
    }

    /// Stores the pending piece, however long that takes.
    async fn write(&mut self) -> Result<(), Failure> {
        let Some(mut piece) = self.pending.take() else {
            return Ok(());
        };
        (self.bytes, self.written_at) = (0, Some(Instant::now()));
        let previous = self.status.borrow().tail;
        let previous = previous.filter(|tail| tail.end == piece.first_index);
        piece.previous = previous.iter().map(PieceName::to_string).collect();
        let term = previous.map_or(0, |previous| previous.term);
        let (name, object) = piece::encode(&piece, term).map_err(Failure::failed)?;
        drop(piece);
        let mut failures = 0;
        // A name says what its object holds, so a second write of it changes nothing.
        let (store, text) = (self.series.store(), name.to_string());
        while let Err(error) = store.put(&text, object.clone()).await {
            if failures % FAILURES_PER_LINE == 0 {
                tracing::warn!("cannot store the log, and trying again: {error}");
            }
            failures += 1;
            sleep(RETRY_PAUSE).await;
        }
        if failures > 0 {
            tracing::info!("the store takes the log again");
        }
        self.status.send_modify(|status| status.add_piece(name));
        Ok(())
    }
}

fn bytes_of(entry: &LogEntry) -> usize {
    match &entry.content {
        None => ENTRY_OVERHEAD,
        Some(Content::Item(bytes) | Content::Membership(bytes)) => ENTRY_OVERHEAD + bytes.len(),
    }
}
