//! Adds optional fields and rare commands to random mutations. Many rules only concern these.

#![expect(deprecated, reason = "older SDKs send these fields")]

use crate::model::commands::{command, json, seconds};
use crate::model::walk::Walk;
use prost::Message;
use steadfast_engine::mutation::{Mutation, TaskToken};
use steadfast_engine::tables::{Record, keys};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    CancelTimerCommandAttributes, Command, RequestCancelActivityTaskCommandAttributes,
};
use steadfast_proto::temporal::common::v1::{
    Link, Memo, Payloads, Priority, SearchAttributes, link,
};
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_proto::temporal::history::v1::{HistoryEvent, history_event};
use steadfast_proto::temporal::taskqueue::v1::RateLimit;
use steadfast_proto::temporal::workflow::v1::OnConflictOptions;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use wire::update_task_queue_config_request::RateLimitUpdate;

pub(crate) fn payloads(text: &str) -> Option<Payloads> {
    Some(Payloads {
        payloads: vec![json(text)],
    })
}

impl Walk {
    pub(crate) fn add_details(&mut self, mutation: &mut Mutation) {
        self.add_callbacks(mutation);
        self.add_versions(mutation);
        match mutation {
            Mutation::StartWorkflowExecution(request) => self.add_to_start(request),
            Mutation::RespondWorkflowTaskCompleted { token, request } => {
                self.add_to_completion(token, request);
            }
            Mutation::ClaimTask(poller) if !poller.worker.use_versioning && self.chance(20) => {
                poller.worker.build_id = "1".into()
            }
            Mutation::RecordActivityTaskHeartbeat { request, .. } if self.chance(50) => {
                request.details = self.small_or_large();
            }
            Mutation::RespondActivityTaskFailed { request, .. } if self.chance(30) => {
                request.last_heartbeat_details = self.small_or_large();
            }
            Mutation::StartActivityExecution(request) if self.chance(30) => {
                request.input = self.small_or_large();
            }
            Mutation::RegisterNamespace { request, .. } if self.chance(20) => {
                request.namespace = "default".into();
            }
            Mutation::UpdateNamespace(request)
                if request.update_info.is_none() && self.chance(50) =>
            {
                request.namespace = "default".into();
                let config = request.config.get_or_insert_default();
                config.workflow_execution_retention_ttl = seconds(86_400 * (1 + self.number(3)));
            }
            Mutation::UpdateTaskQueueConfig(request) if self.chance(80) => {
                request.update_queue_rate_limit = Some(RateLimitUpdate {
                    rate_limit: self.chance(70).then_some(RateLimit {
                        requests_per_second: 2.5,
                    }),
                    reason: "a test".into(),
                });
                request.set_fairness_weight_overrides = [(self.fairness_key(), 2.0)].into();
                request.unset_fairness_weight_overrides = vec![self.fairness_key()];
            }
            _ => {}
        }
    }

    /// Returns payloads of which every second one needs a record of its own.
    fn small_or_large(&mut self) -> Option<Payloads> {
        payloads(&"1".repeat(if self.chance(50) { 1 } else { 4_096 }))
    }

    fn memo(&mut self) -> Option<Memo> {
        let values = self.small_or_large()?.payloads.into_iter();
        let fields = values.map(|value| ("note".to_owned(), value)).collect();
        Some(Memo { fields })
    }

    fn fairness_key(&mut self) -> String {
        format!("tenant-{}", self.draw(4))
    }

    fn add_to_start(&mut self, request: &mut wire::StartWorkflowExecutionRequest) {
        match self.draw(16) {
            0 | 1 => {
                let event = link::WorkflowEvent {
                    namespace: "default".into(),
                    workflow_id: "caller".into(),
                    run_id: "run".into(),
                    ..Default::default()
                };
                let variant = Some(link::Variant::WorkflowEvent(event));
                request.links = vec![Link { variant }];
            }
            2 => {
                request.memo = Some(Memo::default());
                request.search_attributes = Some(SearchAttributes::default());
                request.workflow_execution_timeout = seconds(0);
            }
            3 | 4 => {
                request.priority = Some(Priority {
                    priority_key: i32::try_from(self.draw(6)).unwrap(),
                    fairness_key: self.fairness_key(),
                    fairness_weight: 1.5,
                });
            }
            5 | 6 => {
                request.on_conflict_options = Some(OnConflictOptions {
                    attach_request_id: true,
                    ..Default::default()
                });
            }
            7 => {
                (request.memo, request.last_completion_result) =
                    (self.memo(), self.small_or_large())
            }
            _ => {}
        }
    }

    fn add_to_completion(
        &mut self,
        token: &TaskToken,
        request: &mut wire::RespondWorkflowTaskCompletedRequest,
    ) {
        if self.chance(10) {
            request.binary_checksum = format!("checksum-{}", self.draw(3));
        }
        let commands = &mut request.commands;
        for command in commands.iter_mut() {
            match &mut command.attributes {
                Some(Attributes::ScheduleActivityTaskCommandAttributes(it)) if self.chance(10) => {
                    it.input = self.small_or_large();
                }
                Some(Attributes::ModifyWorkflowPropertiesCommandAttributes(it)) => {
                    it.upserted_memo = self.memo();
                }
                _ => {}
            }
        }
        let first = commands.first().map(Command::command_type);
        if let Some(timer_id) = self.fired_timer(token) {
            commands.insert(0, cancel_timer(timer_id));
        } else if first == Some(CommandType::ScheduleActivityTask) && self.chance(10) {
            let run = steadfast_engine::read::run(&self.memory, &token.run).unwrap();
            let attributes = RequestCancelActivityTaskCommandAttributes {
                scheduled_event_id: run.map_or(0, |run| run.next_event_id + 1),
            };
            let attributes = Attributes::RequestCancelActivityTaskCommandAttributes(attributes);
            commands.insert(
                1,
                command(CommandType::RequestCancelActivityTask, attributes),
            );
        } else if self.chance(1) {
            commands.insert(0, cancel_timer("t".repeat(1_001)));
        }
    }

    /// Returns a timer that fired while the task ran.
    fn fired_timer(&self, token: &TaskToken) -> Option<String> {
        let prefix = keys::buffered_prefix(&token.run);
        let end = keys::prefix_end(&prefix);
        let Record::BufferedEvent(first) = &**self.memory.0.range(prefix..end).next()?.1 else {
            return None;
        };
        match HistoryEvent::decode(first.event.clone()).ok()?.attributes? {
            history_event::Attributes::TimerFiredEventAttributes(fired) => Some(fired.timer_id),
            _ => None,
        }
    }
}

pub(crate) fn cancel_timer(timer_id: String) -> Command {
    let attributes = CancelTimerCommandAttributes { timer_id };
    let attributes = Attributes::CancelTimerCommandAttributes(attributes);
    command(CommandType::CancelTimer, attributes)
}
