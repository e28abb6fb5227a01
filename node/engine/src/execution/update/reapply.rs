//! Takes over updates in a reset, from the events of the base run.

use super::super::Execution;
use super::table;
use crate::effect::UpdateEnd;
use crate::event::Attributes;
use crate::reply::Fault;
use crate::tables::{UpdateState, keys};
use crate::transition::ABSENT;
use steadfast_proto::temporal::enums::v1::{EventType, UpdateAdmittedEventOrigin};
use steadfast_proto::temporal::history::v1::{
    HistoryEvent, WorkflowExecutionUpdateAcceptedEventAttributes,
    WorkflowExecutionUpdateAdmittedEventAttributes,
    WorkflowExecutionUpdateCompletedEventAttributes,
};
use steadfast_proto::temporal::update::v1::Request;

/// An update that was admitted or accepted in some events.
#[derive(Debug, Clone, PartialEq)]
pub struct ReappliedUpdate {
    pub update_id: String,
    pub request: Request,
}

/// Returns the updates that these events admit or accept, in order and without duplicates. An accepted
/// event without a request belongs to an earlier admitted event, perhaps outside of these events.
#[must_use]
pub fn updates_to_reapply(events: &[HistoryEvent]) -> Vec<ReappliedUpdate> {
    let mut updates: Vec<ReappliedUpdate> = Vec::new();
    for event in events {
        let (update_id, request) = match event.attributes.as_ref() {
            Some(Attributes::WorkflowExecutionUpdateAdmittedEventAttributes(admitted)) => {
                let id = admitted
                    .request
                    .as_ref()
                    .and_then(|request| request.meta.as_ref())
                    .map(|meta| meta.update_id.clone());
                (id.unwrap_or_default(), admitted.request.clone())
            }
            Some(Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(accepted)) => (
                accepted.protocol_instance_id.clone(),
                accepted.accepted_request.clone(),
            ),
            Some(_) | None => continue,
        };
        let Some(request) = request else { continue };
        if !updates.iter().any(|known| known.update_id == update_id) {
            updates.push(ReappliedUpdate { update_id, request });
        }
    }
    updates
}

impl Execution<'_, '_> {
    /// Applies an admitted event from the shared history of a reset.
    pub(in crate::execution) fn replay_update_admitted(
        &mut self,
        admitted: WorkflowExecutionUpdateAdmittedEventAttributes,
    ) -> Result<(), Fault> {
        let request = admitted.request.unwrap_or_default();
        let update_id = request.meta.clone().unwrap_or_default().update_id;
        self.set.record_transition(&table::RESTORED, ABSENT);
        self.add_update(&update_id, &request);
        self.restore_update_callbacks(
            &update_id,
            &request.request_id,
            &request.completion_callbacks,
        )
    }

    /// Applies an accepted event from the shared history of a reset.
    pub(in crate::execution) fn replay_update_accepted(
        &mut self,
        event_id: i64,
        accepted: WorkflowExecutionUpdateAcceptedEventAttributes,
    ) -> Result<(), Fault> {
        let update_id = accepted.protocol_instance_id;
        let request = accepted.accepted_request;
        let mut known = self.update(&update_id)?;
        let from = known.as_ref().map_or(ABSENT, |known| known.state.name());
        self.set.record_transition(&table::RESTORED_ACCEPTED, from);
        if let Some(request) = request {
            let targets = &request.completion_callbacks;
            self.restore_update_callbacks(&update_id, &request.request_id, targets)?;
            match &mut known {
                // An earlier reset admitted the update, the worker gave no answer, and the caller sent
                // it again: it is the same update.
                Some(update) => {
                    update.request_id = request.request_id;
                    update.added.nexus_context = request.propagated_nexus_serialization_context;
                }
                None => {
                    self.add_update(&update_id, &request);
                    known = self.update(&update_id)?;
                }
            }
        }
        let Some(mut update) = known else {
            return Err(Fault::Decode(
                "an accepted update has no request".to_owned(),
            ));
        };
        let event_type = EventType::WorkflowExecutionUpdateAccepted;
        self.remember_request(&update.request_id, event_type, event_id);
        update.state = UpdateState::Accepted { event_id };
        self.put_update(&update_id, update);
        Ok(())
    }

    /// Applies a completed event from the shared history of a reset.
    pub(in crate::execution) fn replay_update_completed(
        &mut self,
        event_id: i64,
        completed: WorkflowExecutionUpdateCompletedEventAttributes,
    ) -> Result<(), Fault> {
        let update_id = completed.meta.unwrap_or_default().update_id;
        let Some(mut update) = self.update(&update_id)? else {
            return Err(Fault::Decode("a completed update has no start".to_owned()));
        };
        let from = update.state.name();
        self.set.record_transition(&table::RESTORED_COMPLETED, from);
        update.state = UpdateState::Completed {
            accepted_event_id: completed.accepted_event_id,
            event_id,
        };
        self.set
            .delete(keys::open_update_key(&self.run.run, update.sequence));
        self.run.updates.open -= 1;
        self.run.updates.completed += 1;
        self.put_update(&update_id, update);
        self.end_update_callbacks(&update_id, None)
    }

    /// A rejection leaves no event. So an import says which of the admitted updates were rejected.
    pub(in crate::execution) fn replay_rejections(
        &mut self,
        was_rejected: impl Fn(&str) -> bool,
    ) -> Result<(), Fault> {
        for open in self.open_updates()? {
            if open.update.state.is_unanswered() && was_rejected(&open.update_id) {
                let end = UpdateEnd::Rejected(Box::default());
                self.drop_update(open.key, &open.update_id, &open.update, end)?;
            }
        }
        Ok(())
    }

    /// Takes over an update of the base run. An admitted event carries the update to the worker, so no
    /// message is needed. Returns false when this run already has the update.
    pub fn reapply_update(&mut self, reapplied: ReappliedUpdate) -> Result<bool, Fault> {
        let ReappliedUpdate { update_id, request } = reapplied;
        if self.update(&update_id)?.is_some() {
            return Ok(false);
        }
        let (request_id, callbacks) = (&request.request_id, &request.completion_callbacks);
        self.restore_update_callbacks(&update_id, request_id, callbacks)?;
        let attributes = WorkflowExecutionUpdateAdmittedEventAttributes {
            request: Some(request.clone()),
            origin: UpdateAdmittedEventOrigin::Reapply.into(),
        };
        let event = Attributes::WorkflowExecutionUpdateAdmittedEventAttributes(attributes);
        self.add_or_buffer(event)?;
        self.set.record_transition(&table::REAPPLIED, ABSENT);
        self.add_update(&update_id, &request);
        Ok(true)
    }
}
