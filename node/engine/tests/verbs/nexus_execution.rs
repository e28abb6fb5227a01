//! Verbs for standalone Nexus operations. Those of `nexus.rs` answer their calls, with `event=0`.

use super::event_text::failure_text;
use super::{Args, Script, payload};
use steadfast_engine::read::namespace;
use steadfast_engine::read::nexus_execution as read;
use steadfast_engine::tables::NexusOutcome;
use steadfast_engine::{Mutation, Reply};
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// `operation start|cancel|terminate|delete|describe [ID] request=`
pub(super) fn step(script: &mut Script, args: &Args) {
    let operation_id = args.word(1).unwrap_or_else(|| "op".to_owned());
    let (namespace, request_id) = ("default".to_owned(), args.get_or("request", "r"));
    let reason = args.get_or("reason", "");
    let mutation = match args.name_or("").as_str() {
        "start" => Mutation::StartNexusOperationExecution(start(args, operation_id).into()),
        "cancel" => Mutation::RequestCancelNexusOperationExecution(
            wire::RequestCancelNexusOperationExecutionRequest {
                namespace,
                operation_id,
                request_id,
                reason,
                ..Default::default()
            }
            .into(),
        ),
        "terminate" => Mutation::TerminateNexusOperationExecution(
            wire::TerminateNexusOperationExecutionRequest {
                namespace,
                operation_id,
                request_id,
                reason,
                ..Default::default()
            }
            .into(),
        ),
        "delete" => Mutation::DeleteNexusOperationExecution(
            wire::DeleteNexusOperationExecutionRequest {
                namespace,
                operation_id,
                run_id: String::new(),
            }
            .into(),
        ),
        "describe" => return describe(script, &operation_id),
        other => panic!("{}: unknown verb {other}", args.context),
    };
    if let Some(Reply::NexusOperationStarted { started, .. }) = script.apply(mutation) {
        script.say(format!("started={started}"));
    }
}

/// Also reads `endpoint= header= reuse= conflict=` and the time-outs.
fn start(args: &Args, operation_id: String) -> wire::StartNexusOperationExecutionRequest {
    let header = args.get("header").map(|key| (key, "v".to_owned()));
    wire::StartNexusOperationExecutionRequest {
        namespace: "default".to_owned(),
        operation_id,
        request_id: args.get_or("request", "r"),
        endpoint: args.get_or("endpoint", "shop"),
        service: "orders".to_owned(),
        operation: "ship".to_owned(),
        input: Some(payload("1")),
        nexus_header: header.into_iter().collect(),
        id_reuse_policy: args.number("reuse"),
        id_conflict_policy: args.number("conflict"),
        schedule_to_close_timeout: args.span("schedule_to_close"),
        start_to_close_timeout: args.span("start_to_close"),
        ..Default::default()
    }
}

fn describe(script: &mut Script, id: &str) {
    let memory = &script.world.memory;
    let default = namespace::by_name(memory, "default").unwrap().unwrap();
    let run = match read::resolve(memory, default.number, id, "").unwrap() {
        Ok(run) => run,
        Err(refusal) => return script.say(refusal.to_string()),
    };
    let operation = read::operation(memory, &run).unwrap();
    let info = read::execution_info(&run, &operation, script.world.now);
    let (status, state, attempt) = (info.status(), info.state(), info.attempt);
    let mut text = format!("{status:?}, {state:?}, attempt {attempt}");
    if let Some(cancel) = &info.cancellation_info {
        text += &format!(", cancel {:?} because {:?}", cancel.state(), cancel.reason);
    }
    match &run.outcome {
        Some(NexusOutcome::Result(result)) => text += &format!(", {:?}", result.data),
        Some(NexusOutcome::Failure(it)) => text += &format!(", {}", failure_text(Some(&it.0))),
        None => {}
    }
    script.say(text);
}
