//! What a follower has stored, and its metrics.

use super::log::list;
use crate::cli::Failure;
use crate::cli::backup::stored::{StoredBackup, StoredSeries};
use std::time::SystemTime;
use steadfast_engine::Timestamp;
use steadfast_server::restore::piece::PieceName;

#[derive(Debug)]
pub(super) struct Status {
    /// The newest backup.
    pub(super) backup: Option<StoredBackup>,
    /// The newest piece.
    pub(super) tail: Option<PieceName>,
    /// The pieces have all entries from this index on.
    since: u64,
    /// Whether this process has stored a piece.
    pub(super) flows: bool,
    /// Whether a backup and pieces without a gap lead to the newest piece.
    pub(super) is_restorable: bool,
    /// The last time at which the store had all acknowledged work; at first, the command's start.
    pub(super) fresh_at: Timestamp,
    /// When this process has met its last gap; 0 if it has met none.
    pub(super) gap_at: Timestamp,
    pieces: u64,
}

impl Status {
    /// Finds the end of a series. Older pieces than the newest backup need no look.
    pub(super) async fn read(series: &StoredSeries) -> Result<Self, Failure> {
        let backup = series.backups().await?.last().copied();
        let mut timeline = list(series, backup.map_or(0, |backup| backup.index)).await?;
        if timeline.pieces().is_empty() {
            timeline = list(series, 0).await?;
        }
        let mut status = Self {
            backup,
            tail: None,
            since: 0,
            flows: false,
            is_restorable: false,
            fresh_at: now(),
            gap_at: Timestamp::default(),
            pieces: 0,
        };
        for piece in timeline.pieces() {
            status.extend(*piece);
        }
        Ok(status)
    }

    pub(super) fn add_piece(&mut self, piece: PieceName) {
        if self.tail.is_some_and(|tail| piece.first > tail.end) {
            self.gap_at = now();
        }
        self.extend(piece);
        self.flows = true;
        self.pieces += 1;
    }

    pub(super) fn add_backup(&mut self, backup: StoredBackup) {
        self.backup = Some(backup);
        self.check_restorable();
    }

    /// Returns whether no backup lies within or after the pieces since the last gap.
    pub(super) fn lacks_backup(&self) -> bool {
        self.backup.is_none_or(|backup| backup.index < self.since)
    }

    fn extend(&mut self, piece: PieceName) {
        if self.tail.is_none_or(|tail| piece.first > tail.end) {
            (self.since, self.is_restorable) = (piece.first, false);
        }
        (self.tail, self.fresh_at) = (Some(piece), piece.until);
        self.check_restorable();
    }

    fn check_restorable(&mut self) {
        let stored = self.since..self.tail.map_or(0, |tail| tail.end);
        self.is_restorable |= self.backup.is_some_and(|it| stored.contains(&it.index));
    }

    /// Returns the metrics in Prometheus' text format.
    pub(super) fn metrics(&self) -> String {
        let seconds = |nanos: i64| nanos as f64 / 1e9;
        let tail = self.tail.map_or((0, 0), |it| (it.end - 1, it.until.0));
        let metrics = [
            (
                "age_seconds",
                "Time since the store last had all acknowledged work",
                seconds(now().since(self.fresh_at).0),
            ),
            (
                "last_gap_timestamp_seconds",
                "When the follower last met a gap; 0 if never",
                seconds(self.gap_at.0),
            ),
            ("pieces_total", "Stored pieces", self.pieces as f64),
            (
                "restorable",
                "1 if a backup and pieces without a gap lead to the newest piece",
                f64::from(u8::from(self.is_restorable)),
            ),
            ("stored_index", "The newest stored entry", tail.0 as f64),
            (
                "stored_timestamp_seconds",
                "The newest time that the pieces reach",
                seconds(tail.1),
            ),
        ];
        let render = |(name, help, value): (&str, &str, f64)| {
            let name = format!("steadfast_follow_{name}");
            let is_counter = name.ends_with("_total");
            let kind = if is_counter { "counter" } else { "gauge" };
            format!("# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}\n")
        };
        metrics.map(render).concat()
    }
}

pub(super) fn now() -> Timestamp {
    Timestamp::from_proto(&SystemTime::now().into())
}
