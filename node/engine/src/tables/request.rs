//! Request ids that a run has seen, to detect repeated signals, cancel requests and starts.

use super::key::{Key, run_family, run_prefix, run_writer};
use crate::id::{RunRef, fnv1a};
use serde::{Deserialize, Serialize};

/// The event that a request led to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestRecord {
    /// `EventType` of the event.
    pub event_type: i32,
    /// The event's id; 0 while the event is buffered.
    pub event_id: i64,
}

#[must_use]
pub fn request_key(run: &RunRef, request_id: &str) -> Key {
    run_writer(run, 3 + request_id.len())
        .byte(run_family::REQUEST)
        .text(request_id)
        .done()
}

/// Returns the key of a request id that counts only for one `EventType`.
#[must_use]
pub fn typed_request_key(run: &RunRef, request_id: &str, event_type: i32) -> Key {
    [&request_key(run, request_id)[..], &event_type.to_be_bytes()]
        .concat()
        .into()
}

/// Returns the prefix of all request ids of a run.
#[must_use]
pub fn request_prefix(run: &RunRef) -> Key {
    run_writer(run, 1).byte(run_family::REQUEST).done()
}

/// Reads the request id from a key of this run.
#[must_use]
pub fn request_of_key(run: &RunRef, key: &[u8]) -> Option<String> {
    // The family's byte and the text's length come before the text.
    let (length, rest) = key.get(run_prefix(run).len() + 1..)?.split_first_chunk()?;
    let text = rest.get(..usize::from(u16::from_be_bytes(*length)))?;
    String::from_utf8(text.to_vec()).ok()
}

/// Identifies a call that writes no event. No limit of the history bounds the number of such calls,
/// so a run keeps only the hashes of the newest ones.
#[derive(Debug, Clone, Copy)]
pub struct CallHash(u64);

impl CallHash {
    /// Limits the calls that a run remembers. Clients repeat a call within seconds.
    const KEPT_MAX: usize = 256;

    pub(crate) fn of(parts: &[&str]) -> Self {
        // No text contains the byte 0xff.
        Self(fnv1a(
            parts.iter().flat_map(|part| part.bytes().chain([0xff])),
        ))
    }

    pub(crate) fn is_in(self, calls: &[u64]) -> bool {
        calls.contains(&self.0)
    }

    /// Adds the call to the remembered ones. Returns false if it is among them.
    pub(crate) fn add_to(self, calls: &mut Vec<u64>) -> bool {
        if self.is_in(calls) {
            return false;
        }
        if calls.len() >= Self::KEPT_MAX {
            calls.remove(0);
        }
        calls.push(self.0);
        true
    }
}
