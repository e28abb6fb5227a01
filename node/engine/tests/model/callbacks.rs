//! Random callbacks with the outcomes of their calls, and random pauses of workflows.

use crate::model::walk::Walk;
use steadfast_engine::mutation::{ExecutionTarget, Mutation};
use steadfast_engine::outgoing::{self, CallKind, CallOutcome};
use steadfast_engine::proto::Proto;
use steadfast_engine::read;
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::{Record, UpdateState, keys};
use steadfast_proto::temporal::common::v1::callback::{Nexus, Variant};
use steadfast_proto::temporal::common::v1::{self as common, Callback};
use steadfast_proto::temporal::workflow::v1::OnConflictOptions;

const SWITCH: &str = "history.enableUpdateCallbacks";

impl Walk {
    fn follows_callbacks(&self) -> bool {
        let meta = read::namespace::meta(&self.memory).unwrap();
        meta.follows(Rule::Callbacks)
    }

    /// Returns a mutation now and then.
    pub(crate) fn callback_or_pause(&mut self) -> Option<Mutation> {
        if !self.follows_callbacks() {
            return None;
        }
        match self.draw(200) {
            0 => self.pause(),
            1..=4 => self.unpause(),
            5..=12 => self.callback_outcome(),
            13 if read::namespace::setting(&self.memory, SWITCH)
                .unwrap()
                .is_none() =>
            {
                let (key, value) = (SWITCH.to_owned(), Some("true".to_owned()));
                Some(Mutation::SetConfig { key, value })
            }
            _ => None,
        }
    }

    fn pause(&mut self) -> Option<Mutation> {
        let (target, event) = (target(&self.runs.last()?.id), Proto::default());
        Some(Mutation::PauseWorkflowExecution { target, event })
    }

    fn unpause(&self) -> Option<Mutation> {
        let target = self.memory.0.values().find_map(|record| match &**record {
            Record::Run(run) if run.is_paused() => Some(target(&run.run.id)),
            _ => None,
        })?;
        let event = Proto::default();
        Some(Mutation::UnpauseWorkflowExecution { target, event })
    }

    fn callback_outcome(&mut self) -> Option<Mutation> {
        let prefix = keys::ready_calls_prefix();
        let mut calls = self
            .memory
            .0
            .range(prefix.clone()..keys::prefix_end(&prefix));
        let ready = calls.find_map(|(_, record)| match &**record {
            Record::ReadyCall(ready) if ready.call.kind == CallKind::Callback => {
                Some(ready.clone())
            }
            _ => None,
        })?;
        let Some(call) = outgoing::load(&self.memory, &ready.call, self.now).unwrap() else {
            return Some(Mutation::DropCall(ready));
        };
        let outcome = match self.draw(5) {
            number @ (0 | 1) => CallOutcome::Error {
                failure: Proto::default(),
                retryable: number == 0,
            },
            _ => CallOutcome::Accepted,
        };
        Some(Mutation::RecordCallOutcome {
            ready,
            attempt: call.attempt,
            outcome,
        })
    }

    /// Adds callbacks to some starts and updates.
    pub(crate) fn add_callbacks(&mut self, mutation: &mut Mutation) {
        if !self.follows_callbacks() || !self.chance(20) {
            return;
        }
        let callbacks = vec![Callback {
            variant: Some(Variant::Nexus(Nexus {
                url: format!("https://receiver.invalid/{}", self.step),
                ..Nexus::default()
            })),
            ..Callback::default()
        }];
        match mutation {
            Mutation::StartWorkflowExecution(start) if start.completion_callbacks.is_empty() => {
                start.completion_callbacks = callbacks;
                start.on_conflict_options = Some(OnConflictOptions {
                    attach_request_id: true,
                    attach_completion_callbacks: true,
                    attach_links: true,
                });
            }
            Mutation::StartActivityExecution(start) => {
                start.completion_callbacks = callbacks;
                start.on_conflict_options = Some(common::OnConflictOptions {
                    attach_request_id: true,
                    attach_completion_callbacks: true,
                    attach_links: true,
                });
            }
            Mutation::UpdateWorkflowExecution(update) => {
                let named = update.workflow_execution.clone().unwrap_or_default();
                let request = update.request.get_or_insert_default();
                if let Some(update_id) = self.open_update(&named.workflow_id) {
                    request.meta.get_or_insert_default().update_id = update_id;
                }
                request.request_id = format!("update-call-{}", self.step);
                request.completion_callbacks = callbacks;
            }
            _ => {}
        }
    }

    /// Returns the id of an update of the workflow that has not ended.
    fn open_update(&self, workflow_id: &str) -> Option<String> {
        let run = self.runs.iter().rev().find(|run| run.id == workflow_id)?;
        let prefix = keys::update_prefix(run);
        let mut updates = self
            .memory
            .0
            .range(prefix.clone()..keys::prefix_end(&prefix));
        let (key, _) = updates.find(|(_, record)| {
            matches!(&***record, Record::Update(update) if !matches!(update.state, UpdateState::Completed { .. }))
        })?;
        String::from_utf8(key[prefix.len() + 2..].to_vec()).ok()
    }
}

fn target(workflow_id: &str) -> ExecutionTarget {
    ExecutionTarget {
        namespace: "default".to_owned(),
        workflow_id: workflow_id.to_owned(),
        run_id: String::new(),
    }
}
