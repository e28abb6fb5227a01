//! The request ids that a run has seen. A repeated call gets its first answer from the run that took
//! it, also after that run has closed. The next run of the workflow does not know these ids.

use super::Execution;
use crate::id::RunRef;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{Key, Record, RequestRecord, WriteSet, keys, wrong_record};
use steadfast_proto::temporal::enums::v1::EventType;

impl WriteSet<'_> {
    /// Returns the event of this type that a request caused in a run.
    pub(crate) fn find_request(
        &self,
        run: &RunRef,
        request_id: &str,
        event_type: EventType,
    ) -> Result<Option<RequestRecord>, Fault> {
        if request_id.is_empty() {
            return Ok(None);
        }
        if let Some(key) = self.typed_request_key(run, request_id, event_type)
            && let Some(found) = self.request(&key)?
        {
            return Ok(Some(found));
        }
        let found = self.request(&keys::request_key(run, request_id))?;
        Ok(found.filter(|found| found.event_type == i32::from(event_type)))
    }

    /// Keeps calls of different kinds apart if they use one id. A signal may replace the record of
    /// the start, because the run itself has the start's id.
    fn typed_request_key(
        &self,
        run: &RunRef,
        request_id: &str,
        event_type: EventType,
    ) -> Option<Key> {
        let is_plain = matches!(
            event_type,
            EventType::WorkflowExecutionStarted | EventType::WorkflowExecutionSignaled
        );
        (!is_plain && self.follows(Rule::RepeatedRequests))
            .then(|| keys::typed_request_key(run, request_id, event_type.into()))
    }

    fn request(&self, key: &[u8]) -> Result<Option<RequestRecord>, Fault> {
        match self.get(key)?.as_deref() {
            Some(Record::Request(record)) => Ok(Some(*record)),
            Some(other) => Err(wrong_record(other)),
            None => Ok(None),
        }
    }
}

impl Execution<'_, '_> {
    /// Stores which event a request caused, to recognize repeated calls. Id 0: still buffered.
    pub(crate) fn remember_request(
        &mut self,
        request_id: &str,
        event_type: EventType,
        event_id: i64,
    ) {
        if request_id.is_empty() {
            return;
        }
        let attached = event_type == EventType::WorkflowExecutionOptionsUpdated;
        if attached && self.set.follows(Rule::AttachedRequestIds) {
            self.run.added.has_attached_requests = true;
        }
        let record = RequestRecord {
            event_type: event_type.into(),
            event_id,
        };
        let run = &self.run.run;
        let typed = self.set.typed_request_key(run, request_id, event_type);
        let key = typed.unwrap_or_else(|| keys::request_key(run, request_id));
        self.set.put(key, Record::Request(record));
    }

    /// Returns whether a request caused an event of this type. Older rules accept any type.
    pub(crate) fn has_request(
        &self,
        request_id: &str,
        event_type: EventType,
    ) -> Result<bool, Fault> {
        let run = &self.run.run;
        let found = if self.set.follows(Rule::RepeatedRequests) {
            self.set.find_request(run, request_id, event_type)?
        } else {
            self.set.request(&keys::request_key(run, request_id))?
        };
        Ok(found.is_some())
    }
}
