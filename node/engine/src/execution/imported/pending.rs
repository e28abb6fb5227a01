//! The activities, timers, children, operations, callbacks and request ids of an imported run.

use super::Original;
use crate::callback::imported::{Described, End};
use crate::execution::Execution;
use crate::execution::activity::{self, imported};
use crate::execution::reset::replay::{Activities, Pending};
use crate::import::{check_id, invalid};
use crate::nexus::{self, stored};
use crate::reply::Stop;
use crate::tables::{NexusCallState, NexusOperation, Record, keys};
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::temporal::callback::v1::CallbackInfo;
use steadfast_proto::temporal::enums::v1::{CallbackState, EventType, WorkflowExecutionStatus};
use steadfast_proto::temporal::workflow::v1 as workflow;
use steadfast_proto::temporal::workflow::v1::callback_info::trigger::Variant;

impl Execution<'_, '_> {
    pub(super) fn take_pending(
        &mut self,
        original: &Original<'_>,
        mut pending: Pending,
    ) -> Result<(), Stop> {
        self.take_activities(original, std::mem::take(&mut pending.activities))?;
        self.take_operations(
            original,
            std::mem::take(&mut pending.operations).into_values(),
        );
        if let Some(described) = original.described.filter(|_| !self.is_open()) {
            // The close has dropped the events that ended the others.
            let shown =
                BTreeSet::from_iter(described.pending_children.iter().map(|it| it.initiated_id));
            pending.others.retain_children(|id| shown.contains(&id));
        }
        self.restore_children(&pending.others)?;
        if self.is_open() {
            let mut ids = BTreeSet::new();
            if let Some((event_id, _)) = pending.timers.iter().find(|(_, (id, _))| !ids.insert(id))
            {
                return Err(invalid(format!(
                    "event {event_id}: another pending timer has its id"
                )));
            }
            self.restore_timers(std::mem::take(&mut pending.timers))?;
            if original.described.is_some()
                && let Some(name) = self.missing_namespace(&pending.others)?
            {
                return Err(invalid(format!(
                    "it waits for a workflow in the namespace {name:.300}; import that one too"
                )));
            }
            self.resend_unanswered_requests(std::mem::take(&mut pending.others))?;
        }
        let shown = original.described.into_iter().flat_map(|it| &it.callbacks);
        let shown: Vec<_> = shown.map(callback_of).collect();
        let has_ended = |id: &str| {
            shown.iter().any(|(update, info)| {
                update.as_deref() == Some(id) && info.state() != CallbackState::Standby
            })
        };
        self.replay_rejections(has_ended)?;
        if self.has_callbacks() || !shown.is_empty() {
            let end = match &self.run.close {
                None => End::Open,
                Some(close) if !close.new_execution_run_id.is_empty() => End::PassedOn,
                Some(_) if self.run.status == i32::from(WorkflowExecutionStatus::Terminated) => {
                    End::PassedOn
                }
                Some(_) => End::Closed,
            };
            self.callbacks().take_states(shown, end)?;
        }
        self.restore_requests(&mut pending);
        let extended = original
            .described
            .and_then(|it| it.workflow_extended_info.as_ref());
        let shown = extended.into_iter().flat_map(|it| &it.request_id_infos);
        let shown = shown.map(|(id, info)| (id, info.event_type(), info.event_id.max(0)));
        let of_signals = original
            .given
            .request_ids
            .iter()
            .map(|id| (id, EventType::WorkflowExecutionSignaled, 0));
        // Request ids only recognize a call that comes again, so they take the room that is left.
        for (request_id, event_type, event_id) in shown.chain(of_signals) {
            if !self.set.is_full()
                && check_id(self.set, "", request_id).is_ok()
                && !self.has_request(request_id, event_type)?
            {
                self.remember_request(request_id, event_type, event_id);
            }
        }
        Ok(())
    }

    fn take_activities(
        &mut self,
        original: &Original<'_>,
        activities: Activities,
    ) -> Result<(), Stop> {
        let shown = original
            .described
            .into_iter()
            .flat_map(|it| &it.pending_activities);
        let mut shown: BTreeMap<_, _> = shown
            .map(|info| (info.activity_id.as_str(), info))
            .collect();
        let must_agree = original.described.is_some() && self.is_open();
        for (event_id, waiting) in activities {
            let wrong = |text: &str| Err(invalid(format!("event {event_id}: {text}")));
            let by_id = keys::activity_by_id_key(&self.run.run, &waiting.scheduled.activity_id);
            if self.set.get(&by_id)?.is_some() {
                return wrong("another pending activity has its id");
            }
            let mut pending =
                activity::new_activity(event_id, waiting.scheduled, waiting.scheduled_at);
            pending.cancel_requested_event_id = waiting.cancel_requested_event_id;
            match shown.remove(pending.scheduled.activity_id.as_str()) {
                _ if waiting.started_event_id != 0 && self.is_open() => {
                    return wrong("its activity has a start and no end, so the history is cut");
                }
                Some(info) => imported::take_attempts(&mut pending, info, self.set.now),
                None if must_agree => {
                    return wrong("its activity has no end, but the description does not show it");
                }
                // The task that closed the run has cancelled it.
                None if original.described.is_some() => continue,
                None => {}
            }
            check_id(
                self.set,
                "the task queue of an activity",
                &pending.queue(self.run.run.namespace).name,
            )?;
            if self.set.is_full() {
                return wrong("the run has more pending work than an import can take");
            }
            if let Some(name) = pending.paused_type() {
                *self.run.added.paused_types.entry(name).or_default() += 1;
            }
            self.set.put(by_id, Record::ActivityById(event_id));
            self.run.pending_activities += 1;
            imported::store(self, pending);
        }
        match shown.keys().next().filter(|_| must_agree) {
            Some(id) => Err(invalid(format!(
                "the description shows the activity {id:.300?}, for which no event waits"
            ))),
            None => Ok(()),
        }
    }

    fn take_operations(
        &mut self,
        original: &Original<'_>,
        operations: impl Iterator<Item = NexusOperation>,
    ) {
        let shown = original
            .described
            .into_iter()
            .flat_map(|it| &it.pending_nexus_operations);
        let shown: BTreeMap<_, _> = shown.map(|info| (info.scheduled_event_id, info)).collect();
        let run = self.run.run.clone();
        for mut operation in operations {
            match shown.get(&operation.scheduled_event_id) {
                Some(info) => nexus::imported::take_attempts(&mut operation, info),
                None if operation.started_at.is_none() => {
                    operation.start.state = NexusCallState::Ready
                }
                None => {}
            }
            self.run.added.pending_nexus_operations += 1;
            stored::put(self.set, &run, operation.clone());
            if !self.is_open() {
                stored::disarm(self.set, &run, &operation);
            }
        }
    }
}

fn callback_of(shown: &workflow::CallbackInfo) -> Described {
    let update_id = match shown
        .trigger
        .as_ref()
        .and_then(|trigger| trigger.variant.as_ref())
    {
        Some(Variant::UpdateWorkflowExecutionCompleted(update)) => Some(update.update_id.clone()),
        Some(Variant::WorkflowClosed(_)) | None => None,
    };
    let info = CallbackInfo {
        callback: shown.callback.clone(),
        registration_time: shown.registration_time,
        state: shown.state,
        attempt: shown.attempt,
        last_attempt_complete_time: shown.last_attempt_complete_time,
        last_attempt_failure: shown.last_attempt_failure.clone(),
        next_attempt_schedule_time: shown.next_attempt_schedule_time,
        ..CallbackInfo::default()
    };
    (update_id, info)
}
