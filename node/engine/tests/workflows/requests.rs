//! Requests and steps that the tests of limits share.

use crate::workflows::story::{command, poll, seconds, start_request};
use crate::workflows::world::World;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::TaskKind;
use steadfast_engine::mutation::{ExecutionTarget, TaskToken};
use steadfast_engine::proto::Proto;
use steadfast_engine::tables::Run;
use steadfast_engine::{Mutation, Reply, Timestamp};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{Command, ScheduleActivityTaskCommandAttributes};
use steadfast_proto::temporal::common::v1::{
    ActivityType, Payload, Payloads, RetryPolicy, WorkflowExecution,
};
use steadfast_proto::temporal::enums::v1::{CommandType, EventType};
use steadfast_proto::temporal::workflowservice::v1 as wire;

pub(crate) fn payloads(bytes: usize) -> Option<Payloads> {
    let payload = Payload {
        data: vec![7; bytes].into(),
        ..Payload::default()
    };
    Some(Payloads {
        payloads: vec![payload],
    })
}

/// An activity with one attempt.
pub(crate) fn activity(number: usize) -> Command {
    let attributes = ScheduleActivityTaskCommandAttributes {
        activity_id: number.to_string(),
        activity_type: Some(ActivityType { name: "A".into() }),
        task_queue: start_request().task_queue,
        start_to_close_timeout: seconds(60),
        retry_policy: Some(RetryPolicy {
            maximum_attempts: 1,
            ..RetryPolicy::default()
        }),
        ..Default::default()
    };
    command(
        CommandType::ScheduleActivityTask,
        Attributes::ScheduleActivityTaskCommandAttributes(attributes),
    )
}

pub(crate) fn reset(run_id: &str, event_id: i64) -> Mutation {
    Mutation::ResetWorkflowExecution(Proto(wire::ResetWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: "main".into(),
            run_id: run_id.into(),
        }),
        workflow_task_finish_event_id: event_id,
        ..Default::default()
    }))
}

pub(crate) fn update(id: usize, bytes: usize) -> Mutation {
    use steadfast_proto::temporal::update::v1::{Input, Meta, Request};
    Mutation::UpdateWorkflowExecution(Proto(wire::UpdateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: "main".into(),
            run_id: String::new(),
        }),
        request: Some(Request {
            meta: Some(Meta {
                update_id: id.to_string(),
                ..Meta::default()
            }),
            input: Some(Input {
                name: "u".into(),
                args: payloads(bytes),
                ..Input::default()
            }),
            ..Request::default()
        }),
        ..Default::default()
    }))
}

pub(crate) fn target(workflow_id: &str) -> ExecutionTarget {
    ExecutionTarget {
        namespace: "default".into(),
        workflow_id: workflow_id.into(),
        run_id: String::new(),
    }
}

pub(crate) fn setting(key: &str, value: impl ToString) -> Mutation {
    Mutation::SetConfig {
        key: key.into(),
        value: Some(value.to_string()),
    }
}

impl World {
    pub(crate) fn start_id(&mut self, workflow_id: &str) {
        let request = wire::StartWorkflowExecutionRequest {
            workflow_id: workflow_id.into(),
            ..start_request()
        };
        self.call(Mutation::StartWorkflowExecution(Proto(request)))
            .unwrap();
    }

    /// Claims the next workflow task of a queue, and completes it.
    pub(crate) fn decide(&mut self, queue: &str, commands: Vec<Command>) {
        let task = self.task(queue);
        self.complete(&task.token, commands).unwrap();
    }

    pub(crate) fn claim_activity(&mut self) -> Option<TaskToken> {
        let mut poll = poll("q");
        poll.queue.kind = TaskKind::Activity;
        let Reply::Claimed(task) = self.call(Mutation::ClaimTask(poll)).unwrap() else {
            panic!("another reply");
        };
        match *task? {
            AssignedTask::Activity(task) => Some(task.token),
            AssignedTask::Workflow(task) => panic!("{task:?}"),
        }
    }

    /// Lets time pass, and fires all that becomes due. Returns the number of mutations.
    pub(crate) fn pass(&mut self, seconds: i64) -> usize {
        self.now = Timestamp(self.now.0 + seconds * 1_000_000_000);
        let mut fired = 0;
        while self.next_due().is_some_and(|(_, at)| at <= self.now) {
            self.fire();
            fired += 1;
        }
        fired
    }

    pub(crate) fn newest(&self, workflow_id: &str) -> Run {
        self.runs()
            .into_iter()
            .rfind(|run| run.run.id == workflow_id)
            .unwrap()
    }

    /// Counts events in the newest run of a workflow.
    pub(crate) fn count(&self, workflow_id: &str, kind: EventType) -> usize {
        let (events, _) = self.history(&self.newest(workflow_id).run);
        events
            .iter()
            .filter(|event| event.event_type() == kind)
            .count()
    }
}
