//! The callbacks that wait for the end of an update. They never move to a later run, except by a
//! reset.

use super::super::Execution;
use crate::callback::{self, check_variants};
use crate::causes::FAILURES_MAX;
use crate::event::{Attributes, NewEvent};
use crate::proto::Proto;
use crate::reply::{Fault, Refusal, Stop};
use crate::rules::Rule;
use crate::tables::{Callback, CallbackState, Record, UpdateState, keys, wrong_record};
use prost::Message;
use steadfast_proto::temporal::common::v1 as common;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1::WorkflowExecutionOptionsUpdatedEventAttributes as OptionsUpdated;
use steadfast_proto::temporal::history::v1::workflow_execution_options_updated_event_attributes::WorkflowUpdateOptionsUpdate;
use steadfast_proto::temporal::update::v1::Request;

/// Limits the bytes of a rejection that each callback of the update stores.
const FAILURE_BYTES_MAX: usize = 16 * 1024;
/// Limits the characters that remain of a larger rejection's message.
const MESSAGE_CHARS_MAX: usize = 1_000;

impl Execution<'_, '_> {
    fn takes_update_callbacks(&self, targets: &[common::Callback]) -> bool {
        !targets.is_empty() && self.limits.callbacks.on_updates && self.set.follows(Rule::Callbacks)
    }

    /// Attaches the callbacks of a caller's request to an update that the run has. Returns whether
    /// the run has changed. The caller of a completed update gets the outcome with its reply.
    ///
    /// # Errors
    /// Refused when the run or the update cannot take the callbacks.
    pub(crate) fn attach_to_update(
        &mut self,
        update_id: &str,
        request: &Request,
    ) -> Result<bool, Stop> {
        let (request_id, targets) = (&request.request_id, &request.completion_callbacks);
        if !self.takes_update_callbacks(targets) || !self.is_open() {
            return Ok(false);
        }
        let state = match self.update(update_id)?.map(|update| update.state) {
            None | Some(UpdateState::Completed { .. }) => return Ok(false),
            Some(UpdateState::Accepted { .. }) => CallbackState::Standby,
            Some(UpdateState::Admitted | UpdateState::Sent { .. }) => CallbackState::Tentative,
        };
        let attached = self.update_callbacks(update_id)?;
        if attached.iter().any(|known| known.request_id == *request_id) {
            return Ok(false);
        }
        self.check_callbacks(targets)?;
        let (most, count) = (self.limits.callbacks.per_update_max, attached.len());
        if (count + targets.len()) as u64 > most {
            return Err(Refusal::FailedPrecondition(format!(
                "cannot attach more than {most} callbacks to update {update_id:?} ({count} callbacks already attached)"
            ))
            .into());
        }
        self.add_update_callbacks(update_id, request_id, targets, state)?;
        if state == CallbackState::Standby {
            self.add_or_buffer(attached_event(update_id, request_id, targets.clone()))?;
        } else {
            self.leave_no_trace();
        }
        Ok(true)
    }

    /// Adds the callbacks of an event that a reset takes over.
    pub(in crate::execution) fn restore_update_callbacks(
        &mut self,
        update_id: &str,
        request_id: &str,
        targets: &[common::Callback],
    ) -> Result<(), Fault> {
        if !self.takes_update_callbacks(targets) || check_variants(targets).is_err() {
            return Ok(());
        }
        let attached = self.update_callbacks(update_id)?;
        if attached.iter().any(|known| known.request_id == request_id) {
            return Ok(());
        }
        self.add_update_callbacks(update_id, request_id, targets, CallbackState::Standby)?;
        match self.update(update_id)?.map(|update| update.state) {
            Some(UpdateState::Completed { .. }) => self.end_update_callbacks(update_id, None),
            Some(_) | None => Ok(()),
        }
    }

    /// Confirms the tentative callbacks of an update that the workflow accepts. The accepted event
    /// holds those of one request; each other request gets an event.
    pub(super) fn confirm_update_callbacks(
        &mut self,
        update_id: &str,
        accepted_request_id: Option<&str>,
    ) -> Result<(), Fault> {
        let mut attached = self.update_callbacks(update_id)?;
        attached.retain(|callback| callback.state == CallbackState::Tentative);
        for of_request in attached.chunk_by(|one, next| one.request_id == next.request_id) {
            let request_id = &of_request[0].request_id;
            if accepted_request_id != Some(request_id) {
                let targets = of_request.iter().map(|callback| callback.target.0.clone());
                self.buffer(attached_event(update_id, request_id, targets.collect()));
            }
        }
        for mut callback in attached {
            callback.state = CallbackState::Standby;
            self.callbacks().put(callback);
        }
        Ok(())
    }

    /// Schedules the callbacks of an update that ends, and removes the tentative ones. `failure` is
    /// the outcome of an update that leaves no record.
    pub(super) fn end_update_callbacks(
        &mut self,
        update_id: &str,
        failure: Option<&Failure>,
    ) -> Result<(), Fault> {
        let attached = self.update_callbacks(update_id)?;
        if attached.is_empty() {
            return Ok(());
        }
        self.set
            .delete(keys::update_callbacks_key(&self.run.run, update_id));
        let failure = failure.map(storable);
        for mut callback in attached {
            callback.update_failure.clone_from(&failure);
            if callback.state == CallbackState::Tentative {
                self.callbacks().remove(&callback);
            } else if self.leaves_callbacks {
                self.callbacks().put(callback);
            } else {
                self.callbacks().schedule(callback);
            }
        }
        Ok(())
    }

    fn add_update_callbacks(
        &mut self,
        update_id: &str,
        request_id: &str,
        targets: &[common::Callback],
        state: CallbackState,
    ) -> Result<(), Fault> {
        let mut numbers = self.update_callback_numbers(update_id)?;
        let mut callbacks = self.callbacks();
        for target in targets {
            let callback = Callback {
                update_id: Some(update_id.to_owned()),
                state,
                ..callbacks.create(request_id, target)
            };
            numbers.push(callback.number);
            callbacks.put(callback);
        }
        let key = keys::update_callbacks_key(&self.run.run, update_id);
        self.set.put(key, Record::UpdateCallbacks(numbers));
        Ok(())
    }

    fn update_callback_numbers(&self, update_id: &str) -> Result<Vec<i64>, Fault> {
        if !self.has_callbacks() {
            return Ok(Vec::new());
        }
        let key = keys::update_callbacks_key(&self.run.run, update_id);
        match self.set.get(&key)?.as_deref() {
            Some(Record::UpdateCallbacks(numbers)) => Ok(numbers.clone()),
            Some(other) => Err(wrong_record(other)),
            None => Ok(Vec::new()),
        }
    }

    fn update_callbacks(&self, update_id: &str) -> Result<Vec<Callback>, Fault> {
        let numbers = self.update_callback_numbers(update_id)?.into_iter();
        numbers
            .filter_map(|number| callback::find(self.set, &self.run.run, number).transpose())
            .collect()
    }
}

fn attached_event(update_id: &str, request_id: &str, targets: Vec<common::Callback>) -> NewEvent {
    let attributes = OptionsUpdated {
        workflow_update_options: vec![WorkflowUpdateOptionsUpdate {
            update_id: update_id.to_owned(),
            attached_request_id: request_id.to_owned(),
            attached_completion_callbacks: targets,
        }],
        ..OptionsUpdated::default()
    };
    let mut event = NewEvent::from(Attributes::WorkflowExecutionOptionsUpdatedEventAttributes(
        attributes,
    ));
    event.worker_may_ignore = true;
    event
}

/// Keeps only the beginning of the message of a failure that is too large or too deep.
fn storable(failure: &Failure) -> Proto<Failure> {
    let depth = std::iter::successors(Some(failure), |failure| failure.cause.as_deref()).count();
    if failure.encoded_len() <= FAILURE_BYTES_MAX && depth <= FAILURES_MAX as usize {
        return Proto::detached(failure);
    }
    Proto(Failure {
        message: failure.message.chars().take(MESSAGE_CHARS_MAX).collect(),
        ..Failure::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(message: &str, stack_bytes: usize) -> Failure {
        Failure {
            message: message.to_owned(),
            stack_trace: "s".repeat(stack_bytes),
            ..Failure::default()
        }
    }

    #[test]
    fn a_rejection_with_one_byte_too_many_keeps_only_its_message() {
        // The message, the tags and the lengths take 6 bytes.
        let full = failure("m", FAILURE_BYTES_MAX - 6);
        assert_eq!(full.encoded_len(), FAILURE_BYTES_MAX);
        assert_eq!(storable(&full).0, full);
        let large = failure("m", FAILURE_BYTES_MAX - 5);
        assert_eq!(storable(&large).0, failure("m", 0));
    }

    #[test]
    fn the_message_of_a_large_rejection_loses_one_character_too_many() {
        let kept = failure(&"é".repeat(MESSAGE_CHARS_MAX), 0);
        for characters in [MESSAGE_CHARS_MAX, MESSAGE_CHARS_MAX + 1] {
            let large = failure(&"é".repeat(characters), FAILURE_BYTES_MAX);
            assert_eq!(storable(&large).0, kept);
        }
    }
}
