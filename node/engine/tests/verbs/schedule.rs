//! Verbs for schedules.

use super::{Args, Script, payloads_text};
use steadfast_engine::Reply;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::mutation::Mutation;
use steadfast_engine::read;
use steadfast_engine::read::schedule::{NOT_FOUND, conflict_token};
use steadfast_engine::time::{Span, Timestamp};
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::enums::v1::WorkflowExecutionStatus;
use steadfast_proto::temporal::schedule::v1 as schedule;
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// Reads `every= workflow= overlap= catchup= actions= notes= paused pause_on_failure no_action`.
/// `actions` is the number of remaining actions.
fn definition(args: &Args) -> schedule::Schedule {
    let interval = args.span("every").map(|interval| schedule::IntervalSpec {
        interval: Some(interval),
        phase: None,
    });
    let action = NewWorkflowExecutionInfo {
        workflow_id: args.get_or("workflow", "wf"),
        workflow_type: Some(WorkflowType {
            name: "Scheduled".to_owned(),
        }),
        task_queue: Some(TaskQueue {
            name: "q".to_owned(),
            ..TaskQueue::default()
        }),
        ..NewWorkflowExecutionInfo::default()
    };
    let remaining_actions: i64 = args.number("actions");
    schedule::Schedule {
        spec: Some(schedule::ScheduleSpec {
            interval: interval.into_iter().collect(),
            ..schedule::ScheduleSpec::default()
        }),
        action: (!args.has("no_action")).then_some(schedule::ScheduleAction {
            action: Some(Action::StartWorkflow(action)),
        }),
        policies: Some(schedule::SchedulePolicies {
            overlap_policy: args.number("overlap"),
            catchup_window: args.span("catchup"),
            pause_on_failure: args.has("pause_on_failure"),
            ..schedule::SchedulePolicies::default()
        }),
        state: Some(schedule::ScheduleState {
            notes: args.get_or("notes", ""),
            paused: args.has("paused"),
            limited_actions: remaining_actions > 0,
            remaining_actions,
        }),
    }
}

/// Reads `trigger with= for= backfill_from= backfill_until= pause= unpause=`. `with` is the overlap
/// policy. `for` and the times of the backfill say how long ago a time was.
fn patch(script: &Script, args: &Args) -> schedule::SchedulePatch {
    let now = script.world.now;
    let ago = |key| {
        let ago = args.span(key)?;
        let ago = Span::from_proto(Some(&ago));
        Some(Timestamp(now.0 - ago.0).to_proto())
    };
    let overlap_policy = args.number("with");
    let backfill = ago("backfill_from").map(|from| schedule::BackfillRequest {
        start_time: Some(from),
        end_time: ago("backfill_until"),
        overlap_policy,
    });
    schedule::SchedulePatch {
        trigger_immediately: args
            .has("trigger")
            .then(|| schedule::TriggerImmediatelyRequest {
                overlap_policy,
                scheduled_time: ago("for"),
            }),
        backfill_request: backfill.into_iter().collect(),
        pause: args.get_or("pause", ""),
        unpause: args.get_or("unpause", ""),
        time_skipping_config: None,
    }
}

/// `create_schedule ID request=` with a definition and a patch
pub(super) fn create(script: &mut Script, args: &Args) {
    let request = wire::CreateScheduleRequest {
        namespace: "default".to_owned(),
        schedule_id: args.name_or("every"),
        schedule: Some(definition(args)),
        initial_patch: Some(patch(script, args)),
        request_id: args.get_or("request", "create"),
        ..wire::CreateScheduleRequest::default()
    };
    match script.apply(Mutation::CreateSchedule(request.into())) {
        Some(Reply::ScheduleCreated { conflict_token }) => {
            script.say(format!("conflict token {conflict_token}"));
        }
        Some(other) => panic!("{other:?}"),
        None => {}
    }
}

/// `update_schedule ID request= token=` with a definition
pub(super) fn update(script: &mut Script, args: &Args) {
    let request = wire::UpdateScheduleRequest {
        namespace: "default".to_owned(),
        schedule_id: args.name_or("every"),
        schedule: Some(definition(args)),
        request_id: args.get_or("request", ""),
        conflict_token: match args.number("token") {
            0 => Default::default(),
            token => conflict_token(token),
        },
        ..wire::UpdateScheduleRequest::default()
    };
    script.apply(Mutation::UpdateSchedule(request.into()));
}

/// `patch_schedule ID request=` with a patch
pub(super) fn change(script: &mut Script, args: &Args) {
    let request = wire::PatchScheduleRequest {
        namespace: "default".to_owned(),
        schedule_id: args.name_or("every"),
        patch: Some(patch(script, args)),
        request_id: args.get_or("request", ""),
        ..wire::PatchScheduleRequest::default()
    };
    script.apply(Mutation::PatchSchedule(request.into()));
}

/// `delete_schedule ID`
pub(super) fn delete(script: &mut Script, args: &Args) {
    let request = wire::DeleteScheduleRequest {
        namespace: "default".to_owned(),
        schedule_id: args.name_or("every"),
        ..wire::DeleteScheduleRequest::default()
    };
    script.apply(Mutation::DeleteSchedule(request.into()));
}

/// `describe_schedule ID`
pub(super) fn describe(script: &mut Script, args: &Args) {
    let (memory, id) = (&script.world.memory, args.name_or("every"));
    let default = read::namespace::by_name(memory, "default").unwrap();
    let namespace = default.map_or(NamespaceNumber(0), |namespace| namespace.number);
    let found = read::schedule::resolve_schedule(memory, namespace, &id, NOT_FOUND).unwrap();
    let stored = match found {
        Ok(stored) => stored,
        Err(refusal) => return script.say(refusal.to_string()),
    };
    let described = read::schedule::describe(memory, &stored, script.world.now).unwrap();
    let (info, schedule) = (described.info.unwrap(), described.schedule.unwrap());
    let state = schedule.state.unwrap();
    let paused = if state.paused { "paused" } else { "active" };
    let mut text = format!("{paused}, {} actions", info.action_count);
    for (count, name) in [
        (info.missed_catchup_window, "missed"),
        (info.overlap_skipped, "skipped"),
        (info.buffer_dropped, "dropped"),
        (info.buffer_size, "waiting"),
        (state.remaining_actions, "remaining"),
    ] {
        if count > 0 {
            text.push_str(&format!(", {count} {name}"));
        }
    }
    if !state.notes.is_empty() {
        text.push_str(&format!(", notes {:?}", state.notes));
    }
    let clock = |at: &Option<prost_types::Timestamp>| {
        script.clock(Timestamp::from_proto(at.as_ref().unwrap()))
    };
    let mut lines = vec![text];
    for action in &info.recent_actions {
        let status = WorkflowExecutionStatus::try_from(action.start_workflow_status).unwrap();
        let workflow = action.start_workflow_result.clone().unwrap().workflow_id;
        let (due, started) = (clock(&action.schedule_time), clock(&action.actual_time));
        lines.push(format!(
            "{workflow}, due {due}, started {started}, {status:?}"
        ));
    }
    for running in &info.running_workflows {
        lines.push(format!("{} runs", running.workflow_id));
    }
    let future = info.future_action_times.iter().take(3);
    let future: Vec<String> = future.map(|at| clock(&Some(*at))).collect();
    lines.push(format!("next {}", future.join(", ")));
    script.say(lines.join("\n"));
}

/// `last_result ID`: prints the last result and failure that the newest run of a workflow got at
/// its start.
pub(super) fn last_result(script: &mut Script, args: &Args) {
    let id = args.name_or("");
    let runs = script.world.runs();
    let run = runs.iter().rev().find(|run| run.run.id == id);
    let run = run.unwrap_or_else(|| panic!("no workflow {id}"));
    let result = run.last_completion_result.as_ref();
    let result = payloads_text(result.map(|result| &result.0));
    let failure = run.continued_failure.as_ref();
    let failure = failure.map_or("", |failure| &failure.message);
    script.say(format!("result {result}, failure {failure:?}"));
}
