//! Reads the pieces of a series, for a restore and for `verify-backup`.

use crate::cli::backup::stored::{StoredBackup, StoredSeries};
use crate::cli::{Failure, say};
use futures::future::try_join_all;
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_objects::StoreError;
use steadfast_proto::internal::admin::v1::LogPiece;
use steadfast_server::restore::piece::{self, FOLDER, PieceName};
use steadfast_server::restore::timeline::Timeline;

/// Limits the names in one answer of the store. A folder is read whole for each answer.
const PAGE_NAMES: usize = 100_000;
/// A restore may have run for an hour, so it tries a piece this often, with this pause.
const ATTEMPTS: (u32, Duration) = (5, Duration::from_secs(2));

/// The backups and the pieces of a series.
pub(in crate::cli) struct StoredLog {
    series: StoredSeries,
    backups: Vec<StoredBackup>,
    timeline: Timeline,
    /// Whether the URL names one backup.
    is_one_backup: bool,
}

impl StoredLog {
    /// The pieces that are read at once. Each has up to about 10 MiB.
    pub(in crate::cli) const PIECES_AT_ONCE: usize = 16;

    /// `url` is the one with which the series was opened.
    pub(in crate::cli) async fn open(series: &StoredSeries, url: &str) -> Result<Self, Failure> {
        let backups = series.backups().await?;
        let is_named = |backup: &StoredBackup| backup.url_in(series) == url;
        Ok(Self {
            is_one_backup: backups.iter().any(is_named),
            timeline: list(series, backups.first().map_or(0, |backup| backup.index)).await?,
            series: series.clone(),
            backups,
        })
    }

    /// Returns the backup and the pieces that lead to a time, or else to the end of the series.
    pub(in crate::cli) async fn route(
        &self,
        until: Option<Timestamp>,
    ) -> Result<(StoredBackup, &[PieceName]), Failure> {
        let newest = self.series.newest().await?;
        let last = self.timeline.pieces().last();
        let Some(until) = until else {
            if self.is_one_backup || last.is_none_or(|last| last.end <= newest.index) {
                return Ok((newest, &[]));
            }
            let chain = self.timeline.chain(newest.index);
            if chain.last() == last {
                return Ok((newest, chain));
            }
            let why = format!(
                "its log has a gap after the newest backup, {}; give that backup, or --until",
                newest.url_in(&self.series)
            );
            return Err(self.refusal("its newest entry", &why));
        };
        let route =
            |backup: &StoredBackup| Some((*backup, self.timeline.route(backup.index, until)?));
        if let Some(found) = self.backups.iter().rev().find_map(route) {
            return Ok(found);
        }
        let why = match (self.spans().first(), last) {
            (_, None) => "it has no log; only `backup --follow` stores one",
            (_, Some(last)) if until > last.until => "that is after the newest stored time",
            (Some((from, _)), _) if until < *from => "that is before the oldest stored time",
            (Some(_) | None, Some(_)) => "that lies in a gap of the log",
        };
        Err(self.refusal(&until.to_proto().to_string(), why))
    }

    fn spans(&self) -> Vec<(Timestamp, Timestamp)> {
        let backups: Vec<u64> = self.backups.iter().map(|backup| backup.index).collect();
        self.timeline.spans(&backups)
    }

    fn refusal(&self, target: &str, why: &str) -> Failure {
        let spans: Vec<String> = self.spans().into_iter().map(span_text).collect();
        let times = match spans.is_empty() {
            true => "none".to_owned(),
            false => spans.join(", "),
        };
        Failure::failed(format!(
            "{} cannot be restored to {target}: {why}; possible times: {times}",
            self.series.store().url()
        ))
    }

    /// Reads pieces at once, and checks each.
    pub(in crate::cli) async fn read(&self, names: &[PieceName]) -> Result<Vec<LogPiece>, Failure> {
        try_join_all(names.iter().map(|name| self.read_one(name))).await
    }

    async fn read_one(&self, name: &PieceName) -> Result<LogPiece, Failure> {
        let (store, text, mut attempts) = (self.series.store(), name.to_string(), 1);
        let object = loop {
            match store.get(&text, None).await {
                Err(StoreError::Unavailable(_)) if attempts < ATTEMPTS.0 => attempts += 1,
                Err(StoreError::Damaged(why)) => return Err(unusable(name, &why)),
                object => break object.map_err(Failure::failed)?,
            }
            tokio::time::sleep(ATTEMPTS.1).await;
        };
        piece::decode(name, self.series.cluster_id(), &object).map_err(|why| unusable(name, &why))
    }

    /// Checks all pieces, and that each has the piece before it.
    async fn check_chain(&self) -> Result<(), Failure> {
        // The rotation has deleted the pieces before the first backup that has a chain.
        let has_chain = |backup: &&StoredBackup| !self.timeline.chain(backup.index).is_empty();
        let start = self.backups.iter().find(has_chain).or(self.backups.last());
        let (start, pieces) = (start.map_or(0, |it| it.index), self.timeline.pieces());
        for names in pieces.chunks(Self::PIECES_AT_ONCE) {
            for piece in self.read(names).await? {
                let Some(previous) = PieceName::parse(&piece.previous) else {
                    continue;
                };
                if previous.end > start && pieces.binary_search(&previous).is_err() {
                    return Err(unusable(&previous, "it is missing"));
                }
            }
        }
        Ok(())
    }
}

fn unusable(name: &PieceName, why: &str) -> Failure {
    Failure::failed(format!(
        "the piece {name} cannot be used: {why}; the times around {} and up to the next backup \
         cannot be restored; choose an earlier time, or take a new backup",
        name.until.to_proto()
    ))
}

fn span_text((from, to): (Timestamp, Timestamp)) -> String {
    format!("{} to {}", from.to_proto(), to.to_proto())
}

/// Lists the pieces that end after a log entry.
pub(super) async fn list(series: &StoredSeries, index: u64) -> Result<Timeline, Failure> {
    let (mut pieces, mut after) = (Vec::new(), PieceName::before_entry(index));
    loop {
        let page = series.store().list(FOLDER, Some(&after), PAGE_NAMES).await;
        let page = page.map_err(Failure::failed)?;
        pieces.extend(page.iter().filter_map(|it| PieceName::parse(&it.name)));
        match page.last() {
            Some(last) if page.len() == PAGE_NAMES => after.clone_from(&last.name),
            Some(_) | None => return Ok(Timeline::new(pieces)),
        }
    }
}

/// Checks the log of a series, and prints the times to which it can be restored.
pub(in crate::cli) async fn verify_log(series: &StoredSeries, url: &str) -> Result<(), Failure> {
    let log = StoredLog::open(series, url).await?;
    let Some(last) = log.timeline.pieces().last().filter(|_| !log.is_one_backup) else {
        return Ok(());
    };
    log.check_chain().await?;
    let count = log.timeline.pieces().len();
    say(&format!("{count} pieces of its log are whole"));
    let gap = |span| say(&format!("gap: no restore from {}", span_text(span)));
    let mut reached = None;
    for (from, to) in log.spans() {
        if let Some(reached) = reached {
            gap((reached, from));
        }
        let (id, times) = (series.cluster_id(), span_text((from, to)));
        say(&format!(
            "cluster {id} can be restored to each time from {times}"
        ));
        reached = Some(to);
    }
    if log.route(None).await.is_err() {
        gap((reached.unwrap_or(last.until), last.until));
    }
    Ok(())
}
