//! Mutations for recorded walks that are too large or too rare for random ones.

use crate::model::commands::{command, queue, seconds};
use crate::model::details::{cancel_timer, payloads};
use crate::model::schedules::each_minute_of;
use crate::model::walk::Walk;
use steadfast_engine::mutation::Mutation;
use steadfast_engine::proto::Proto;
use steadfast_engine::resume;
use steadfast_engine::time::Span;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    Command, FailWorkflowExecutionCommandAttributes, ScheduleActivityTaskCommandAttributes,
    StartTimerCommandAttributes,
};
use steadfast_proto::temporal::common::v1::{ActivityType, WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::schedule::v1::ScheduleSpec;
use steadfast_proto::temporal::workflowservice::v1 as wire;

pub(super) fn add(walk: &mut Walk) {
    // The two versions of the time zone data disagree about Paraguay's winter.
    start(walk, "zone", "CRON_TZ=America/Asuncion 0 12 1 7 *");
    close_beside_a_fired_timer(walk);
    exclude_a_year(walk);
    sleep_beside_many_timers(walk);
    reset_with_large_signals(walk);
    hold_places(walk);
}

fn hold_places(walk: &mut Walk) {
    for key in ["steadfast.workflowLimits", "steadfast.queueConcurrency"] {
        let value = Some(r#"{"edges": {"running": 1}}"#.to_owned());
        let key = key.to_owned();
        walk.propose(Mutation::SetConfig { key, value });
    }
    start(walk, "holds", "");
    let attributes = ScheduleActivityTaskCommandAttributes {
        activity_id: "counted".into(),
        activity_type: Some(ActivityType { name: "act".into() }),
        task_queue: queue("edges"),
        start_to_close_timeout: seconds(60),
        request_eager_execution: true,
        ..Default::default()
    };
    let attributes = Attributes::ScheduleActivityTaskCommandAttributes(attributes);
    let schedule = command(CommandType::ScheduleActivityTask, attributes);
    complete(walk, vec![schedule]);
    start(walk, "waits", "");
}

fn close_beside_a_fired_timer(walk: &mut Walk) {
    start(walk, "fired", "");
    complete(walk, vec![timer("short".into(), 1)]);
    let task = walk.workflow_tasks.pop().unwrap();
    wait(walk, 2);
    walk.workflow_tasks.push(task);
    let failure = (0..70).fold(None, |cause: Option<Failure>, _| {
        Some(Failure {
            cause: cause.map(Box::new),
            ..Default::default()
        })
    });
    let attributes = FailWorkflowExecutionCommandAttributes { failure };
    let attributes = Attributes::FailWorkflowExecutionCommandAttributes(attributes);
    let fail = command(CommandType::FailWorkflowExecution, attributes);
    complete(walk, vec![cancel_timer("short".into()), fail]);
}

#[expect(deprecated, reason = "older SDKs send exclusions as text")]
fn exclude_a_year(walk: &mut Walk) {
    let mut schedule = walk.definition();
    schedule.state = None;
    schedule.spec = Some(ScheduleSpec {
        cron_string: vec!["* * * * *".into()],
        exclude_calendar: vec![each_minute_of(2025); 60],
        ..Default::default()
    });
    walk.propose(Mutation::CreateSchedule(Proto(
        wire::CreateScheduleRequest {
            namespace: "default".into(),
            schedule_id: "next-year".into(),
            request_id: "next-year".into(),
            schedule: Some(schedule),
            ..Default::default()
        },
    )));
}

fn sleep_beside_many_timers(walk: &mut Walk) {
    start(walk, "timers", "");
    let long = (0..600).map(|number| timer(number.to_string(), 86_400));
    complete(walk, long.chain([timer("short".into(), 1)]).collect());
    wait(walk, 2);
}

fn reset_with_large_signals(walk: &mut Walk) {
    start(walk, "signals", "");
    complete(walk, Vec::new());
    let run = steadfast_engine::read::run(&walk.memory, walk.runs.last().unwrap());
    let execution = WorkflowExecution {
        workflow_id: "signals".into(),
        run_id: run.unwrap().unwrap().run_id.clone(),
    };
    for number in 0..6 {
        let request = wire::SignalWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: Some(execution.clone()),
            signal_name: "go".into(),
            request_id: format!("large-{number}"),
            input: payloads(&"1".repeat(900_000)),
            ..Default::default()
        };
        walk.propose(Mutation::SignalWorkflowExecution(Proto(request)));
    }
    let request = wire::ResetWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: Some(execution),
        workflow_task_finish_event_id: 4,
        request_id: "large".into(),
        ..Default::default()
    };
    walk.propose(Mutation::ResetWorkflowExecution(Proto(request)));
}

/// Starts a workflow and takes its first task.
fn start(walk: &mut Walk, id: &str, cron: &str) {
    let request = wire::StartWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_id: id.into(),
        workflow_type: Some(WorkflowType {
            name: "Workflow".into(),
        }),
        task_queue: queue("edges"),
        workflow_task_timeout: seconds(120),
        request_id: id.into(),
        request_eager_execution: true,
        cron_schedule: cron.into(),
        ..Default::default()
    };
    walk.propose(Mutation::StartWorkflowExecution(Proto(request)));
}

/// Completes the newest task and takes the next one.
fn complete(walk: &mut Walk, commands: Vec<Command>) {
    let token = walk.workflow_tasks.pop().unwrap();
    let request = Proto(wire::RespondWorkflowTaskCompletedRequest {
        commands,
        return_new_workflow_task: true,
        force_create_new_workflow_task: true,
        ..Default::default()
    });
    walk.propose(Mutation::RespondWorkflowTaskCompleted { token, request });
}

fn timer(timer_id: String, after_seconds: i64) -> Command {
    let attributes = StartTimerCommandAttributes {
        timer_id,
        start_to_fire_timeout: seconds(after_seconds),
    };
    command(
        CommandType::StartTimer,
        Attributes::StartTimerCommandAttributes(attributes),
    )
}

/// Lets time pass and fires all items that are due then.
fn wait(walk: &mut Walk, seconds: i64) {
    walk.now = walk.now.after(Span::seconds(seconds));
    for key in resume::due(&walk.memory, walk.now, 10_000).unwrap() {
        walk.propose(Mutation::FireDue(key));
    }
}
