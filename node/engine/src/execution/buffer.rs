//! The buffer of events that arrive while a worker has the workflow task. They get their ids when that
//! task ends, in the order of arrival. Events that close an activity, a child or an operation come
//! last.

mod index;

pub(super) use index::BufferIndex;

use super::{Execution, child};
use crate::causes;
use crate::command::timer;
use crate::event::{Attributes, NewEvent};
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{BufferedEvent, Key, Record, keys};
use crate::time::Timestamp;
use crate::transition::TIMER_FIRED;
use prost::Message;
use std::collections::BTreeMap;
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::HistoryEvent;

impl Execution<'_, '_> {
    pub(super) fn buffer(&mut self, event: NewEvent) {
        let now = self.set.now;
        self.buffer_at(event, now);
    }

    /// As [`Execution::buffer`], with a separate event time.
    pub(super) fn buffer_at(&mut self, event: NewEvent, at: Timestamp) {
        self.make_speculative_ordinary();
        self.buffer_event(event.into_event(0, at));
    }

    pub(super) fn buffer_event(&mut self, event: HistoryEvent) {
        let key = keys::buffered_key(&self.run.run, self.run.next_buffered);
        if let Some(index) = &mut self.buffer_index {
            index.add(&key, &event);
        }
        self.run.next_buffered += 1;
        self.run.buffered_count += 1;
        let event = bytes::Bytes::from(event.encode_to_vec());
        self.run.buffered_bytes += event.len() as u64;
        self.set
            .put(key, Record::BufferedEvent(BufferedEvent { event }));
        self.buffered_here = true;
    }

    #[must_use]
    pub fn has_buffered_events(&self) -> bool {
        self.run.buffered_count > 0
    }

    /// Moves the buffered events into this transaction's batch.
    pub fn flush_buffered(&mut self) -> Result<(), Fault> {
        if self.run.buffered_count == 0 {
            return Ok(());
        }
        let mut buffered = self.buffered()?;
        buffered.sort_by_key(|(_, event)| is_activity_or_child_end(event));
        // Events are large, so a growing batch would copy much. A workflow task's two follow.
        self.batch.reserve(buffered.len() + 2);
        let mut started_ids = BTreeMap::new();
        for (key, event) in buffered {
            self.set.delete(key);
            self.add_flushed(event, &mut started_ids)?;
        }
        self.run.buffered_count = 0;
        self.run.buffered_bytes = 0;
        self.buffer_index = None;
        self.run.next_event_id += i64::from(planted(Bug::EventIdSkippedAfterBuffer));
        Ok(())
    }

    /// Deletes the buffered events, because no event can follow a run's closing event. Only events of
    /// the closing completion's own commands can be left here.
    pub(super) fn drop_buffered(&mut self) -> Result<(), Fault> {
        if self.run.buffered_count > 0 {
            let prefix = keys::buffered_prefix(&self.run.run);
            for (key, _) in self.set.scan_prefix(&prefix, usize::MAX, false)? {
                self.set.delete(key);
            }
            self.run.buffered_count = 0;
            self.run.buffered_bytes = 0;
            self.buffer_index = None;
        }
        Ok(())
    }

    fn buffered(&self) -> Result<Vec<(Key, HistoryEvent)>, Fault> {
        // Reads all events: the configuration limits their number.
        let count = usize::try_from(self.run.buffered_count).unwrap_or(usize::MAX);
        let prefix = keys::buffered_prefix(&self.run.run);
        let records = self.set.scan_prefix(&prefix, count, false)?;
        let decode = |(key, record): (Key, std::sync::Arc<Record>)| match record.as_ref() {
            Record::BufferedEvent(buffered) => causes::decode(buffered.event.clone())
                .map(|event| (key, event))
                .map_err(|error| Fault::Decode(error.to_string())),
            other => Err(crate::tables::wrong_record(other)),
        };
        let mut events = Vec::with_capacity(records.len());
        for record in records {
            events.push(decode(record)?);
        }
        Ok(events)
    }

    fn add_flushed(
        &mut self,
        mut event: HistoryEvent,
        started: &mut BTreeMap<i64, i64>,
    ) -> Result<(), Fault> {
        let event_id = self.run.next_event_id;
        self.run.next_event_id += 1;
        event.event_id = event_id;
        event.task_id = event_id;
        match event.attributes.as_mut() {
            Some(Attributes::ActivityTaskStartedEventAttributes(attributes)) => {
                started.insert(attributes.scheduled_event_id, event_id);
            }
            Some(Attributes::ActivityTaskCompletedEventAttributes(attributes)) => {
                fill_started_event_id(
                    &mut attributes.started_event_id,
                    attributes.scheduled_event_id,
                    started,
                );
            }
            Some(Attributes::ActivityTaskFailedEventAttributes(attributes)) => {
                fill_started_event_id(
                    &mut attributes.started_event_id,
                    attributes.scheduled_event_id,
                    started,
                );
            }
            Some(Attributes::ActivityTaskTimedOutEventAttributes(attributes)) => {
                fill_started_event_id(
                    &mut attributes.started_event_id,
                    attributes.scheduled_event_id,
                    started,
                );
            }
            Some(Attributes::ActivityTaskCanceledEventAttributes(attributes)) => {
                fill_started_event_id(
                    &mut attributes.started_event_id,
                    attributes.scheduled_event_id,
                    started,
                );
            }
            Some(Attributes::ChildWorkflowExecutionStartedEventAttributes(attributes)) => {
                started.insert(attributes.initiated_event_id, event_id);
                let initiated_event_id = attributes.initiated_event_id;
                self.set_child_started_event_id(initiated_event_id, event_id)?;
            }
            Some(Attributes::TimerFiredEventAttributes(_)) => {
                self.set.record_transition(&timer::table::SEEN, TIMER_FIRED);
            }
            Some(Attributes::WorkflowExecutionSignaledEventAttributes(attributes)) => {
                let request_id = attributes.request_id.clone();
                self.remember_request(&request_id, EventType::WorkflowExecutionSignaled, event_id);
            }
            Some(Attributes::WorkflowExecutionOptionsUpdatedEventAttributes(attributes))
                if self.set.follows(Rule::AttachedRequestIds) =>
            {
                let request_id = attributes.attached_request_id.clone();
                let event_type = EventType::WorkflowExecutionOptionsUpdated;
                self.remember_request(&request_id, event_type, event_id);
            }
            Some(attributes) => {
                if let Some(initiated_event_id) = child::initiated_event_id_of(attributes)
                    && let Some(started_event_id) = child::started_event_id_of(attributes)
                {
                    fill_started_event_id(started_event_id, initiated_event_id, started);
                }
            }
            None => {}
        }
        self.batch.push(event);
        Ok(())
    }
}

fn fill_started_event_id(
    started_event_id: &mut i64,
    scheduled_event_id: i64,
    started: &BTreeMap<i64, i64>,
) {
    if *started_event_id == 0
        && let Some(id) = started.get(&scheduled_event_id)
    {
        *started_event_id = *id;
    }
}

fn is_activity_or_child_end(event: &HistoryEvent) -> bool {
    matches!(
        event.event_type(),
        EventType::ActivityTaskCompleted
            | EventType::ActivityTaskFailed
            | EventType::ActivityTaskTimedOut
            | EventType::ActivityTaskCanceled
            | EventType::ChildWorkflowExecutionCompleted
            | EventType::ChildWorkflowExecutionFailed
            | EventType::ChildWorkflowExecutionCanceled
            | EventType::ChildWorkflowExecutionTimedOut
            | EventType::ChildWorkflowExecutionTerminated
            | EventType::NexusOperationCompleted
            | EventType::NexusOperationFailed
            | EventType::NexusOperationCanceled
            | EventType::NexusOperationTimedOut
    )
}
