//! Writes the events of a transaction as batches.

use super::Execution;
use crate::causes;
use crate::rules::Rule;
use crate::tables::{HistoryBatch, Record, keys};
use bytes::Bytes;
use prost::encoding::message;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};

/// Limits the bytes of a batch with several events, so that it fits into a page of history.
const BATCH_BYTES_MAX: usize = 2 * 1024 * 1024;
/// The most that the storage of older releases held: 16 MiB without the frame of the record. Their
/// rules split only larger batches. Those ended the node, so no node has stored one.
const OLDER_BATCH_BYTES_MAX: usize = 16 * 1024 * 1024 - 17;
/// The tag of the events in a `History`.
const EVENTS: u32 = 1;

impl Execution<'_, '_> {
    /// As in Temporal, a batch ends after a workflow task's start, so that a reset can begin there.
    pub(super) fn write_batches(&mut self) {
        let events = std::mem::take(&mut self.batch);
        for event in &events {
            self.count_external_payloads(event);
        }
        let ends = |event: &HistoryEvent| event.event_type() == EventType::WorkflowTaskStarted;
        let whole_max = match self.set.follows(Rule::StorableEvents) {
            true => BATCH_BYTES_MAX,
            false => OLDER_BATCH_BYTES_MAX,
        };
        for events in events.split_inclusive(ends) {
            match message::encoded_len_repeated(EVENTS, events) {
                bytes if bytes <= whole_max => self.write_batch(events, bytes),
                _ => self.write_split(events),
            }
        }
    }

    fn write_split(&mut self, events: &[HistoryEvent]) {
        let (mut first, mut bytes) = (0, 0);
        for (index, event) in events.iter().enumerate() {
            let more = message::encoded_len(EVENTS, event);
            if index > first && bytes + more > BATCH_BYTES_MAX {
                self.write_batch(&events[first..index], bytes);
                (first, bytes) = (index, 0);
            }
            bytes += more;
        }
        self.write_batch(&events[first..], bytes);
    }

    fn write_batch(&mut self, events: &[HistoryEvent], bytes: usize) {
        if self.set.excess().is_some() {
            return;
        }
        let key = keys::history_key(&self.run.run, events[0].event_id);
        let count = u32::try_from(events.len()).unwrap_or(u32::MAX);
        let mut encoded = Vec::with_capacity(bytes);
        message::encode_repeated(EVENTS, events, &mut encoded);
        let mut events = Bytes::from(encoded);
        if self.set.follows(Rule::StorableEvents) {
            events = causes::cut::<History>(events);
        }
        let bytes = i64::try_from(events.len()).unwrap_or(i64::MAX);
        self.run.history_bytes = self.run.history_bytes.saturating_add(bytes);
        self.set
            .put(key, Record::HistoryBatch(HistoryBatch { events, count }));
    }
}
