//! Rebuilds a run's state from its events, for a reset and for an import.

use super::super::Execution;
use super::nexus::PendingOperations;
use super::others::PendingExternalWork;
use crate::event::Attributes;
use crate::id::WorkerVersion;
use crate::mutation::update_workflow_execution_options::replay as replay_options;
use crate::proto::Proto;
use crate::reply::Fault;
use crate::routing::CompletingWorker;
use crate::rules::Rule;
use crate::search_attribute::removes_attribute;
use crate::time::{Span, Timestamp};
use std::collections::{BTreeMap, VecDeque};
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::{
    ActivityTaskScheduledEventAttributes, HistoryEvent, WorkflowTaskCompletedEventAttributes,
};

/// Activities without a closing event, by scheduled event id.
pub(in crate::execution) type Activities = BTreeMap<i64, WaitingActivity>;
/// Timers that have neither fired nor been canceled: id and time, by started event id.
pub(in crate::execution) type Timers = BTreeMap<i64, (String, Timestamp)>;

/// Limits the request ids that a reset takes over, because each is a record and a reset is one
/// mutation. The newest ids are kept: the new run does not recognize repeated calls with older ids.
const REQUESTS_MAX: usize = 8_000;

/// Tasks, activities, timers and requests that are pending at a point of a history.
#[derive(Debug, Default)]
pub(in crate::execution) struct Pending {
    pub(in crate::execution) activities: Activities,
    pub(in crate::execution) timers: Timers,
    pub(in crate::execution) task: Option<PendingTask>,
    pub(in crate::execution) others: PendingExternalWork,
    pub(in crate::execution) operations: PendingOperations,
    /// The newest request ids, oldest first, each with the type and id of its event.
    requests: VecDeque<(String, EventType, i64)>,
}

impl Pending {
    fn note_request(&mut self, request_id: String, event_type: EventType, event_id: i64) {
        if request_id.is_empty() {
            return;
        }
        if self.requests.len() == REQUESTS_MAX {
            self.requests.pop_front();
        }
        self.requests.push_back((request_id, event_type, event_id));
    }
}

/// A workflow task without a closing event.
#[derive(Debug, Clone, Copy)]
pub(in crate::execution) struct PendingTask {
    pub(in crate::execution) scheduled_event_id: i64,
    /// 0 before it started.
    pub(in crate::execution) started_event_id: i64,
}

impl PendingTask {
    /// The state's name in the transition table.
    pub(super) fn state_name(self) -> &'static str {
        if self.started_event_id == 0 {
            "scheduled"
        } else {
            "started"
        }
    }
}

/// An activity without a closing event.
#[derive(Debug)]
pub(in crate::execution) struct WaitingActivity {
    pub(in crate::execution) scheduled: ActivityTaskScheduledEventAttributes,
    pub(in crate::execution) scheduled_at: Timestamp,
    /// 0 before it started.
    pub(in crate::execution) started_event_id: i64,
    pub(in crate::execution) started_identity: String,
    /// 0 when no cancel was requested.
    pub(in crate::execution) cancel_requested_event_id: i64,
}

impl Execution<'_, '_> {
    /// Applies one event of the shared history to the run's state. The run's started event is applied
    /// already.
    #[expect(clippy::too_many_lines, reason = "one match, an arm for each event")]
    pub(in crate::execution) fn replay(
        &mut self,
        event: HistoryEvent,
        pending: &mut Pending,
    ) -> Result<(), Fault> {
        let id = event.event_id;
        let at = event
            .event_time
            .as_ref()
            .map_or(Timestamp(0), Timestamp::from_proto);
        let Some(attributes) = event.attributes else {
            return Ok(());
        };
        pending.operations.replay(id, at, &attributes);
        match attributes {
            Attributes::WorkflowTaskScheduledEventAttributes(_) => {
                pending.task = Some(PendingTask {
                    scheduled_event_id: id,
                    started_event_id: 0,
                });
            }
            Attributes::WorkflowTaskStartedEventAttributes(_) => {
                if let Some(task) = &mut pending.task {
                    task.started_event_id = id;
                }
            }
            Attributes::WorkflowTaskCompletedEventAttributes(completed) => {
                pending.task = None;
                self.run.added.failed_tasks = 0;
                self.run.last_completed_started_event_id = completed.started_event_id;
                self.replay_completed_task(id, &completed)?;
            }
            Attributes::WorkflowTaskFailedEventAttributes(_)
            | Attributes::WorkflowTaskTimedOutEventAttributes(_) => {
                if pending
                    .task
                    .take()
                    .is_some_and(|task| task.started_event_id != 0)
                {
                    self.count_failed_task();
                }
            }
            Attributes::ActivityTaskScheduledEventAttributes(scheduled) => {
                let waiting = WaitingActivity {
                    scheduled,
                    scheduled_at: at,
                    started_event_id: 0,
                    started_identity: String::new(),
                    cancel_requested_event_id: 0,
                };
                pending.activities.insert(id, waiting);
            }
            Attributes::ActivityTaskStartedEventAttributes(started) => {
                if let Some(activity) = pending.activities.get_mut(&started.scheduled_event_id) {
                    activity.started_event_id = id;
                    activity.started_identity = started.identity;
                }
            }
            Attributes::ActivityTaskCancelRequestedEventAttributes(requested) => {
                if let Some(activity) = pending.activities.get_mut(&requested.scheduled_event_id) {
                    activity.cancel_requested_event_id = id;
                }
            }
            Attributes::ActivityTaskCompletedEventAttributes(end) => {
                pending.activities.remove(&end.scheduled_event_id);
            }
            Attributes::ActivityTaskFailedEventAttributes(end) => {
                pending.activities.remove(&end.scheduled_event_id);
            }
            Attributes::ActivityTaskTimedOutEventAttributes(end) => {
                pending.activities.remove(&end.scheduled_event_id);
            }
            Attributes::ActivityTaskCanceledEventAttributes(end) => {
                pending.activities.remove(&end.scheduled_event_id);
            }
            Attributes::TimerStartedEventAttributes(timer) => {
                let timeout = Span::from_proto(timer.start_to_fire_timeout.as_ref());
                let fire_at = at.after(timeout);
                pending.timers.insert(id, (timer.timer_id, fire_at));
            }
            Attributes::TimerFiredEventAttributes(end) => {
                pending.timers.remove(&end.started_event_id);
            }
            Attributes::TimerCanceledEventAttributes(end) => {
                pending.timers.remove(&end.started_event_id);
            }
            Attributes::WorkflowExecutionSignaledEventAttributes(signal) => {
                self.run.signal_count += 1;
                let event_type = EventType::WorkflowExecutionSignaled;
                pending.note_request(signal.request_id, event_type, id);
            }
            Attributes::WorkflowExecutionCancelRequestedEventAttributes(_) => {
                self.run.cancel_requested = true;
            }
            Attributes::WorkflowExecutionOptionsUpdatedEventAttributes(updated) => {
                let event_type = EventType::WorkflowExecutionOptionsUpdated;
                replay_options(self, &updated)?;
                self.restore_callbacks(&updated)?;
                pending.note_request(updated.attached_request_id, event_type, id);
            }
            Attributes::UpsertWorkflowSearchAttributesEventAttributes(upserted) => {
                let fields = upserted
                    .search_attributes
                    .unwrap_or_default()
                    .indexed_fields;
                upsert(&mut self.run.search_attributes, fields);
            }
            Attributes::WorkflowPropertiesModifiedEventAttributes(modified) => {
                let fields = modified.upserted_memo.unwrap_or_default().fields;
                upsert(&mut self.run.memo, fields);
            }
            Attributes::WorkflowExecutionUpdateAdmittedEventAttributes(admitted) => {
                self.replay_update_admitted(admitted)?;
            }
            Attributes::WorkflowExecutionUpdateAcceptedEventAttributes(accepted) => {
                self.replay_update_accepted(id, accepted)?;
            }
            Attributes::WorkflowExecutionUpdateCompletedEventAttributes(completed) => {
                self.replay_update_completed(id, completed)?;
            }
            // Events of children, signals and cancel requests. Other events leave nothing pending.
            other => pending.others.replay(id, other, event.user_metadata),
        }
        Ok(())
    }

    /// Stores the request ids of the shared history, up to [`REQUESTS_MAX`].
    pub(in crate::execution) fn restore_requests(&mut self, pending: &mut Pending) {
        for (request_id, event_type, event_id) in std::mem::take(&mut pending.requests) {
            self.remember_request(&request_id, event_type, event_id);
        }
    }

    fn replay_completed_task(
        &mut self,
        id: i64,
        completed: &WorkflowTaskCompletedEventAttributes,
    ) -> Result<(), Fault> {
        #[expect(deprecated, reason = "older workers name their build by these fields")]
        let (stamp, checksum) = (
            completed.worker_version.as_ref(),
            &completed.binary_checksum,
        );
        let build_id = stamp.map_or("", |stamp| &stamp.build_id);
        let versioned = stamp.is_some_and(|stamp| stamp.use_versioning);
        let worker = CompletingWorker::of_event(completed);
        let unversioned_build = (!versioned && stamp.is_some()).then_some(build_id);
        self.note_completing_worker(&worker, unversioned_build, crate::time::Span::ZERO)?;
        let mut version = WorkerVersion {
            build_id: build_id.to_owned(),
            use_versioning: versioned,
            deployment_name: String::new(),
        };
        if let Some(deployment) = completed.deployment_version.as_ref() {
            version
                .deployment_name
                .clone_from(&deployment.deployment_name);
            if version.build_id.is_empty() {
                version.build_id.clone_from(&deployment.build_id);
            }
        }
        self.set_worker_version(version);
        let version = worker
            .version
            .filter(|_| self.set.follows(Rule::WorkerDeployments));
        let build_id = version.as_ref().map_or(build_id, |it| &it.build_id);
        self.note_reset_point(checksum, build_id, id);
        Ok(())
    }
}

fn upsert(into: &mut BTreeMap<String, Proto<Payload>>, fields: BTreeMap<String, Payload>) {
    for (name, payload) in fields {
        if removes_attribute(&payload) {
            into.remove(&name);
        } else {
            into.insert(name, Proto::detached(&payload));
        }
    }
}
