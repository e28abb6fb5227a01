//! Answers one HTTP request: finds its RPC, encodes the request, calls, and writes the answer.

use crate::call::Call;
use crate::client::{Client, Stack};
use crate::format::Format;
use crate::from_json::{Encoder, ReadError};
use crate::json_text::Json;
use crate::payload::Payloads;
use crate::room::{Room, discard};
use crate::routes::Route;
use crate::to_json::to_text;
use crate::{parameters, status};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use http::request::Parts;
use http::{Method, StatusCode, Uri, header};
use std::sync::Arc;
use tonic::Status;

const NEEDS_JSON: &str = "send the header Content-Type: application/json";

#[derive(Debug, Clone)]
pub(crate) struct Gateway {
    pub(crate) stack: Stack,
    pub(crate) room: Arc<Room>,
}

pub(crate) async fn serve(State(gateway): State<Gateway>, request: Request) -> Response {
    let (head, mut body) = request.into_parts();
    let response = answer_request(&gateway, &head, &mut body).await;
    discard(body).await;
    response
}

async fn answer_request(gateway: &Gateway, head: &Parts, body: &mut Body) -> Response {
    let format = Format::of_answer(head);
    let route = match Route::find(&head.method, head.uri.path()) {
        Ok(route) => route,
        Err(status) => return refuse(&status, format),
    };
    let payloads = match Format::of_body(head) {
        Some(format) => format.payloads,
        None if head.method == Method::GET => Payloads::Short,
        None => {
            let refusal = refuse(&Status::invalid_argument(NEEDS_JSON), format);
            return (StatusCode::UNSUPPORTED_MEDIA_TYPE, refusal).into_response();
        }
    };
    let outcome = gateway.call(route, head, body, payloads).await;
    let answer = gateway.answer(route, outcome, format).await;
    answer.unwrap_or_else(|status| refuse(&status, format))
}

impl Gateway {
    async fn call(
        &self,
        route: &'static Route,
        head: &Parts,
        body: &mut Body,
        payloads: Payloads,
    ) -> Result<Bytes, Status> {
        let call = Call::new(&head.headers)?;
        let (client, uri) = (Client::new(self.stack.clone(), head), head.uri.clone());
        let body = self.room.receive_from(&client, head, body).await?;
        let bytes = body.len() + uri.path_and_query().map_or(0, |it| it.as_str().len());
        let work = move || encode(route, &uri, &body, payloads);
        let message = self.room.convert(bytes, work).await?;
        let message = message.map_err(|error| Status::invalid_argument(error.to_string()))?;
        call.send(client, &route.grpc_path(), message).await
    }

    async fn answer(
        &self,
        route: &'static Route,
        outcome: Result<Bytes, Status>,
        format: Format,
    ) -> Result<Response, Status> {
        let (code, bytes) = match &outcome {
            Ok(message) => (StatusCode::OK, message.len()),
            Err(error) => {
                let bytes = error.message().len() + error.details().len();
                (status::http_code(error.code()), bytes)
            }
        };
        let room = self.room.clone();
        let work = move || {
            let compact = match outcome {
                Ok(message) => to_text(
                    route.method().output().full_name(),
                    &message,
                    format.payloads,
                )
                .map_err(|error| Status::internal(error.to_string()))?,
                Err(error) => status::to_json(&error, format.payloads),
            };
            room.hold(format.lay_out(compact))
        };
        Ok(respond(code, self.room.convert(bytes, work).await??))
    }
}

/// The path comes last, so that it decides over the body and the query.
fn encode(route: &Route, uri: &Uri, body: &[u8], payloads: Payloads) -> Result<Vec<u8>, ReadError> {
    let request = route.method().input();
    let mut message = match route.has_body {
        true if body.trim_ascii().is_empty() => Vec::new(),
        true => Encoder::new(payloads).message(&request, Json::parse(body)?)?,
        false => parameters::query(&request, uri.query().unwrap_or_default())?,
    };
    for (name, segment) in route.variables(uri.path()) {
        message.extend(parameters::variable(&request, name, segment)?);
    }
    Ok(message)
}

/// Answers with an error of the gateway itself. It is short and has no details.
fn refuse(error: &Status, format: Format) -> Response {
    let json = format.lay_out(status::to_json(error, format.payloads));
    respond(status::http_code(error.code()), json.into())
}

fn respond(code: StatusCode, json: Bytes) -> Response {
    let headers = [
        (header::CONTENT_TYPE, "application/json"),
        // Users' text must not become a page or a script.
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    (code, headers, json).into_response()
}
