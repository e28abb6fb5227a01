//! The places of limited workflows and activities; see [`crate::places`].

use super::key::{INDEXES, Key, KeyWriter, index_family};
use super::queue::split_text;
use crate::id::{NamespaceNumber, RunRef};
use crate::places::{Lane, Work};
use crate::time::{Span, Timestamp};
use serde::{Deserialize, Serialize};

/// The place of a run. A closed run keeps this value for a reset, but is not counted.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct Place {
    #[prost(string, tag = "1")]
    pub rule: String,
    #[prost(string, tag = "2")]
    pub key: String,
    /// The number of the run that first took the place; 0 while the run waits.
    #[prost(uint64, tag = "3")]
    pub number: u64,
    /// Orders the waiting runs: by priority, and then by arrival.
    #[prost(uint64, tag = "4")]
    pub turn: u64,
}

impl Place {
    pub(crate) fn lane(&self, namespace: NamespaceNumber) -> Lane {
        Lane {
            namespace,
            work: Work::Workflows,
            name: self.rule.clone(),
            key: self.key.clone(),
        }
    }
}

/// The counts of a lane, or of all lanes of a rule or task queue.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlaceCounts {
    /// The places that are taken.
    pub running: u64,
    /// The workflows that wait. Activities wait in their task queue.
    pub waiting: u64,
}

/// A started attempt of an activity that holds a place.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CountedAttempt {
    pub run: RunRef,
    pub scheduled_event_id: i64,
    pub claim: u64,
    pub queue: String,
    pub fairness_key: String,
    /// The end of its start-to-close time-out.
    pub ends_at: Timestamp,
    /// Its heartbeat time-out; zero if it has none.
    pub heartbeat: Span,
    /// No execution waited for the attempt at the last check, and no heartbeat has come since.
    pub is_silent: bool,
    /// The time of its due item.
    pub check_at: Timestamp,
}

fn family(family: u8, more: usize) -> KeyWriter {
    KeyWriter::new(INDEXES, 2 + more).byte(family)
}

fn total(namespace: NamespaceNumber, work: Work, name: &str, more: usize) -> KeyWriter {
    let work = match work {
        Work::Workflows => 0,
        Work::Activities => 1,
    };
    let writer = family(index_family::PLACE_COUNTS, 7 + name.len() + more);
    writer.u32(namespace.0).byte(work).text(name)
}

/// Key of the counts of a rule or task queue over all keys.
#[must_use]
pub fn place_total_key(namespace: NamespaceNumber, work: Work, name: &str) -> Key {
    total(namespace, work, name, 0).done()
}

/// Key of the counts of a lane.
#[must_use]
pub fn lane_key(lane: &Lane) -> Key {
    let writer = total(lane.namespace, lane.work, &lane.name, 2 + lane.key.len());
    writer.text(&lane.key).done()
}

/// Key of the number of open runs that share a place.
#[must_use]
pub fn place_holders_key(number: u64) -> Key {
    family(index_family::PLACE_HOLDERS, 8).u64(number).done()
}

#[must_use]
pub fn attempt_key(run_number: u64, scheduled_event_id: i64) -> Key {
    let writer = family(index_family::COUNTED_ATTEMPT, 16);
    writer.u64(run_number).i64(scheduled_event_id).done()
}

fn waiting_runs(lane: &Lane, more: usize) -> KeyWriter {
    let length = 8 + lane.name.len() + lane.key.len() + more;
    let writer = family(index_family::WAITING_RUN, length).u32(lane.namespace.0);
    writer.text(&lane.name).text(&lane.key)
}

#[must_use]
pub fn waiting_run_key(lane: &Lane, turn: u64) -> Key {
    waiting_runs(lane, 8).u64(turn).done()
}

/// The waiting runs of a lane, in the order in which they get a place.
#[must_use]
pub fn waiting_runs_prefix(lane: &Lane) -> Key {
    waiting_runs(lane, 0).done()
}

#[must_use]
pub fn all_waiting_runs_prefix() -> Key {
    family(index_family::WAITING_RUN, 0).done()
}

#[must_use]
pub fn lane_of_waiting_run(key: &[u8]) -> Option<Lane> {
    let rest = key.strip_prefix(&[INDEXES, index_family::WAITING_RUN])?;
    let (namespace, rest) = rest.split_first_chunk()?;
    let (name, rest) = split_text(rest)?;
    let (key, _) = split_text(rest)?;
    Some(Lane {
        namespace: NamespaceNumber(u32::from_be_bytes(*namespace)),
        work: Work::Workflows,
        name: name.to_owned(),
        key: key.to_owned(),
    })
}
