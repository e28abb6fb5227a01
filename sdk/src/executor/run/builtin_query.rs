//! Queries that every run answers, under the names that Temporal's web page and command line use.
//! `__stack_trace` lists what the code waits for. `__temporal_workflow_metadata` lists the queries, signals
//! and updates that the workflow accepts.

use super::Run;
use crate::converter::Proto;
use crate::executor::operation::{Kind, Operation};
use crate::failure::Result;
use std::fmt::Write;
use steadfast_proto::temporal::common::v1::Payload;
use steadfast_proto::temporal::sdk::v1::{
    WorkflowDefinition, WorkflowInteractionDefinition, WorkflowMetadata,
};

const STACK_TRACE: &str = "__stack_trace";
const METADATA: &str = "__temporal_workflow_metadata";

impl Run {
    /// Returns the answer to a built-in query; `None` for any other name.
    pub(super) fn answer_of_builtin(&self, name: &str) -> Option<Result<Payload>> {
        let converter = self.setup.data.converter();
        let answer = match name {
            STACK_TRACE => converter.to_payload(&self.describe_waits()),
            METADATA => converter.to_payload(&Proto(self.metadata())),
            _ => return None,
        };
        Some(answer.map_err(Into::into))
    }

    /// Returns one line for each operation or condition that the code waits for. Rust futures have no stack
    /// trace, so this takes its place.
    fn describe_waits(&self) -> String {
        let Some(context) = &self.context else {
            return String::new();
        };
        let state = context.state.borrow();
        let mut told = String::new();
        let open = state.operations.values();
        for operation in open.filter(|operation| !operation.is_over() && !operation.abandoned) {
            line(&mut told, &words(operation));
        }
        for condition in state.conditions.values() {
            line(&mut told, &format!("a condition ({})", condition.place));
        }
        match state.handlers {
            0 => {}
            1 => line(
                &mut told,
                "a handler of a signal or update that has not ended",
            ),
            count => line(
                &mut told,
                &format!("{count} handlers of signals or updates that have not ended"),
            ),
        }
        match told.is_empty() {
            true => "the workflow waits for nothing".to_owned(),
            false => format!("the workflow waits for\n{told}"),
        }
    }

    fn metadata(&self) -> WorkflowMetadata {
        let names = self
            .handlers
            .as_ref()
            .map(|handlers| handlers.names())
            .unwrap_or_default();
        let list = |kind, names: Vec<&'static str>| {
            let definition = |name: &str| WorkflowInteractionDefinition {
                name: name.to_owned(),
                description: self.description(kind, name).to_owned(),
            };
            names.into_iter().map(definition).collect()
        };
        WorkflowMetadata {
            definition: Some(WorkflowDefinition {
                r#type: self.workflow.name().to_owned(),
                query_definitions: list("query", names.queries),
                signal_definitions: list("signal", names.signals),
                update_definitions: list("update", names.updates),
            }),
            current_details: String::new(),
        }
    }

    fn description(&self, kind: &str, name: &str) -> &'static str {
        let handlers = self.handlers.as_ref();
        handlers.map_or("", |handlers| handlers.description(kind, name))
    }
}

fn line(told: &mut String, words: &str) {
    // Writing to a string cannot fail.
    let _written = writeln!(told, "  {words}");
}

fn words(operation: &Operation) -> String {
    let what = match &operation.kind {
        Kind::Timer { timer_id } => format!("timer {timer_id}"),
        Kind::Activity {
            activity_id,
            activity_type,
            ..
        } => format!("activity {activity_id} `{activity_type}`"),
        Kind::LocalActivity {
            seq, activity_type, ..
        } => format!("local activity {seq} `{activity_type}`"),
        Kind::Child(child) => {
            let (workflow_type, id) = (&child.workflow_type, &child.workflow_id);
            format!("the end of child `{workflow_type}` {id}")
        }
        Kind::ChildStart { child } => format!("the start of child {child}"),
        Kind::SignalExternal => "a signal to another workflow".to_owned(),
        Kind::CancelExternal => "the cancellation of another workflow".to_owned(),
        Kind::Nexus(nexus) => format!(
            "Nexus operation `{}` of {} at endpoint {}",
            nexus.operation, nexus.service, nexus.endpoint
        ),
        Kind::NexusStart { .. } => "the start of a Nexus operation".to_owned(),
    };
    let place = operation.place;
    let place = place.map_or_else(String::new, |place| format!(" ({place})"));
    let canceled = if operation.canceled {
        " (cancellation was requested)"
    } else {
        ""
    };
    format!("{what}{place}{canceled}")
}
