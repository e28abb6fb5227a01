//! Random Nexus endpoints, commands for operations, outcomes of calls and completions.

use crate::model::commands::{command, json, seconds};
use crate::model::walk::Walk;
use steadfast_engine::id::RunRef;
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::nexus::endpoint;
use steadfast_engine::outgoing::{
    self, CallKind, CallOutcome, CallbackToken, Completion, CompletionOutcome, ReadyCall,
};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::namespace::meta;
use steadfast_engine::rules::Rule;
use steadfast_engine::tables::{NexusOperation, keys};
use steadfast_engine::{Mutation, Record, Tables};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    Command, RequestCancelNexusOperationCommandAttributes, ScheduleNexusOperationCommandAttributes,
};
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::endpoint_target::{Variant, Worker};
use steadfast_proto::temporal::nexus::v1::{EndpointSpec, EndpointTarget};

const ENDPOINT: &str = "shop";

fn spec(name: &str) -> Proto<EndpointSpec> {
    let variant = Some(Variant::Worker(Worker {
        namespace: "default".to_owned(),
        task_queue: "q".to_owned(),
    }));
    Proto(EndpointSpec {
        name: name.to_owned(),
        description: None,
        target: Some(EndpointTarget { variant }),
    })
}

impl Walk {
    fn has_nexus(&self) -> bool {
        meta(&self.memory).unwrap().follows(Rule::Nexus)
    }

    fn operations(&self, run: &RunRef) -> Vec<NexusOperation> {
        let prefix = keys::nexus_operation_prefix(run);
        let end = keys::prefix_end(&prefix);
        let found = self.memory.scan(&prefix, &end, 30, false).unwrap();
        let operations = found.iter().map(|(_, record)| match &**record {
            Record::NexusOperation(operation) => (**operation).clone(),
            other => panic!("{other:?}"),
        });
        operations.collect()
    }

    /// Sometimes returns a mutation of Nexus. Draws nothing under older rules.
    pub(crate) fn nexus_mutation(&mut self) -> Option<Mutation> {
        if !self.has_nexus() {
            return None;
        }
        match self.draw(200) {
            0 | 1 => Some(self.endpoint_mutation()),
            2..=5 => self.operation_completion(),
            6..=25 => self.call_outcome(),
            26..=33 => Some(self.standalone_operation(ENDPOINT)),
            _ => None,
        }
    }

    fn endpoint_mutation(&mut self) -> Mutation {
        let Some(found) = endpoint::by_name(&self.memory, ENDPOINT).unwrap() else {
            return Mutation::CreateNexusEndpoint(spec(ENDPOINT));
        };
        match self.draw(8) {
            0 => Mutation::DeleteNexusEndpoint { id: found.id },
            1 | 2 => Mutation::CreateNexusEndpoint(spec(ENDPOINT)),
            number => Mutation::UpdateNexusEndpoint {
                id: found.id,
                version: found.version + i64::from(number == 3),
                spec: spec(ENDPOINT),
            },
        }
    }

    fn operation_completion(&mut self) -> Option<Mutation> {
        let of_run = |run: &RunRef| Some((run.clone(), self.operations(run).pop()?));
        let (run, operation) = self.runs.iter().rev().find_map(of_run)?;
        let token = CallbackToken {
            run,
            scheduled_event_id: operation.scheduled_event_id,
            request_id: operation.request_id,
        };
        let outcome = match self.draw(3) {
            0 => CompletionOutcome::Succeeded(Some(Proto(json("1")))),
            1 => CompletionOutcome::Failed(Proto(Failure::default())),
            _ => CompletionOutcome::Canceled(Proto(Failure::default())),
        };
        let completion = Completion {
            outcome,
            operation_token: "token".to_owned(),
            start_time: Some(operation.scheduled_at),
            close_time: None,
            links: Vec::new(),
            headers: [].into(),
        };
        Some(Mutation::CompleteNexusOperation { token, completion })
    }

    fn call_outcome(&mut self) -> Option<Mutation> {
        let prefix = keys::ready_calls_prefix();
        let end = keys::prefix_end(&prefix);
        let found = self.memory.scan(&prefix, &end, 100, true).unwrap();
        let ready: ReadyCall = found.iter().find_map(|(_, record)| match &**record {
            Record::ReadyCall(ready) if ready.call.kind != CallKind::Callback => {
                Some(ready.clone())
            }
            _ => None,
        })?;
        let Some(call) = outgoing::load(&self.memory, &ready.call, self.now).unwrap() else {
            return Some(Mutation::DropCall(ready));
        };
        if self.chance(2) {
            // The next look at this call drops it.
            let (run, reason) = (ready.call.run, "a bug".to_owned());
            return Some(Mutation::QuarantineRun { run, reason });
        }
        let (failure, links) = (Proto(Failure::default()), Vec::new());
        let outcome = match (self.draw(10), ready.call.kind) {
            (0..=3, _) => CallOutcome::Error {
                failure,
                retryable: self.chance(60),
            },
            (4, _) => CallOutcome::Unsuccessful {
                canceled: self.chance(50),
                failure,
            },
            (_, CallKind::CancelOperation) => CallOutcome::Accepted,
            (5, _) => CallOutcome::Completed {
                result: Some(Proto(json("1"))),
                links,
            },
            _ => CallOutcome::Started {
                token: "token".to_owned(),
                links,
            },
        };
        Some(Mutation::RecordCallOutcome {
            ready,
            attempt: call.attempt + i32::from(self.chance(5)),
            outcome,
        })
    }

    /// Sometimes returns a command for an operation. Draws nothing without an endpoint.
    pub(crate) fn nexus_command(&mut self, token: &TaskToken) -> Option<Command> {
        endpoint::id_of(&self.memory, ENDPOINT).unwrap()?;
        let mut operations = self.operations(&token.run).into_iter();
        if let Some(operation) = operations.find(|operation| operation.cancel.is_none())
            && self.chance(25)
        {
            let cancel = RequestCancelNexusOperationCommandAttributes {
                scheduled_event_id: operation.scheduled_event_id,
            };
            let attributes = Attributes::RequestCancelNexusOperationCommandAttributes(cancel);
            return Some(command(
                CommandType::RequestCancelNexusOperation,
                attributes,
            ));
        }
        if !self.chance(15) {
            return None;
        }
        // The newest rules refuse only this operation as not implemented.
        let system = [
            "__temporal_system",
            "temporal.api.workflowservice.v1.WorkflowService",
            "SignalWithStartWorkflowExecution",
        ];
        let names = if self.chance(2) {
            system
        } else {
            [ENDPOINT, "orders", "ship"]
        };
        let [endpoint, service, operation] = names.map(str::to_owned);
        let mut timeout = || seconds(self.number(8)).filter(|_| self.chance(30));
        let schedule = ScheduleNexusOperationCommandAttributes {
            endpoint,
            service,
            operation,
            input: Some(json("1")),
            nexus_header: [("Team".to_owned(), "a".to_owned())].into(),
            schedule_to_close_timeout: timeout(),
            schedule_to_start_timeout: timeout(),
            start_to_close_timeout: timeout(),
        };
        let attributes = Attributes::ScheduleNexusOperationCommandAttributes(schedule);
        Some(command(CommandType::ScheduleNexusOperation, attributes))
    }
}
