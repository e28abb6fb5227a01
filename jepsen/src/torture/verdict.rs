//! Counts what happened in a run, and decides whether it was enough for a meaningful result.

use super::report::{Counts, FoundState};
use std::collections::BTreeMap;
use std::fmt;

/// With fewer cuts, a run need not meet all situations.
const ENOUGH_FROM_CUTS: u64 = 15;

/// Counters over all lives.
#[derive(Debug, Clone, Default)]
pub struct Tally {
    pub(super) lives: u64,
    pub(super) cuts: u64,
    /// Cuts before a life started its work.
    pub(super) cuts_at_start: u64,
    pub(super) kills: u64,
    pub(super) ends: u64,
    pub(super) directories: u64,
    pub(super) entries: u64,
    pub(super) votes: u64,
    pub(super) truncations: u64,
    pub(super) purges: u64,
    pub(super) marks: u64,
    /// Promises that were reported after the cut. The sync that was under way can cause them.
    pub(super) late: u64,
    counts: Counts,
    slowest_open_ms: u64,
    /// How often calls failed, by kind of file and call.
    met: BTreeMap<String, u64>,
}

impl Tally {
    /// Starts with one directory.
    pub(super) fn begin() -> Tally {
        Tally {
            directories: 1,
            ..Tally::default()
        }
    }

    pub(super) fn add(&mut self, counts: Counts) {
        self.counts.segments += counts.segments;
        self.counts.deltas += counts.deltas;
        self.counts.merges += counts.merges;
        self.counts.sled_writes += counts.sled_writes;
    }

    pub(super) fn opened(&mut self, found: &FoundState) {
        self.slowest_open_ms = self.slowest_open_ms.max(found.took_ms);
    }

    pub(super) fn met(&mut self, what: String) {
        *self.met.entry(what).or_default() += 1;
    }

    /// Returns whether a run with `cuts` requested cuts must continue. `most` limits its cuts.
    pub(super) fn asks_for_more(&self, cuts: u64, most: u64) -> bool {
        self.cuts < cuts || (self.cuts < most && !self.lacks().is_empty())
    }

    /// Returns the situations that were too rare for a meaningful result.
    pub(super) fn lacks(&self) -> Vec<&'static str> {
        if self.cuts < ENOUGH_FROM_CUTS {
            return Vec::new();
        }
        let met = |kind: &str| self.met.keys().any(|key| key.starts_with(kind));
        let happened = [
            ("entries acknowledged", self.entries > 20 * self.cuts),
            ("marks", self.marks > self.cuts),
            ("merges", self.counts.merges > 0),
            ("entries taken back", self.truncations > 0),
            ("segments deleted", self.counts.segments > 0),
            ("writes to sled", self.counts.sled_writes > 0),
            ("cuts in the log", met("segment")),
            ("cuts in a delta", met("delta")),
        ];
        let lacks = happened.into_iter().filter(|(_, enough)| !enough);
        lacks.map(|(what, _)| what).collect()
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} power cuts ({} before work began), {} kills, {} orderly ends; {} lives in {} \
             directories",
            self.cuts, self.cuts_at_start, self.kills, self.ends, self.lives, self.directories
        )?;
        writeln!(
            f,
            "log: {} entries acknowledged ({} promises after a cut do not count), {} votes, {} times \
             entries taken back, {} purges, {} segments deleted",
            self.entries,
            self.late,
            self.votes,
            self.truncations,
            self.purges,
            self.counts.segments
        )?;
        writeln!(
            f,
            "state: {} durable marks told, {} deltas, {} merges; slowest start {} ms",
            self.marks, self.counts.deltas, self.counts.merges, self.slowest_open_ms
        )?;
        writeln!(f, "sled: {} writes", self.counts.sled_writes)?;
        let met: Vec<String> = self
            .met
            .iter()
            .map(|(what, times)| format!("{what} {times}"))
            .collect();
        write!(f, "calls that a cut met: {}", met.join(", "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Counters of 20 cuts in which all situations occurred except a cut during the writes of a delta.
    fn without_cuts_in_a_delta() -> Tally {
        let mut tally = Tally {
            cuts: 20,
            entries: 10_582,
            marks: 658,
            truncations: 83,
            ..Tally::begin()
        };
        tally.add(Counts {
            segments: 224,
            deltas: 1_193,
            merges: 53,
            sled_writes: 45_413,
        });
        tally.met("segment sync".to_owned());
        tally
    }

    #[test]
    fn a_run_goes_on_until_enough_happened_or_until_its_last_cut() {
        let mut tally = without_cuts_in_a_delta();
        assert_eq!(tally.lacks(), ["cuts in a delta"]);
        assert!(tally.asks_for_more(20, 80));
        assert!(!tally.asks_for_more(20, 20), "it does not go on for ever");
        tally.met("delta rename".to_owned());
        assert!(!tally.asks_for_more(20, 80));
        assert!(tally.asks_for_more(21, 80));
    }
}
