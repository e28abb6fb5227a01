//! Verbs for Nexus: they play the operator of endpoints, the leader that makes calls, and handlers.

use super::event_text::{Line, failure_text};
use super::{Args, Script, payload, payloads_text};
use steadfast_engine::event::Attributes;
use steadfast_engine::nexus::endpoint;
use steadfast_engine::outgoing::{
    self, CALLBACK_TOKEN_HEADER, Call, CallKind, CallOutcome, CallRequest, CallbackToken,
    Completion, CompletionOutcome, ReadyCall, Target,
};
use steadfast_engine::proto::Proto;
use steadfast_engine::{Mutation, Record, Reply, Timestamp, read};
use steadfast_proto::temporal::command::v1 as commands;
use steadfast_proto::temporal::command::v1::command::Attributes as Command;
use steadfast_proto::temporal::common::v1::{Link, Payload, Payloads};
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::nexus::v1::endpoint_target::{External, Variant, Worker};
use steadfast_proto::temporal::nexus::v1::{EndpointSpec, EndpointTarget, request};

pub(super) fn step(script: &mut Script, args: &Args) {
    match args.verb.as_str() {
        "create_endpoint" | "update_endpoint" | "delete_endpoint" => change_endpoint(script, args),
        "nexus_calls" => calls(script),
        "nexus_answer" => answer(script, args),
        "nexus_complete" => complete(script, args),
        "nexus_pending" => pending(script, args),
        other => panic!("{}: unknown verb {other}", args.context),
    }
}

/// Reads a text; `x:N` stands for N bytes.
fn text(args: &Args, key: &str, default: &str) -> String {
    let text = args.get_or(key, default);
    let long = text.strip_prefix("x:");
    long.map_or(text.clone(), |bytes| "x".repeat(bytes.parse().unwrap()))
}

fn payload_text(payload: Option<&Payload>) -> String {
    let payloads = payload.cloned().into_iter().collect();
    payloads_text(Some(&Payloads { payloads }))
}

fn spec(args: &Args, name: String) -> Proto<EndpointSpec> {
    let worker = Worker {
        namespace: args.get_or("namespace", "default"),
        task_queue: args.get_or("queue", "handlers"),
    };
    let external = args.get("url").map(|url| External { url });
    let variant = Some(external.map_or(Variant::Worker(worker), Variant::External));
    Proto(EndpointSpec {
        name,
        description: None,
        target: Some(EndpointTarget { variant }),
    })
}

/// `create_endpoint`, `update_endpoint` and `delete_endpoint`, each `[NAME] namespace= queue= url=`.
/// An update also has `name=` and `version=`.
fn change_endpoint(script: &mut Script, args: &Args) {
    let name = args.name_or("shop");
    let id = endpoint::id_of(&script.world.memory, &name).unwrap();
    let id = id.unwrap_or_else(|| "unknown".to_owned());
    let mutation = match args.verb.as_str() {
        "create_endpoint" => Mutation::CreateNexusEndpoint(spec(args, name)),
        "update_endpoint" => Mutation::UpdateNexusEndpoint {
            id,
            version: args.number("version"),
            spec: spec(args, args.get_or("name", &name)),
        },
        _ => Mutation::DeleteNexusEndpoint { id },
    };
    if let Some(Reply::NexusEndpoint(endpoint)) = script.apply(mutation) {
        script.say(format!("version {}", endpoint.version));
    }
}

/// The commands `schedule_nexus [ENDPOINT]` and `cancel_nexus event=`.
pub(super) fn command(args: &Args) -> (CommandType, Command) {
    if args.verb == "cancel_nexus" {
        let scheduled_event_id = args.number("event");
        let cancel = commands::RequestCancelNexusOperationCommandAttributes { scheduled_event_id };
        let command = Command::RequestCancelNexusOperationCommandAttributes(cancel);
        return (CommandType::RequestCancelNexusOperation, command);
    }
    let header = args.get("header").map(|key| (key, text(args, "value", "")));
    let schedule = commands::ScheduleNexusOperationCommandAttributes {
        endpoint: args.name_or("shop"),
        service: text(args, "service", "orders"),
        operation: text(args, "operation", "ship"),
        input: args.get("input").map(|input| payload(&input)),
        nexus_header: header.into_iter().collect(),
        schedule_to_close_timeout: args.span("schedule_to_close"),
        schedule_to_start_timeout: args.span("schedule_to_start"),
        start_to_close_timeout: args.span("start_to_close"),
    };
    let command = Command::ScheduleNexusOperationCommandAttributes(schedule);
    (CommandType::ScheduleNexusOperation, command)
}

fn ready_calls(script: &Script) -> Vec<(ReadyCall, Option<Call>)> {
    let memory = &script.world.memory;
    let ready = memory.0.values().filter_map(|record| match &**record {
        Record::ReadyCall(ready) if ready.call.kind != CallKind::Callback => Some(ready),
        _ => None,
    });
    let load = |ready: &ReadyCall| outgoing::load(memory, &ready.call, script.world.now).unwrap();
    ready.map(|ready| (ready.clone(), load(ready))).collect()
}

/// `nexus_calls`: prints the calls that the leader would make, and keeps their callback tokens.
fn calls(script: &mut Script) {
    let calls = ready_calls(script);
    if calls.is_empty() {
        script.say("none");
    }
    for (ready, call) in calls {
        let (kind, event) = (ready.call.kind, ready.call.subject);
        let Some(call) = call else {
            script.say(format!("{kind:?} {event} is not needed"));
            continue;
        };
        let CallRequest::Nexus(request) = call.request else {
            panic!("{call:?}")
        };
        let detail = match request.variant.unwrap() {
            request::Variant::StartOperation(start) => {
                let token = CallbackToken::from_text(&start.callback_header[CALLBACK_TOKEN_HEADER]);
                let token = token.unwrap();
                let known = script.callback_tokens.entry(event).or_insert(token);
                let same = known.request_id == start.request_id;
                let input = payload_text(start.payload.as_ref());
                format!("input {input}, first request id: {same}")
            }
            request::Variant::CancelOperation(cancel) => {
                format!("token {}", cancel.operation_token)
            }
        };
        let target = match call.target {
            Target::Worker { queue, .. } => queue,
            Target::Url(url) => url,
            Target::Missing => "nobody".to_owned(),
        };
        let (endpoint, header, attempt) = (request.endpoint, request.header, call.attempt);
        script.say(format!(
            "{kind:?} {event} through {endpoint} to {target}, after {attempt} attempts, {detail}, {header:?}"
        ));
    }
}

fn failure(args: &Args) -> Proto<Failure> {
    Proto(Failure {
        message: text(args, "message", "no"),
        ..Failure::default()
    })
}

fn links(args: &Args) -> Vec<Proto<Link>> {
    vec![Proto(Link::default()); args.number("links")]
}

/// `nexus_answer OUTCOME event=`: records the outcome of the ready call of an operation.
fn answer(script: &mut Script, args: &Args) {
    let word = args.name_or("");
    let outcome = match word.as_str() {
        "result" => CallOutcome::Completed {
            result: args.get("result").map(|result| Proto(payload(&result))),
            links: links(args),
        },
        "started" => CallOutcome::Started {
            token: text(args, "token", "t"),
            links: links(args),
        },
        "failed" | "canceled" => CallOutcome::Unsuccessful {
            canceled: word == "canceled",
            failure: failure(args),
        },
        "error" | "refused" => CallOutcome::Error {
            failure: failure(args),
            retryable: word == "error",
        },
        "accepted" => CallOutcome::Accepted,
        other => panic!("unknown outcome {other}"),
    };
    let event: i64 = args.number("event");
    let mut calls = ready_calls(script).into_iter();
    let Some((ready, Some(call))) = calls.find(|(ready, _)| ready.call.subject == event) else {
        return script.say("no call is ready");
    };
    script.apply(Mutation::RecordCallOutcome {
        ready,
        attempt: call.attempt,
        outcome,
    });
}

/// `nexus_complete [failed|canceled] event= result= token= request_id= age=`, with the first token
/// that `nexus_calls` has seen.
fn complete(script: &mut Script, args: &Args) {
    let mut token = script.callback_tokens[&args.number("event")].clone();
    token.request_id = args.get_or("request_id", &token.request_id);
    let outcome = match args.name_or("").as_str() {
        "failed" => CompletionOutcome::Failed(failure(args)),
        "canceled" => CompletionOutcome::Canceled(failure(args)),
        _ => CompletionOutcome::Succeeded(args.get("result").map(|it| Proto(payload(&it)))),
    };
    let began =
        |age: prost_types::Duration| Timestamp(script.world.now.0 - age.seconds * 1_000_000_000);
    let completion = Completion {
        outcome,
        operation_token: text(args, "token", ""),
        start_time: args.span("age").map(began),
        close_time: None,
        links: links(args),
        headers: [].into(),
    };
    script.apply(Mutation::CompleteNexusOperation { token, completion });
}

/// `nexus_pending [ID]`: prints the operations in the description of the newest run.
fn pending(script: &mut Script, args: &Args) {
    let mut runs = script.world.runs().into_iter();
    let run = runs.rfind(|run| run.run.id == args.name_or("wf")).unwrap();
    let described = read::describe::workflow_execution(&script.world.memory, &run, String::new());
    let operations = described.unwrap().pending_nexus_operations;
    if operations.is_empty() {
        script.say("none");
    }
    for it in operations {
        let failure = failure_text(it.last_attempt_failure.as_ref());
        let (event, state, attempt) = (it.scheduled_event_id, it.state(), it.attempt);
        script.say(format!("{event} {state:?} after {attempt} attempts {failure}").trim_end());
        if let Some(cancel) = it.cancellation_info {
            let (state, attempt) = (cancel.state(), cancel.attempt);
            script.say(format!("  cancel {state:?} after {attempt} attempts"));
        }
    }
}

/// Formats the events of operations; returns the line unchanged for other events.
pub(super) fn event_line(line: Line, event: &HistoryEvent) -> Line {
    let of = |line: Line, scheduled: i64| {
        let links = i64::try_from(event.links.len()).unwrap();
        line.number("scheduled", scheduled)
            .number("links", links)
            .number("may_ignore", event.worker_may_ignore)
    };
    match event.attributes.as_ref().unwrap() {
        Attributes::NexusOperationScheduledEventAttributes(it) => line
            .text("endpoint", &it.endpoint)
            .span("schedule_to_close", it.schedule_to_close_timeout.as_ref())
            .span("schedule_to_start", it.schedule_to_start_timeout.as_ref())
            .span("start_to_close", it.start_to_close_timeout.as_ref()),
        Attributes::NexusOperationStartedEventAttributes(it) => {
            let token = format!("{:.20}", it.operation_token);
            of(line, it.scheduled_event_id).text("token", &token)
        }
        Attributes::NexusOperationCompletedEventAttributes(it) => {
            of(line, it.scheduled_event_id).text("result", &payload_text(it.result.as_ref()))
        }
        Attributes::NexusOperationFailedEventAttributes(it) => {
            of(line, it.scheduled_event_id).failure("failure", it.failure.as_ref())
        }
        Attributes::NexusOperationCanceledEventAttributes(it) => {
            of(line, it.scheduled_event_id).failure("failure", it.failure.as_ref())
        }
        Attributes::NexusOperationTimedOutEventAttributes(it) => {
            of(line, it.scheduled_event_id).failure("failure", it.failure.as_ref())
        }
        Attributes::NexusOperationCancelRequestedEventAttributes(it) => {
            of(line, it.scheduled_event_id)
        }
        Attributes::NexusOperationCancelRequestCompletedEventAttributes(it) => {
            of(line, it.scheduled_event_id).number("requested", it.requested_event_id)
        }
        Attributes::NexusOperationCancelRequestFailedEventAttributes(it) => {
            of(line, it.scheduled_event_id)
                .number("requested", it.requested_event_id)
                .failure("failure", it.failure.as_ref())
        }
        _ => line,
    }
}
