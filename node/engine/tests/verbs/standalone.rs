//! Verbs for standalone activities, and for operators' calls for any activity.

use super::event_text::failure_text;
use super::workflow::{nexus_context, say_nexus_context};
use super::{Args, Script, payloads_text};
use steadfast_engine::Reply;
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::mutation::{
    ActivityOperation, ActivitySelection, ExecutionTarget, Mutation, SelectedActivities,
};
use steadfast_engine::read;
use steadfast_engine::time::Span;
use steadfast_proto::temporal::activity::v1::{ActivityOptions, activity_execution_outcome::Value};
use steadfast_proto::temporal::common::v1::{ActivityType, OnConflictOptions, RetryPolicy};
use steadfast_proto::temporal::enums::v1::PendingActivityState;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// `start_activity ID queue= request= reuse= conflict= delay= attempts= first_retry= callback=
/// nexus= [attach] [eager]` and time-outs
pub(super) fn start(script: &mut Script, args: &Args) {
    let request = wire::StartActivityExecutionRequest {
        namespace: "default".to_owned(),
        activity_id: args.name_or("act"),
        activity_type: Some(ActivityType {
            name: args.get_or("type", "lone"),
        }),
        task_queue: Some(TaskQueue {
            name: args.get_or("queue", "q"),
            ..TaskQueue::default()
        }),
        request_id: args.get_or("request", ""),
        id_reuse_policy: args.number("reuse"),
        id_conflict_policy: args.number("conflict"),
        start_delay: args.span("delay"),
        start_to_close_timeout: args.span("start_to_close"),
        schedule_to_close_timeout: args.span("schedule_to_close"),
        schedule_to_start_timeout: args.span("schedule_to_start"),
        heartbeat_timeout: args.span("heartbeat"),
        retry_policy: Some(RetryPolicy {
            maximum_attempts: args.number("attempts"),
            initial_interval: args.span("first_retry"),
            ..RetryPolicy::default()
        }),
        completion_callbacks: super::callback::given(args),
        on_conflict_options: args.has("attach").then_some(OnConflictOptions {
            attach_request_id: true,
            attach_completion_callbacks: true,
            attach_links: true,
        }),
        request_eager_execution: args.has("eager"),
        propagated_nexus_serialization_context: nexus_context(args),
        ..wire::StartActivityExecutionRequest::default()
    };
    match script.apply(Mutation::StartActivityExecution(request.into())) {
        Some(Reply::ActivityStarted {
            started,
            eager_task,
            ..
        }) => {
            script.say(format!("started={started}"));
            if let Some(task) = eager_task {
                let text = script.save_task(&task, "");
                script.say(format!("eager: {text}"));
            }
        }
        Some(other) => panic!("{other:?}"),
        None => {}
    }
}

/// `cancel_standalone ID request= reason=`
pub(super) fn cancel(script: &mut Script, args: &Args) {
    let request = wire::RequestCancelActivityExecutionRequest {
        namespace: "default".to_owned(),
        activity_id: args.name_or("act"),
        request_id: args.get_or("request", "c"),
        identity: "canceller".to_owned(),
        reason: args.get_or("reason", ""),
        ..wire::RequestCancelActivityExecutionRequest::default()
    };
    script.apply(Mutation::RequestCancelActivityExecution(request.into()));
}

/// `terminate_standalone ID request= reason=`
pub(super) fn terminate(script: &mut Script, args: &Args) {
    let request = wire::TerminateActivityExecutionRequest {
        namespace: "default".to_owned(),
        activity_id: args.name_or("act"),
        request_id: args.get_or("request", "t"),
        identity: "operator".to_owned(),
        reason: args.get_or("reason", ""),
        ..wire::TerminateActivityExecutionRequest::default()
    };
    script.apply(Mutation::TerminateActivityExecution(request.into()));
}

/// `delete_standalone ID`
pub(super) fn delete(script: &mut Script, args: &Args) {
    let request = wire::DeleteActivityExecutionRequest {
        namespace: "default".to_owned(),
        activity_id: args.name_or("act"),
        ..wire::DeleteActivityExecutionRequest::default()
    };
    script.apply(Mutation::DeleteActivityExecution(request.into()));
}

/// `operate pause|unpause|reset|update|restore ID workflow=` and the options of the operation.
/// Without `workflow`, the activity is a standalone one. Without an id, all activities of the
/// workflow are meant.
pub(super) fn operate(script: &mut Script, args: &Args) {
    let (verb, id) = (args.name_or(""), args.word(1));
    let selection = match args.get("workflow") {
        Some(workflow_id) => ActivitySelection::Workflow {
            execution: ExecutionTarget {
                namespace: "default".to_owned(),
                workflow_id,
                run_id: String::new(),
            },
            activities: match args.get("type") {
                Some(name) => SelectedActivities::Type(name),
                None => id.map_or(SelectedActivities::All, SelectedActivities::Id),
            },
        },
        None => ActivitySelection::Standalone {
            namespace: "default".to_owned(),
            activity_id: id.unwrap_or_else(|| "act".to_owned()),
            run_id: String::new(),
        },
    };
    let jitter = Span::from_proto(args.span("jitter").as_ref());
    let operation = match verb.as_str() {
        "pause" => ActivityOperation::Pause {
            identity: "operator".to_owned(),
            reason: args.get_or("reason", ""),
            request_id: args.get_or("request", "p"),
        },
        "unpause" => ActivityOperation::Unpause {
            reset_attempts: args.has("reset_attempts"),
            reset_heartbeat: args.has("reset_heartbeat"),
            jitter,
        },
        "reset" => ActivityOperation::Reset {
            keep_paused: args.has("keep_paused"),
            reset_heartbeat: args.has("reset_heartbeat"),
            restore_original_options: args.has("restore"),
            jitter,
        },
        "update" | "restore" => update(args, verb == "restore"),
        other => panic!("unknown operation {other}"),
    };
    let mutation = match args.get("request") {
        Some(request_id) => Mutation::OperateActivitiesOnce {
            request_id,
            selection,
            operation,
        },
        None => Mutation::OperateActivities {
            selection,
            operation,
        },
    };
    match script.apply(mutation) {
        Some(Reply::ActivityOptions(options)) => {
            let seconds = |duration: Option<prost_types::Duration>| {
                duration.map_or(0, |duration| duration.seconds)
            };
            let queue = options.task_queue.unwrap_or_default().name;
            script.say(format!(
                "options: queue {queue}, start-to-close {} s, schedule-to-close {} s, start delay {} s",
                seconds(options.start_to_close_timeout),
                seconds(options.schedule_to_close_timeout),
                seconds(options.start_delay),
            ));
        }
        Some(Reply::Done) | None => {}
        Some(other) => panic!("{other:?}"),
    }
}

fn update(args: &Args, restore_original: bool) -> ActivityOperation {
    let options = ActivityOptions {
        task_queue: args.get("queue").map(|name| TaskQueue {
            name,
            ..TaskQueue::default()
        }),
        start_to_close_timeout: args.span("start_to_close"),
        schedule_to_close_timeout: args.span("schedule_to_close"),
        start_delay: args.span("delay"),
        retry_policy: args.span("first_retry").map(|interval| RetryPolicy {
            initial_interval: Some(interval),
            ..RetryPolicy::default()
        }),
        ..ActivityOptions::default()
    };
    let paths = args.get_or("mask", "");
    ActivityOperation::UpdateOptions {
        options: Box::new(options.into()),
        paths: paths
            .split(',')
            .filter(|path| !path.is_empty())
            .map(str::to_owned)
            .collect(),
        restore_original,
    }
}

/// `describe_standalone ID [details]`
pub(super) fn describe(script: &mut Script, args: &Args) {
    let (memory, id) = (&script.world.memory, args.name_or("act"));
    let default = read::namespace::by_name(memory, "default").unwrap();
    let namespace = default.map_or(NamespaceNumber(0), |namespace| namespace.number);
    let run = match read::activity::resolve_activity(memory, namespace, &id, "").unwrap() {
        Ok(run) => run,
        Err(refusal) => return script.say(refusal.to_string()),
    };
    let attempts = read::activity::attempts(memory, &run).unwrap();
    let info = read::activity::execution_info(&run, &attempts);
    let listed = read::activity::list_info(&run, &attempts);
    assert_eq!(
        listed.state_transition_count > 0,
        listed.close_time.is_some(),
        "a list counts the transitions of closed activities only"
    );
    let status = read::activity::status_name(info.status);
    let state = match info.run_state() {
        PendingActivityState::Unspecified => String::new(),
        state => format!(", {state:?}"),
    };
    let mut text = format!("{status}{state}, attempt {}", info.attempt);
    if info.eager_execution_accepted {
        text.push_str(", began eagerly");
    }
    if info.total_heartbeat_count > 0 {
        text.push_str(&format!(", {} heartbeats", info.total_heartbeat_count));
    }
    if args.has("details") {
        let (completed, reason) = (
            info.last_attempt_complete_time.is_some(),
            &info.canceled_reason,
        );
        text.push_str(&format!(
            ", attempt completed={completed}, cancel reason {reason:?}"
        ));
    }
    if let Some(failure) = &info.last_failure {
        text.push_str(&format!(", last failure {}", failure_text(Some(failure))));
    }
    if let Some(outcome) = read::activity::outcome(&run) {
        text.push_str(&match &outcome.value {
            Some(Value::Result(result)) => format!(", result {}", payloads_text(Some(result))),
            Some(Value::Failure(failure)) => format!(
                ", failure {}, {:?}",
                failure_text(Some(failure)),
                outcome.retry_state()
            ),
            None => ", no outcome".to_owned(),
        });
    }
    script.say(text);
    say_nexus_context(script, info.propagated_nexus_serialization_context);
}
