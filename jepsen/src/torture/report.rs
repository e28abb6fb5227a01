//! The reports of the process under test, one per line. Actions are reported before they start. Durable
//! data is reported after the storage code has called it durable.

use std::fmt;
use std::str::FromStr;

/// A report of the process under test.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Report {
    /// Entries are appended to the log.
    Append {
        /// The term of all entries.
        term: u64,
        from: u64,
        to: u64,
        /// The id that [`Report::Done`] repeats.
        call: u64,
    },
    /// A vote is written to the log.
    Vote {
        vote: u64,
        /// The id that [`Report::Done`] repeats.
        call: u64,
    },
    /// The entries after this index are truncated.
    Truncate(u64),
    /// The entries up to this index are purged.
    Purge(u64),
    /// The log called this call and all earlier ones durable.
    Done {
        call: u64,
        /// Nanoseconds of the monotonic clock.
        at: u64,
    },
    /// A committed entry is applied to the state.
    Commit {
        term: u64,
        index: u64,
    },
    /// The state called a mark durable.
    Durable {
        mark: u64,
        index: u64,
        /// The time at which the process saw this, in nanoseconds of the monotonic clock.
        at: u64,
    },
    /// The digest of the state at a mark.
    Digest {
        mark: u64,
        index: u64,
        /// The digest that was updated with each change.
        digest: u128,
    },
    /// The content of the log at the start. Its entries follow.
    FoundLog(FoundLog),
    /// An entry that was found at the start.
    Entry {
        term: u64,
        index: u64,
        /// The hash of the payload.
        hash: u64,
    },
    LogEnd,
    /// The state at the start. Its records follow.
    FoundState(FoundState),
    /// One record of the state.
    Record {
        key: Vec<u8>,
        /// The hash of the value.
        hash: u64,
    },
    /// Ends the records of the state that was found at the start.
    StateEnd,
    /// Ends the records of the state after the committed entries were applied again.
    RebuiltEnd(u64),
    /// The process starts to work.
    Ready,
    /// Ends the records of the state before an orderly stop.
    LastEnd(u64),
    /// The process has stopped in an orderly way.
    Ended,
    /// The counters of the process.
    Counts(Counts),
    /// The first failure of a disk call on a kind of file.
    Failed {
        kind: String,
        call: String,
    },
    /// An error that ends the process.
    Fault(String),
}

impl Report {
    /// Returns the time of the report, if the report has one.
    pub(super) fn at(&self) -> Option<u64> {
        if let Report::Done { at, .. } | Report::Durable { at, .. } = self {
            return Some(*at);
        }
        None
    }

    /// Returns whether the log must not call anything durable after this report.
    pub(super) fn breaks_the_log(&self) -> bool {
        let Report::Failed { kind, call } = self else {
            return false;
        };
        kind == "segment" && (call == "write" || call == "sync")
    }

    /// Returns whether the report promises that data is durable, or depends on such a promise.
    pub(super) fn binds(&self) -> bool {
        matches!(
            self,
            Report::Done { .. }
                | Report::Durable { .. }
                | Report::Digest { .. }
                | Report::Commit { .. }
        )
    }
}

/// The content of the log at a start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FoundLog {
    /// The newest vote.
    pub vote: Option<u64>,
    /// The index up to which the log knows entries to be committed.
    pub committed: Option<u64>,
    /// Index of the last purged entry.
    pub purged: Option<u64>,
    /// Index of the last entry.
    pub last: Option<u64>,
}

/// The state at a start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FoundState {
    /// The durable mark.
    pub mark: u64,
    /// The index of the mark's entry, or 0 before the first mark.
    pub index: u64,
    /// The digest that was updated with each change.
    pub digest: u128,
    /// The digest computed from the files.
    pub recomputed: u128,
    /// The hash of the data that was stored with the mark.
    pub meta: u64,
    /// How long it took to open the log and the state, in milliseconds.
    pub took_ms: u64,
}

/// Counters since the start of the process.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Deleted segment files.
    pub segments: u64,
    /// Written delta files.
    pub deltas: u64,
    /// Finished merges.
    pub merges: u64,
    /// Records written to sled or deleted there.
    pub sled_writes: u64,
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Report::Append {
                term,
                from,
                to,
                call,
            } => write!(f, "append {term} {from} {to} {call}"),
            Report::Vote { vote, call } => write!(f, "vote {vote} {call}"),
            Report::Truncate(after) => write!(f, "truncate {after}"),
            Report::Purge(upto) => write!(f, "purge {upto}"),
            Report::Done { call, at } => write!(f, "done {call} {at}"),
            Report::Commit { term, index } => write!(f, "commit {term} {index}"),
            Report::Durable { mark, index, at } => write!(f, "durable {mark} {index} {at}"),
            Report::Digest {
                mark,
                index,
                digest,
            } => write!(f, "digest {mark} {index} {digest}"),
            Report::FoundLog(found) => found.fmt(f),
            Report::Entry { term, index, hash } => write!(f, "entry {term} {index} {hash}"),
            Report::LogEnd => write!(f, "log-end"),
            Report::FoundState(found) => found.fmt(f),
            Report::Record { key, hash } => {
                write!(f, "record ")?;
                key.iter().try_for_each(|byte| write!(f, "{byte:02x}"))?;
                write!(f, " {hash}")
            }
            Report::StateEnd => write!(f, "state-end"),
            Report::RebuiltEnd(index) => write!(f, "rebuilt-end {index}"),
            Report::Ready => write!(f, "ready"),
            Report::LastEnd(index) => write!(f, "last-end {index}"),
            Report::Ended => write!(f, "ended"),
            Report::Counts(counts) => counts.fmt(f),
            Report::Failed { kind, call } => write!(f, "failed {kind} {call}"),
            Report::Fault(what) => write!(f, "fault {}", what.replace('\n', " / ")),
        }
    }
}

impl fmt::Display for FoundLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [vote, committed, purged, last] =
            [self.vote, self.committed, self.purged, self.last].map(Maybe);
        write!(f, "found-log {vote} {committed} {purged} {last}")
    }
}

impl fmt::Display for FoundState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FoundState {
            mark,
            index,
            digest,
            recomputed,
            meta,
            took_ms,
        } = self;
        write!(f, "found-state {mark} {index} {digest} {recomputed} ")?;
        write!(f, "{meta} {took_ms}")
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Counts {
            segments,
            deltas,
            merges,
            sled_writes,
        } = self;
        write!(f, "counts {segments} {deltas} {merges} {sled_writes}")
    }
}

struct Maybe(Option<u64>);

impl fmt::Display for Maybe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(number) => write!(f, "{number}"),
            None => write!(f, "-"),
        }
    }
}

/// An invalid line. The last line of a killed process may be incomplete.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not a report: {0}")]
pub struct NotAReport(String);

/// Reads the words of a line one by one.
struct Words<'a>(std::str::SplitAsciiWhitespace<'a>);

impl Words<'_> {
    fn next<T: FromStr>(&mut self) -> Option<T> {
        self.0.next()?.parse().ok()
    }

    fn maybe(&mut self) -> Option<Option<u64>> {
        match self.0.next()? {
            "-" => Some(None),
            number => number.parse().ok().map(Some),
        }
    }

    fn bytes(&mut self) -> Option<Vec<u8>> {
        let text = self.0.next()?;
        let pairs = text.as_bytes().chunks(2);
        pairs
            .map(|pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok())
            .collect()
    }
}

impl FromStr for Report {
    type Err = NotAReport;

    fn from_str(line: &str) -> Result<Report, NotAReport> {
        read(line).ok_or_else(|| NotAReport(line.to_owned()))
    }
}

fn read(line: &str) -> Option<Report> {
    let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
    let mut words = Words(rest.split_ascii_whitespace());
    Some(match kind {
        "append" => Report::Append {
            term: words.next()?,
            from: words.next()?,
            to: words.next()?,
            call: words.next()?,
        },
        "vote" => Report::Vote {
            vote: words.next()?,
            call: words.next()?,
        },
        "truncate" => Report::Truncate(words.next()?),
        "purge" => Report::Purge(words.next()?),
        "done" => Report::Done {
            call: words.next()?,
            at: words.next()?,
        },
        "commit" => Report::Commit {
            term: words.next()?,
            index: words.next()?,
        },
        "durable" => Report::Durable {
            mark: words.next()?,
            index: words.next()?,
            at: words.next()?,
        },
        "digest" => Report::Digest {
            mark: words.next()?,
            index: words.next()?,
            digest: words.next()?,
        },
        "log-end" => Report::LogEnd,
        "state-end" => Report::StateEnd,
        "rebuilt-end" => Report::RebuiltEnd(words.next()?),
        "ready" => Report::Ready,
        "last-end" => Report::LastEnd(words.next()?),
        "ended" => Report::Ended,
        "failed" => Report::Failed {
            kind: words.next()?,
            call: words.next()?,
        },
        "fault" => Report::Fault(rest.to_owned()),
        _ => return read_found(kind, &mut words),
    })
}

fn read_found(kind: &str, words: &mut Words<'_>) -> Option<Report> {
    Some(match kind {
        "found-log" => Report::FoundLog(FoundLog {
            vote: words.maybe()?,
            committed: words.maybe()?,
            purged: words.maybe()?,
            last: words.maybe()?,
        }),
        "entry" => Report::Entry {
            term: words.next()?,
            index: words.next()?,
            hash: words.next()?,
        },
        "found-state" => Report::FoundState(FoundState {
            mark: words.next()?,
            index: words.next()?,
            digest: words.next()?,
            recomputed: words.next()?,
            meta: words.next()?,
            took_ms: words.next()?,
        }),
        "record" => Report::Record {
            key: words.bytes()?,
            hash: words.next()?,
        },
        "counts" => Report::Counts(Counts {
            segments: words.next()?,
            deltas: words.next()?,
            merges: words.next()?,
            sled_writes: words.next()?,
        }),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_told_is_understood() {
        let found = FoundLog {
            vote: Some(3),
            purged: Some(7),
            ..FoundLog::default()
        };
        let record = Report::Record {
            key: vec![0, 255, 16],
            hash: 9,
        };
        let append = Report::Append {
            term: 1,
            from: 2,
            to: 3,
            call: 4,
        };
        let fault = Report::Fault("a b / c".into());
        let state = Report::FoundState(FoundState {
            digest: u128::MAX,
            ..FoundState::default()
        });
        for report in [Report::FoundLog(found), record, append, fault, state] {
            assert_eq!(report.to_string().parse(), Ok(report));
        }
        // An incomplete line.
        assert!("append 1 2 3".parse::<Report>().is_err());
    }
}
