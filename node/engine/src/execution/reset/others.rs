//! Relations of a reset run to other executions: the children that were pending at the reset point, and
//! the signals and cancel requests that had no answer.
//!
//! A pending child becomes a child of the new run, and repeats its reports (see
//! `mutation::deliver_message`). Requests without an answer are sent again.

use super::super::child::{self, initiated_event_id_of, started_event_id_of};
use super::super::{Execution, external};
use super::reset_too_large;
use crate::command::{request_cancel_message, signal_message, start_child_message};
use crate::event::Attributes;
use crate::id::NamespaceNumber;
use crate::proto::Proto;
use crate::read::namespace::by_name;
use crate::reply::{Fault, Stop};
use crate::rules::Rule;
use crate::tables::{Child, External, ExternalKind, MessageBody, Namespace};
use crate::transition::ABSENT;
use std::collections::BTreeMap;
use steadfast_proto::temporal::history::v1::{
    RequestCancelExternalWorkflowExecutionInitiatedEventAttributes as RequestCancelInitiated,
    SignalExternalWorkflowExecutionInitiatedEventAttributes as SignalInitiated,
    StartChildWorkflowExecutionInitiatedEventAttributes as ChildInitiated,
};
use steadfast_proto::temporal::sdk::v1::UserMetadata;

/// Pending children, signals and cancel requests, by initiated event id.
#[derive(Debug, Default)]
pub(in crate::execution) struct PendingExternalWork {
    children: BTreeMap<i64, PendingChild>,
    signals: BTreeMap<i64, SignalInitiated>,
    cancels: BTreeMap<i64, RequestCancelInitiated>,
}

#[derive(Debug)]
struct PendingChild {
    initiated: ChildInitiated,
    user_metadata: Option<UserMetadata>,
    /// Empty before the child has started.
    run_id: String,
    started_event_id: i64,
}

impl PendingExternalWork {
    /// Applies one event of the shared history.
    pub(in crate::execution) fn replay(
        &mut self,
        id: i64,
        attributes: Attributes,
        user_metadata: Option<UserMetadata>,
    ) {
        match attributes {
            Attributes::StartChildWorkflowExecutionInitiatedEventAttributes(initiated) => {
                let child = PendingChild {
                    initiated,
                    user_metadata,
                    run_id: String::new(),
                    started_event_id: 0,
                };
                self.children.insert(id, child);
            }
            Attributes::ChildWorkflowExecutionStartedEventAttributes(started) => {
                if let Some(child) = self.children.get_mut(&started.initiated_event_id) {
                    child.run_id = started.workflow_execution.unwrap_or_default().run_id;
                    child.started_event_id = id;
                }
            }
            Attributes::StartChildWorkflowExecutionFailedEventAttributes(end) => {
                self.children.remove(&end.initiated_event_id);
            }
            Attributes::SignalExternalWorkflowExecutionInitiatedEventAttributes(initiated) => {
                self.signals.insert(id, initiated);
            }
            Attributes::SignalExternalWorkflowExecutionFailedEventAttributes(end) => {
                self.signals.remove(&end.initiated_event_id);
            }
            Attributes::ExternalWorkflowExecutionSignaledEventAttributes(end) => {
                self.signals.remove(&end.initiated_event_id);
            }
            Attributes::RequestCancelExternalWorkflowExecutionInitiatedEventAttributes(
                initiated,
            ) => {
                self.cancels.insert(id, initiated);
            }
            Attributes::RequestCancelExternalWorkflowExecutionFailedEventAttributes(end) => {
                self.cancels.remove(&end.initiated_event_id);
            }
            Attributes::ExternalWorkflowExecutionCancelRequestedEventAttributes(end) => {
                self.cancels.remove(&end.initiated_event_id);
            }
            other => {
                if let Some(initiated_event_id) = initiated_event_id_of(&other) {
                    self.children.remove(&initiated_event_id);
                }
            }
        }
    }
}

impl PendingExternalWork {
    pub(in crate::execution) fn retain_children(&mut self, keeps: impl Fn(i64) -> bool) {
        self.children
            .retain(|initiated_event_id, _| keeps(*initiated_event_id));
    }
}

impl Execution<'_, '_> {
    /// Adds the children that were pending at the reset point to the new run.
    pub(in crate::execution) fn restore_children(
        &mut self,
        others: &PendingExternalWork,
    ) -> Result<(), Stop> {
        for (initiated_event_id, pending) in &others.children {
            if self.set.is_full() {
                return Err(reset_too_large());
            }
            let initiated = &pending.initiated;
            let Some(namespace) = self.namespace_named(&initiated.namespace)? else {
                continue;
            };
            let waits = pending.run_id.is_empty();
            let row = if waits {
                &child::table::RESTORED
            } else {
                &child::table::RESTORED_STARTED
            };
            self.set.record_transition(row, ABSENT);
            let mut child = Child::of(*initiated_event_id, namespace, initiated);
            if !waits {
                child.started_event_id = pending.started_event_id;
                child.run_id.clone_from(&pending.run_id);
                child.header = None;
            }
            row.assert_enters(child.state_name());
            self.add_child(child);
        }
        Ok(())
    }

    /// Sends requests without an answer again, after the base's later events were applied.
    pub(in crate::execution) fn resend_unanswered_requests(
        &mut self,
        others: PendingExternalWork,
    ) -> Result<(), Stop> {
        for (initiated_event_id, pending) in others.children {
            if self.set.is_full() {
                return Err(reset_too_large());
            }
            self.ask_for_child(initiated_event_id, &pending)?;
        }
        for (initiated_event_id, initiated) in others.signals {
            if self.set.is_full() {
                return Err(reset_too_large());
            }
            let Some(namespace) = self.namespace_named(&initiated.namespace)? else {
                continue;
            };
            let target = initiated.workflow_execution.clone().unwrap_or_default();
            let message = signal_message(self, namespace.number, &initiated);
            #[expect(deprecated, reason = "Temporal still echoes it")]
            let control = initiated.control;
            let kind = ExternalKind::Signal;
            let pending = External::of(kind, initiated_event_id, namespace, target, control);
            self.set
                .record_transition(&external::table::SENT_AGAIN, ABSENT);
            self.initiate_external(pending, MessageBody::SignalExternal(Box::new(message)));
        }
        for (initiated_event_id, initiated) in others.cancels {
            if self.set.is_full() {
                return Err(reset_too_large());
            }
            let Some(namespace) = self.namespace_named(&initiated.namespace)? else {
                continue;
            };
            let target = initiated.workflow_execution.clone().unwrap_or_default();
            let message = request_cancel_message(self, namespace.number, &initiated);
            #[expect(deprecated, reason = "Temporal still echoes it")]
            let control = initiated.control;
            let kind = ExternalKind::RequestCancel;
            let pending = External::of(kind, initiated_event_id, namespace, target, control);
            let body = MessageBody::RequestCancelExternal(Box::new(message));
            self.set
                .record_transition(&external::table::SENT_AGAIN, ABSENT);
            self.initiate_external(pending, body);
        }
        Ok(())
    }

    /// Asks what became of a child that is still pending. Older rules only request its start again.
    fn ask_for_child(
        &mut self,
        initiated_event_id: i64,
        pending: &PendingChild,
    ) -> Result<(), Fault> {
        let Some(child) = self.child(initiated_event_id)? else {
            return Ok(());
        };
        let start = child.run_id.is_empty().then(|| {
            let metadata = pending.user_metadata.as_ref().map(Proto::detached);
            Box::new(start_child_message(
                self,
                child.namespace,
                &pending.initiated,
                metadata,
            ))
        });
        if self.set.follows(Rule::ChildrenFollowResets) {
            let below = u64::MAX;
            self.send(initiated_event_id, MessageBody::FindChild { below, start });
        } else if let Some(start) = start {
            self.send(initiated_event_id, MessageBody::StartChild(start));
        }
        Ok(())
    }

    /// Returns the namespace that an initiated event names. A deleted one gets a number that no
    /// namespace has, so that the child or request fails. Older rules return `None` and drop it.
    fn namespace_named(&self, name: &str) -> Result<Option<Namespace>, Fault> {
        if name.is_empty() {
            return self.set.namespace(self.run.run.namespace);
        }
        match by_name(self.set, name)?.filter(|found| !found.is_deleted()) {
            Some(namespace) => Ok(Some((*namespace).clone())),
            None => {
                let own = self.set.namespace(self.run.run.namespace)?;
                let own = own.filter(|_| self.set.follows(Rule::ChildrenFollowResets));
                Ok(own.map(|own| Namespace {
                    number: NamespaceNumber(0),
                    name: name.to_owned(),
                    id: String::new(),
                    ..own
                }))
            }
        }
    }

    /// Returns a namespace that pending work needs, and that this cluster lacks.
    pub(in crate::execution) fn missing_namespace(
        &self,
        others: &PendingExternalWork,
    ) -> Result<Option<String>, Fault> {
        let children = others
            .children
            .values()
            .map(|child| &child.initiated.namespace);
        let signals = others.signals.values().map(|it| &it.namespace);
        for name in children
            .chain(signals)
            .chain(others.cancels.values().map(|it| &it.namespace))
        {
            if self
                .namespace_named(name)?
                .is_none_or(|found| found.number.0 == 0)
            {
                return Ok(Some(name.clone()));
            }
        }
        Ok(None)
    }

    /// Applies a later event of the base about a child, if the child was pending at the reset point.
    pub(super) fn reapply_child_event(&mut self, attributes: Attributes) -> Result<(), Fault> {
        match attributes {
            Attributes::ChildWorkflowExecutionStartedEventAttributes(started) => {
                let pending = self.child(started.initiated_event_id)?;
                if let Some(child) = pending.filter(|child| child.run_id.is_empty()) {
                    let run_id = started.workflow_execution.unwrap_or_default().run_id;
                    self.record_child_started(child, &run_id)?;
                }
            }
            Attributes::StartChildWorkflowExecutionFailedEventAttributes(failed) => {
                let pending = self.child(failed.initiated_event_id)?;
                if let Some(child) = pending.filter(|child| child.run_id.is_empty()) {
                    self.record_child_start_failed(child, failed.cause)?;
                }
            }
            mut closed => {
                if started_event_id_of(&mut closed).is_some()
                    && let Some(initiated_event_id) = initiated_event_id_of(&closed)
                    && let Some(child) = self.child(initiated_event_id)?
                {
                    self.record_child_closed(&child, closed)?;
                }
            }
        }
        Ok(())
    }
}
