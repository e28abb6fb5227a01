//! Sends starts, cancellations and completions to an allowed address. Follows no redirect.

use crate::address::Address;
use crate::answer::Answer;
use crate::completion::Completion;
use crate::failure::call_error;
use crate::message::{Message, REQUEST_TIMEOUT};
use crate::{escape, request};
use bytes::Bytes;
use http::HeaderValue;
use http::header::{CONTENT_TYPE, HOST, USER_AGENT};
use std::collections::BTreeMap;
use std::time::Duration;
use steadfast_gateway::Room;
use steadfast_net::http_post::{PostError, post, post_for_status};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::request::Variant;
use steadfast_proto::temporal::nexus::v1::{CancelOperationResponse, Request, Response, response};

/// Limits the body of an answer. Temporal has the same limit.
const BODY_BYTES_MAX: usize = 2 << 20;

/// Makes the HTTP calls of a node. [`crate::failure::is_retryable`] tells whether an error is final.
#[derive(Debug, Default)]
pub struct Client {
    /// Keeps the conversion of large failures off the threads of Raft and of the calls.
    room: Room,
}

/// Returns the callback URL for an external endpoint, from the template of the configuration.
pub fn callback_url(template: &str, namespace: &str, namespace_id: &str) -> Result<String, String> {
    let mut parts = template.split("{{");
    let mut url = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let (name, rest) = part.split_once("}}").unwrap_or_default();
        url += &escape(match name.trim() {
            ".NamespaceName" => namespace,
            ".NamespaceID" => namespace_id,
            _ => return Err("only {{.NamespaceName}} and {{.NamespaceID}} are known".to_owned()),
        });
        url += rest;
    }
    Ok(url)
}

impl Client {
    /// Starts or cancels an operation at an external endpoint.
    pub async fn invoke(
        &self,
        endpoint: &Address,
        request: &Request,
        limit: Duration,
    ) -> Result<Response, Failure> {
        let message = request::write(request).map_err(|why| call_error(why, false))?;
        let variant = match &request.variant {
            Some(Variant::StartOperation(start)) => {
                let callback = [("callback", start.callback.as_str())];
                let callback = &callback[..usize::from(!start.callback.is_empty())];
                let target = endpoint.target(&[&start.service, &start.operation], callback);
                let answer = send(endpoint, &target, message, limit).await?;
                let read = self.read(answer, |answer| answer.read_start()).await?;
                response::Variant::StartOperation(read.map_err(|failure| *failure)?)
            }
            Some(Variant::CancelOperation(cancel)) => {
                let target = endpoint.target(&[&cancel.service, &cancel.operation, "cancel"], &[]);
                self.check(send(endpoint, &target, message, limit).await?)
                    .await?;
                response::Variant::CancelOperation(CancelOperationResponse {})
            }
            None => return Err(call_error("the request is empty", false)),
        };
        let variant = Some(variant);
        Ok(Response { variant })
    }

    /// Delivers a completion, with the headers of its callback.
    pub async fn complete(
        &self,
        callback: &Address,
        completion: Completion,
        headers: BTreeMap<String, String>,
        limit: Duration,
    ) -> Result<(), Failure> {
        let bytes = completion.outcome.bytes_to_convert();
        let message = self.room.convert(bytes, move || completion.write(&headers));
        let message = message.await.map_err(|it| call_error(it.message(), true))?;
        let message = message.map_err(|why| call_error(why, false))?;
        let target = callback.target(&[], &[]);
        self.check(send(callback, &target, message, limit).await?)
            .await
    }

    async fn check(&self, answer: Answer) -> Result<(), Failure> {
        match answer.status {
            200..300 => Ok(()),
            _ => Err(self.read(answer, |answer| answer.read_error()).await?),
        }
    }

    async fn read<T: Send + 'static>(
        &self,
        answer: Answer,
        read: fn(&Answer) -> T,
    ) -> Result<T, Failure> {
        let bytes = answer.message.body.len();
        let read = self.room.convert(bytes, move || read(&answer)).await;
        read.map_err(|status| call_error(status.message(), true))
    }
}

/// Posts JSON that is no message of Nexus. Only the status of the answer counts, so its body is not read.
pub async fn post_json(
    address: &Address,
    headers: &[(&'static str, String)],
    body: Bytes,
    limit: Duration,
) -> Result<(), String> {
    let mut request = http::Request::post(address.target(&[], &[]))
        .header(HOST, address.authority())
        .header(USER_AGENT, "steadfast")
        .header(CONTENT_TYPE, "application/json");
    for (name, value) in headers {
        request = request.header(*name, value);
    }
    let request = request.body(body).map_err(|error| error.to_string())?;
    let socket = address.socket();
    let sent = post_for_status(&socket, address.is_tls(), request);
    match tokio::time::timeout(limit, Box::pin(sent)).await {
        Ok(Ok(status)) if status.is_success() => Ok(()),
        Ok(Ok(status)) => Err(format!("the receiver answered {status}")),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err("request timed out".to_owned()),
    }
}

async fn send(
    address: &Address,
    target: &str,
    mut message: Message,
    limit: Duration,
) -> Result<Answer, Failure> {
    let unsendable = |why: String| call_error(why, false);
    let timeout = format!("{}ms", limit.as_millis());
    message.set(REQUEST_TIMEOUT, &timeout).map_err(unsendable)?;
    let agent = message.headers.entry(USER_AGENT);
    agent.or_insert(HeaderValue::from_static("steadfast"));
    let request = http::Request::post(target).header(HOST, address.authority());
    let request = request.body(message.body);
    let mut request = request.map_err(|error| unsendable(format!("invalid url: {error}")))?;
    request.headers_mut().extend(message.headers);
    let socket = address.socket();
    let sent = post(&socket, address.is_tls(), request, BODY_BYTES_MAX);
    match tokio::time::timeout(limit, Box::pin(sent)).await {
        Ok(Ok(answer)) => {
            let (head, body) = answer.into_parts();
            let (status, headers) = (head.status.as_u16(), head.headers);
            let message = Message { headers, body };
            Ok(Answer { status, message })
        }
        Ok(Err(error @ PostError::TooLarge)) => Err(unsendable(error.to_string())),
        Ok(Err(error @ PostError::Failed(_))) => Err(call_error(error.to_string(), true)),
        Err(_) => Err(call_error("request timed out", true)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::AllowedAddresses;
    use serde_json::json;
    use tokio::net::TcpListener;

    /// Calls a server of the test that answers with a body of this size.
    async fn answer_with(bytes: usize) -> Result<Answer, Failure> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let socket = listener.local_addr().unwrap().to_string();
        let handler = move || async move { vec![b' '; bytes] };
        let router: axum::Router = axum::Router::new().fallback(handler);
        tokio::spawn(axum::serve(listener, router).into_future());
        let url = format!("http://{socket}");
        let patterns = json!([{"Pattern": socket, "AllowInsecure": true}]);
        let address = AllowedAddresses::from_json(&patterns).check(&url).unwrap();
        send(&address, "/", Message::default(), Duration::from_secs(60)).await
    }

    #[tokio::test]
    async fn an_answer_with_one_byte_too_many_fails_the_call_for_good() {
        let full = answer_with(BODY_BYTES_MAX).await.unwrap();
        assert_eq!(full.message.body.len(), BODY_BYTES_MAX);
        let large = answer_with(BODY_BYTES_MAX + 1).await;
        let failure = call_error("http: response body too large", false);
        assert_eq!(large.err(), Some(failure));
    }
}
