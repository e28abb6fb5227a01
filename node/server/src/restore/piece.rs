//! A piece of a continuous backup: consecutive entries of the committed log, as one object.
//!
//! The name says what the piece holds, so a list of the store is enough to plan a restore. It ends
//! with the hash of the object, and each piece has the name of the one before.

use bytes::Bytes;
use prost::Message;
use std::fmt;
use std::io::Read;
use steadfast_engine::Timestamp;
use steadfast_proto::internal::admin::v1::log_entry::Content as WireContent;
use steadfast_proto::internal::admin::v1::{LogEntry, LogPiece};
use steadfast_raft::{Committed, Content, Position};

/// The folder of the pieces in a series.
pub const FOLDER: &str = "log";
/// The first bytes of a piece. Its version follows, and then a `LogPiece`, compressed with zstd.
const MAGIC: &[u8] = b"SFPIECE";
const VERSION: u8 = 1;
/// Limits a piece after decompression. A writer stays below half of this.
pub const PLAIN_BYTES_MAX: u64 = 64 << 20;
const ZSTD_LEVEL: i32 = 1;

/// The name of a piece. Names sort in the order of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct PieceName {
    /// The index after the last entry. The rotation of backups reads it too.
    pub end: u64,
    /// Each call that was acknowledged before this time has an entry below `end`.
    pub until: Timestamp,
    /// The index of the first entry. It equals `end` in a piece of an idle cluster.
    pub first: u64,
    /// The term of the entry before `end`; 0 if it is unknown.
    pub term: u64,
    pub hash: u128,
}

impl PieceName {
    /// Returns `None` for the name of another object.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        let mut parts = name.strip_prefix(FOLDER)?.strip_prefix('/')?.split('-');
        let parsed = Self {
            end: parts.next()?.parse().ok()?,
            until: Timestamp(parts.next()?.parse().ok()?),
            first: parts.next()?.parse().ok()?,
            term: parts.next()?.parse().ok()?,
            hash: u128::from_str_radix(parts.next()?, 16).ok()?,
        };
        ((1..=parsed.end).contains(&parsed.first) && parsed.to_string() == name).then_some(parsed)
    }

    /// Returns a name that sorts before all pieces that end after `index`, and after all others.
    #[must_use]
    pub fn before_entry(index: u64) -> String {
        format!("{FOLDER}/{:020}", index.saturating_add(1))
    }
}

impl fmt::Display for PieceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (end, until, hash) = (self.end, self.until.0, self.hash);
        let (first, term) = (self.first, self.term);
        write!(
            f,
            "{FOLDER}/{end:020}-{until:019}-{first}-{term}-{hash:032x}"
        )
    }
}

/// Returns the name and the bytes of a piece. `term` is that of the entry before the piece.
///
/// # Errors
/// When zstd gets no memory.
pub fn encode(piece: &LogPiece, term: u64) -> std::io::Result<(PieceName, Bytes)> {
    let packed = zstd::bulk::compress(&piece.encode_to_vec(), ZSTD_LEVEL)?;
    let object = [MAGIC, &[VERSION], &packed].concat();
    let name = PieceName {
        end: piece.last_index + 1,
        until: Timestamp(piece.complete_until_ns),
        first: piece.first_index,
        term: piece.entries.last().map_or(term, |entry| entry.term),
        hash: hash(&object),
    };
    Ok((name, object.into()))
}

/// Reads a piece, and compares it with its name.
///
/// # Errors
/// What is wrong with the object.
pub fn decode(name: &PieceName, cluster_id: &str, object: &[u8]) -> Result<LogPiece, String> {
    if hash(object) != name.hash {
        return Err("it does not match its hash".to_owned());
    }
    let Some([VERSION, packed @ ..]) = object.strip_prefix(MAGIC) else {
        return Err("it has an unknown format; a newer program may have written it".to_owned());
    };
    let mut plain = Vec::new();
    zstd::Decoder::with_buffer(packed)
        .and_then(|zstd| zstd.take(PLAIN_BYTES_MAX + 1).read_to_end(&mut plain))
        .map_err(|error| error.to_string())?;
    if plain.len() as u64 > PLAIN_BYTES_MAX {
        return Err(format!("it has more than {PLAIN_BYTES_MAX} bytes"));
    }
    let piece = LogPiece::decode(Bytes::from(plain)).map_err(|error| error.to_string())?;
    if piece.cluster_id != cluster_id {
        return Err("it belongs to another cluster".to_owned());
    }
    let fits = piece.first_index == name.first
        && piece.last_index.checked_add(1) == Some(name.end)
        && name.end.checked_sub(name.first) == Some(piece.entries.len() as u64)
        && piece.complete_until_ns == name.until.0;
    match fits {
        true => Ok(piece),
        false => Err("it does not match its name".to_owned()),
    }
}

/// Returns the entries of a piece up to the last one that was proposed at or before `until`.
/// Times need not be in the order of the log, so a later time does not end the search.
#[must_use]
pub fn entries_until(mut piece: LogPiece, until: Timestamp) -> Vec<Committed> {
    if piece.complete_until_ns > until.0 {
        let is_due = |entry: &LogEntry| (1..=until.0).contains(&entry.time_ns);
        let last = piece.entries.iter().rposition(is_due);
        piece.entries.truncate(last.map_or(0, |last| last + 1));
    }
    let convert = |(entry, index): (LogEntry, u64)| Committed {
        position: Position {
            term: entry.term,
            leader: entry.leader,
            index,
        },
        content: match entry.content {
            None => Content::Blank,
            Some(WireContent::Item(bytes)) => Content::Normal(bytes),
            Some(WireContent::Membership(bytes)) => Content::Membership(bytes),
        },
    };
    let entries = piece.entries.into_iter().zip(piece.first_index..);
    entries.map(convert).collect()
}

/// Returns the first half of the SHA-256.
fn hash(object: &[u8]) -> u128 {
    let digest = ring::digest::digest(&ring::digest::SHA256, object);
    let first = digest.as_ref().iter().take(16);
    first.fold(0, |hash, byte| hash << 8 | u128::from(*byte))
}
