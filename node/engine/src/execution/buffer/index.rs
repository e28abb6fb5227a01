//! Finds events in the buffer. One workflow task can have thousands of commands that look there.

use super::super::Execution;
use super::super::nexus::ended_operation;
use crate::event::Attributes;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::Key;
use prost::Message;
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::temporal::history::v1::HistoryEvent;

/// What commands ask about the buffered events. It lasts for one change of a run.
#[derive(Debug, Default)]
pub(in crate::execution) struct BufferIndex {
    fired_timers: BTreeMap<String, FiredTimer>,
    /// The scheduled event ids of the activities that have ended, and 0 if there is another event.
    ended_activities: BTreeSet<i64>,
    ended_operations: BTreeSet<i64>,
}

#[derive(Debug)]
struct FiredTimer {
    key: Key,
    started_event_id: i64,
    bytes: u64,
}

impl BufferIndex {
    pub(super) fn add(&mut self, key: &Key, event: &HistoryEvent) {
        let attributes = event.attributes.as_ref();
        if let Some(Attributes::TimerFiredEventAttributes(fired)) = attributes {
            self.fired_timers
                .entry(fired.timer_id.clone())
                .or_insert(FiredTimer {
                    key: key.clone(),
                    started_event_id: fired.started_event_id,
                    bytes: event.encoded_len() as u64,
                });
        }
        self.ended_activities.insert(match attributes {
            Some(Attributes::ActivityTaskCompletedEventAttributes(end)) => end.scheduled_event_id,
            Some(Attributes::ActivityTaskFailedEventAttributes(end)) => end.scheduled_event_id,
            Some(Attributes::ActivityTaskTimedOutEventAttributes(end)) => end.scheduled_event_id,
            Some(Attributes::ActivityTaskCanceledEventAttributes(end)) => end.scheduled_event_id,
            Some(_) | None => 0,
        });
        self.ended_operations
            .extend(attributes.and_then(ended_operation));
    }
}

impl Execution<'_, '_> {
    /// Reads the buffer once. Older rules pay for it at each look, which decides what they refuse.
    fn buffer_index(&mut self) -> Result<&mut BufferIndex, Fault> {
        if self.buffer_index.is_none() || !self.set.follows(Rule::ReadsArePaid) {
            let mut index = BufferIndex::default();
            for (key, event) in self.buffered()? {
                index.add(&key, &event);
            }
            self.buffer_index = Some(index);
        }
        Ok(self.buffer_index.get_or_insert_default())
    }

    /// Removes the buffered TimerFired event of a timer. Returns its started event id, if any.
    pub fn take_buffered_timer_fired(&mut self, timer_id: &str) -> Result<Option<i64>, Fault> {
        if self.run.buffered_count == 0 {
            return Ok(None);
        }
        let Some(fired) = self.buffer_index()?.fired_timers.remove(timer_id) else {
            return Ok(None);
        };
        self.set.delete(fired.key);
        self.run.buffered_count -= 1;
        self.run.buffered_bytes -= fired.bytes;
        Ok(Some(fired.started_event_id))
    }

    /// Whether an event that closes this activity waits in the buffer.
    pub(crate) fn has_buffered_activity_end(
        &mut self,
        scheduled_event_id: i64,
    ) -> Result<bool, Fault> {
        Ok(self.has_buffered_events()
            && self
                .buffer_index()?
                .ended_activities
                .contains(&scheduled_event_id))
    }

    /// Returns the scheduled event ids of the Nexus operations whose end waits in the buffer.
    pub(crate) fn buffered_operation_ends(&mut self) -> Result<BTreeSet<i64>, Fault> {
        Ok(self.buffer_index()?.ended_operations.clone())
    }
}
