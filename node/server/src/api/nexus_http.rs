//! The calls behind the HTTP routes of Nexus. They run on the leader, after the layers.

mod server;

pub(super) use server::NexusServer;

use super::call::Call;
use super::route::Route;
use super::stack::{caller_of, route_of};
use super::status::{convert_fault, convert_unavailable, invalid, not_found};
use super::{Api, RequiredState, validate};
use crate::leader::nexus_tasks::{self, NoAnswer};
use crate::leader::outgoing::http::from_http;
use crate::shard::{Class, Unavailable, View};
use prost::Message as _;
use std::time::Duration;
use steadfast_engine::id::{NamespaceNumber, QueueKey, TaskKind};
use steadfast_engine::import::callback_token;
use steadfast_engine::nexus::endpoint;
use steadfast_engine::outgoing::{CALLBACK_TOKEN_HEADER, CallbackToken};
use steadfast_engine::read::namespace;
use steadfast_engine::rules::Rule;
use steadfast_engine::{Fault, Mutation};
use steadfast_gateway::Room;
use steadfast_nexus::answer::Answer;
use steadfast_nexus::completion::{Completion, Outcome};
use steadfast_nexus::message::Message;
use steadfast_nexus::request;
use steadfast_nexus::route::Call as HttpCall;
use steadfast_proto::temporal::nexus::v1::endpoint_target::Variant as Target;
use steadfast_proto::temporal::nexus::v1::request::Variant;
use tonic::{Request, Status};

/// The leader reports a time-out this much earlier, so that a follower can still pass it on.
const ANSWER_AHEAD: Duration = Duration::from_millis(100);
/// The headers in which a caller can send a credential for this node.
const CREDENTIALS: [&str; 3] = [
    "authorization",
    "authorization-extras",
    "grpc-metadata-authorization*",
];

/// Returns what a call is about, as far as this node's state tells. The layers check the caller's
/// roles and the rate limits for this namespace.
pub(super) fn route(api: &Api, request: &[u8]) -> Route {
    let call = HttpCall::decode(request).unwrap_or_default();
    let view = api.shard.view();
    let (number, id) = match &call.operation {
        Some(operation) => {
            let found = endpoint::by_id(&view, &call.endpoint_id).ok().flatten();
            let id = format!("{}/{}", operation.service, operation.name);
            (found.and_then(|endpoint| endpoint.namespace), id)
        }
        None => match call
            .message()
            .and_then(|message| token_of(&view, &message).ok()?)
        {
            Some(token) => (Some(token.run.namespace), token.run.id),
            None => (None, String::new()),
        },
    };
    let implied = number.and_then(|number| namespace::by_number(&view, number).ok()?);
    let namespace = match implied {
        Some(implied) if call.namespace.is_empty() => implied.name.clone(),
        Some(_) | None => call.namespace,
    };
    let worker = String::new();
    Route {
        namespace,
        id,
        worker,
    }
}

fn token_of(view: &View, message: &Message) -> Result<Option<CallbackToken>, Fault> {
    callback_token(view, message.header(CALLBACK_TOKEN_HEADER))
}

fn to_status(fault: Fault) -> Status {
    convert_fault(&fault)
}

fn message_of(call: &HttpCall) -> Result<Message, Status> {
    call.message().ok_or_else(|| invalid("malformed headers"))
}

/// Returns the namespace for which the layers have admitted a call.
async fn admitted(
    api: &Api,
    request: &Request<HttpCall>,
) -> Result<(String, NamespaceNumber), Status> {
    let name = route_of(request).map_or("", |route| &route.namespace);
    if name.is_empty() {
        // The leader's state was behind when the layers read it.
        return Err(Status::unavailable("the cluster has changed; try again"));
    }
    match api.namespace(name, RequiredState::Open).await {
        Ok(found) => Ok((found.name.clone(), found.number)),
        Err(status) if status.code() == tonic::Code::NotFound => {
            Err(not_found(format!("namespace not found: {name:?}")))
        }
        Err(status) => Err(status),
    }
}

/// Returns the queue of a start or a cancellation, its namespace's name, and its endpoint's name.
async fn target(
    api: &Api,
    view: &View,
    request: &Request<HttpCall>,
) -> Result<(QueueKey, String, String), Status> {
    let call = request.get_ref();
    if call.endpoint_id.is_empty() {
        let (name, number) = admitted(api, request).await?;
        validate::task_queue_name(&call.task_queue, &api.limits()?)?;
        let queue = QueueKey::new(number, TaskKind::Nexus, &call.task_queue);
        return Ok((queue, name, String::new()));
    }
    let found = endpoint::by_id(view, &call.endpoint_id).map_err(to_status)?;
    let found = found.ok_or_else(|| not_found("nexus endpoint not found"))?;
    let Some(Target::Worker(worker)) = found.target() else {
        return Err(invalid("invalid endpoint target"));
    };
    let (name, number) = admitted(api, request).await?;
    if found.namespace != Some(number) {
        return Err(Status::unavailable("the endpoint has changed; try again"));
    }
    let queue = QueueKey::new(number, TaskKind::Nexus, &worker.task_queue);
    Ok((queue, name, found.spec.name.clone()))
}

/// Gives a start or a cancellation to a worker, and returns the worker's answer.
async fn dispatch(api: &Api, room: &Room, request: Request<HttpCall>) -> Result<Answer, Status> {
    api.require_rule(Rule::Nexus)?;
    let (call, view) = (request.get_ref(), api.read().await?);
    let (queue, namespace, endpoint) = target(api, &view, &request).await?;
    let hidden = namespace::setting(&view, "frontend.nexusRequestHeadersBlacklist");
    let hidden = hidden.map_err(to_status)?.map(serde_json::from_value);
    let mut hidden: Vec<String> = hidden.and_then(Result::ok).unwrap_or_default();
    drop(view);
    if caller_of(&request).is_some() {
        // With the caller's key, the worker could act in the caller's name.
        hidden.extend(CREDENTIALS.map(str::to_owned));
    }
    let (message, limits) = (message_of(call)?, api.limits_in(&namespace)?);
    let too_large = || invalid("input exceeds size limit");
    if message.body.len() as u64 > limits.blob_bytes_max {
        return Err(too_large());
    }
    let operation = call.operation.as_ref();
    let operation = operation.ok_or_else(|| invalid("the operation is not set"))?;
    let mut task = request::read(operation, &message, &hidden).map_err(invalid)?;
    if let Some(Variant::StartOperation(start)) = &mut task.variant {
        if validate::is_blob_over(start.payload.as_ref(), &limits) {
            return Err(too_large());
        }
        if start.request_id.is_empty() {
            start.request_id = api.uuid();
        }
    }
    task.endpoint = endpoint;
    let deadline = Call::of(&request).query_deadline() - ANSWER_AHEAD;
    task.scheduled_time = Some(api.shard.known_time().to_proto());
    let answer = match nexus_tasks::dispatch(&api.shard, queue, task, deadline).await {
        Ok(answer) => answer,
        Err(NoAnswer::NotTaken | NoAnswer::TimedOut) => {
            return Err(Status::deadline_exceeded("upstream timeout"));
        }
        // A worker may have the task. So only the caller, with its request id, may send it again.
        Err(NoAnswer::Unavailable(Unavailable::NotLeader)) => {
            return Err(convert_unavailable(Unavailable::Unknown));
        }
        Err(NoAnswer::Unavailable(why)) => return Err(convert_unavailable(why)),
    };
    let bytes = match &answer {
        Ok(response) => response.encoded_len(),
        Err(failure) => failure.encoded_len(),
    };
    let knows_failures = request::knows_failures(&message);
    room.convert(bytes, move || Answer::of_worker(&answer, knows_failures))
        .await
}

/// Ends an operation with the completion that its handler sends.
async fn complete(api: &Api, room: &Room, request: Request<HttpCall>) -> Result<Answer, Status> {
    api.require_rule(Rule::Nexus)?;
    let message = message_of(request.get_ref())?;
    let view = api.read().await?;
    let token = token_of(&view, &message).map_err(to_status)?;
    let token = token.ok_or_else(|| invalid("invalid callback token"))?;
    let owner = namespace::by_number(&view, token.run.namespace);
    drop(view);
    if owner.map_err(to_status)?.is_none() {
        return Err(not_found("operation not found"));
    }
    let (namespace, number) = admitted(api, &request).await?;
    if token.run.namespace != number {
        return Err(invalid("invalid callback token"));
    }
    let (limits, bytes) = (api.limits_in(&namespace)?, message.body.len());
    let too_large = || invalid("result exceeds size limit");
    if bytes as u64 > limits.blob_bytes_max {
        return Err(too_large());
    }
    let read = room.convert(bytes, move || Completion::read(&message));
    let completion = read.await?.map_err(invalid)?;
    if let Outcome::Succeeded(result) = &completion.outcome
        && validate::is_blob_over(result.as_ref(), &limits)
    {
        return Err(too_large());
    }
    let completion = from_http(completion);
    let mutation = Mutation::CompleteNexusOperation { token, completion };
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(Answer::empty(200))
}
