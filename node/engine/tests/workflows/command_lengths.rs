//! The lengths of ids and names in commands. The limits and their texts are Temporal's.

use crate::workflows::story::{command, marker, seconds, timer};
use crate::workflows::world::World;
use steadfast_engine::{Refusal, Reply};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    CancelTimerCommandAttributes, Command, ContinueAsNewWorkflowExecutionCommandAttributes,
    RequestCancelExternalWorkflowExecutionCommandAttributes, ScheduleActivityTaskCommandAttributes,
    SignalExternalWorkflowExecutionCommandAttributes, StartChildWorkflowExecutionCommandAttributes,
};
use steadfast_proto::temporal::common::v1::{ActivityType, WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

/// The longest name that is allowed.
const LIMIT: usize = 1_000;

fn queue(name: &str) -> Option<TaskQueue> {
    Some(TaskQueue {
        name: name.into(),
        ..Default::default()
    })
}

fn activity(id: &str, name: &str, queue_name: &str) -> Command {
    let attributes = ScheduleActivityTaskCommandAttributes {
        activity_id: id.into(),
        activity_type: Some(ActivityType { name: name.into() }),
        task_queue: queue(queue_name),
        start_to_close_timeout: seconds(10),
        ..Default::default()
    };
    let attributes = Attributes::ScheduleActivityTaskCommandAttributes(attributes);
    command(CommandType::ScheduleActivityTask, attributes)
}

fn child(id: &str, name: &str, queue_name: &str) -> Command {
    let attributes = StartChildWorkflowExecutionCommandAttributes {
        workflow_id: id.into(),
        workflow_type: Some(WorkflowType { name: name.into() }),
        task_queue: queue(queue_name),
        ..Default::default()
    };
    let attributes = Attributes::StartChildWorkflowExecutionCommandAttributes(attributes);
    command(CommandType::StartChildWorkflowExecution, attributes)
}

fn continue_as_new(name: &str, queue_name: &str) -> Command {
    let attributes = ContinueAsNewWorkflowExecutionCommandAttributes {
        workflow_type: Some(WorkflowType { name: name.into() }),
        task_queue: queue(queue_name),
        ..Default::default()
    };
    let attributes = Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(attributes);
    command(CommandType::ContinueAsNewWorkflowExecution, attributes)
}

fn signal(workflow_id: &str, name: &str) -> Command {
    let attributes = SignalExternalWorkflowExecutionCommandAttributes {
        execution: Some(WorkflowExecution {
            workflow_id: workflow_id.into(),
            run_id: String::new(),
        }),
        signal_name: name.into(),
        ..Default::default()
    };
    let attributes = Attributes::SignalExternalWorkflowExecutionCommandAttributes(attributes);
    command(CommandType::SignalExternalWorkflowExecution, attributes)
}

fn cancel(workflow_id: &str) -> Command {
    let attributes = RequestCancelExternalWorkflowExecutionCommandAttributes {
        workflow_id: workflow_id.into(),
        ..Default::default()
    };
    let attributes =
        Attributes::RequestCancelExternalWorkflowExecutionCommandAttributes(attributes);
    command(
        CommandType::RequestCancelExternalWorkflowExecution,
        attributes,
    )
}

fn cancel_timer(timer_id: &str) -> Command {
    let timer_id = timer_id.into();
    let attributes = CancelTimerCommandAttributes { timer_id };
    let attributes = Attributes::CancelTimerCommandAttributes(attributes);
    command(CommandType::CancelTimer, attributes)
}

/// Returns each command with a limited name, and the text that refuses a longer one.
fn limited_commands(name: &str) -> Vec<(Command, &'static str)> {
    vec![
        (activity(name, "a", "q"), "activityId exceeds length limit"),
        (
            activity("1", name, "q"),
            "activityType exceeds length limit",
        ),
        (activity("1", "a", name), "taskQueue length exceeds limit"),
        (
            timer(name, 1),
            "TimerId on StartTimerCommand exceeds length limit",
        ),
        (
            marker(name),
            "MarkerName on RecordMarkerCommand exceeds length limit",
        ),
        (
            child(name, "c", "q"),
            "WorkflowId on StartChildWorkflowExecutionCommand exceeds length limit",
        ),
        (
            child("c", name, "q"),
            "WorkflowType on StartChildWorkflowExecutionCommand exceeds length limit",
        ),
        (child("c", "c", name), "taskQueue length exceeds limit"),
        (
            signal(name, "s"),
            "WorkflowId on SignalExternalWorkflowExecutionCommand exceeds length limit",
        ),
        (
            cancel(name),
            "WorkflowId on RequestCancelExternalWorkflowExecutionCommand exceeds length limit",
        ),
        (
            continue_as_new(name, "q"),
            "WorkflowType on ContinueAsNewWorkflowExecutionCommand exceeds length limit",
        ),
        (continue_as_new("W", name), "taskQueue length exceeds limit"),
    ]
}

/// Completes the first workflow task of a new workflow with the command.
fn answer(command: Command) -> Result<Reply, Refusal> {
    let mut world = World::new();
    world.start();
    let task = world.task("q");
    world.complete(&task.token, vec![command])
}

#[test]
fn a_name_in_a_command_may_have_a_thousand_bytes() {
    for (command, text) in limited_commands(&"n".repeat(LIMIT)) {
        let answered = answer(command);
        assert!(answered.is_ok(), "{text}: {answered:?}");
    }
}

#[test]
fn a_longer_name_in_a_command_is_refused() {
    for (command, text) in limited_commands(&"n".repeat(LIMIT + 1)) {
        let refused = answer(command).unwrap_err().to_string();
        assert!(refused.contains(text), "{text}: {refused}");
    }
}

#[test]
fn the_name_of_a_signal_to_another_workflow_has_no_limit() {
    let answered = answer(signal("other", &"n".repeat(LIMIT + 1)));
    assert!(answered.is_ok(), "{answered:?}");
}

/// No key can hold an id of this length.
#[test]
fn a_timer_id_that_is_too_long_to_exist_is_refused_when_it_is_cancelled() {
    let refused = answer(cancel_timer(&"n".repeat(70_000))).unwrap_err();
    let text = "BadCancelTimerAttributes: TimerId on CancelTimerCommand exceeds length limit";
    assert!(refused.to_string().starts_with(text), "{refused}");
}

#[test]
fn the_cron_schedule_of_a_child_has_a_length_limit() {
    let with_cron = |bytes: usize| {
        let mut command = child("c", "W", "q");
        if let Some(Attributes::StartChildWorkflowExecutionCommandAttributes(child)) =
            &mut command.attributes
        {
            child.cron_schedule = format!("{:0>bytes$}", "5 * * * *");
        }
        answer(command)
    };
    assert!(with_cron(4_096).is_ok());
    assert!(
        with_cron(4_097)
            .unwrap_err()
            .to_string()
            .contains("4096 bytes")
    );
}
