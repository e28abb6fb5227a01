//! Says to which times the backups and the pieces of a series can be restored.
//!
//! A backup is named by its log index. Pieces may overlap, because two followers may have written
//! them; they then hold the same entries.

use super::piece::PieceName;
use regex_lite::Regex;
use std::sync::LazyLock;
use steadfast_engine::Timestamp;

const MILLISECOND: i64 = 1_000_000;

/// The pieces of a series, in order.
#[derive(Debug)]
pub struct Timeline(Vec<PieceName>);

impl Timeline {
    #[must_use]
    pub fn new(mut pieces: Vec<PieceName>) -> Self {
        pieces.sort_unstable();
        Self(pieces)
    }

    #[must_use]
    pub fn pieces(&self) -> &[PieceName] {
        &self.0
    }

    /// Returns the piece with a backup's entry, and those that follow it without a gap.
    #[must_use]
    pub fn chain(&self, backup: u64) -> &[PieceName] {
        let later = &self.0[self.0.partition_point(|piece| piece.end <= backup)..];
        let mut reached = backup;
        let follows =
            |piece: &&PieceName| piece.first <= std::mem::replace(&mut reached, piece.end);
        &later[..later.iter().take_while(follows).count()]
    }

    /// Returns the pieces that take a backup to a time; `None` if the backup is too new or a piece
    /// is missing. Only the last of them can have entries that are too new.
    #[must_use]
    pub fn route(&self, backup: u64, until: Timestamp) -> Option<&[PieceName]> {
        let chain = self.chain(backup);
        if !(chain.first()?.until..=chain.last()?.until).contains(&until) {
            return None;
        }
        let whole = chain.iter().rposition(|piece| piece.until <= until)? + 1;
        Some(&chain[..chain.len().min(whole + 1)])
    }

    /// Returns the first and the last time of each span that has routes. `backups` must ascend.
    /// The times are whole milliseconds, for people.
    #[must_use]
    pub fn spans(&self, backups: &[u64]) -> Vec<(Timestamp, Timestamp)> {
        let mut chains: Vec<_> = backups.iter().map(|backup| self.chain(*backup)).collect();
        chains.retain(|chain| !chain.is_empty());
        chains.dedup_by_key(|chain| chain.last().copied());
        let span = |chain: &[PieceName]| {
            let (from, to) = (chain.first()?.until.0, chain.last()?.until.0);
            let rounded_from = from.saturating_add(MILLISECOND - 1) / MILLISECOND * MILLISECOND;
            let (from, to) = match (rounded_from, to / MILLISECOND * MILLISECOND) {
                (from, to) if from <= to => (from, to),
                _ => (from, to),
            };
            (from <= to).then_some((Timestamp(from), Timestamp(to)))
        };
        chains.into_iter().filter_map(span).collect()
    }
}

/// Reads a time of RFC 3339. A time without a zone could be hours off, so it is refused.
///
/// # Errors
/// The form that a time must have.
pub fn parse_time(text: &str) -> Result<Timestamp, String> {
    static FORM: LazyLock<Regex> = LazyLock::new(|| {
        let form = r"^\d{4}-\d\d-\d\d[T ]\d\d:\d\d:[0-5]\d(\.\d{1,9})?(Z|[+-]\d\d:\d\d)$";
        Regex::new(form).expect("the pattern is valid")
    });
    let time = FORM.is_match(text).then(|| text.parse().ok()).flatten();
    let time = time.map(|time| Timestamp::from_proto(&time));
    time.filter(|time| (1..i64::MAX).contains(&time.0))
        .ok_or_else(|| {
            "give a valid date and time with seconds and a zone, such as 2026-12-28T09:14:00Z or \
             2026-12-28T10:14:00+01:00"
                .to_owned()
        })
}
