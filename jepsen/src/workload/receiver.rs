//! The receiver of notifications. It records each request, and refuses some.

use axum::http::{HeaderMap, StatusCode};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use parking_lot::Mutex;
use ring::hmac;
use serde_json::Value;

use std::net::IpAddr;
use std::sync::Arc;
use tokio::net::TcpListener;

/// The key with which the nodes sign.
const KEY: &[u8] = b"the nodes of tests sign with this";
/// The answers, in turn. Each error must cause a retry, even one that blames the request.
const ANSWERS: [StatusCode; 7] = [
    StatusCode::OK,
    StatusCode::SERVICE_UNAVAILABLE,
    StatusCode::OK,
    StatusCode::OK,
    StatusCode::BAD_REQUEST,
    StatusCode::OK,
    StatusCode::OK,
];

/// Returns the line of the nodes' secret file.
#[must_use]
pub fn secret() -> String {
    format!("whsec_{}", STANDARD.encode(KEY))
}

/// A request that the receiver got.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Notification {
    /// The header `webhook-id`.
    pub id: String,
    /// Null if the body is no JSON.
    pub body: Value,
    pub is_signed: bool,
    /// Whether the receiver answered with success.
    pub is_accepted: bool,
}

impl Notification {
    #[must_use]
    pub fn workflow_id(&self) -> &str {
        self.execution("workflowId")
    }

    #[must_use]
    pub fn run_id(&self) -> &str {
        self.execution("runId")
    }

    fn execution(&self, field: &str) -> &str {
        let execution = &self.body["data"]["workflow"]["execution"];
        execution[field].as_str().unwrap_or_default()
    }
}

/// Clones share the record.
#[derive(Debug, Clone)]
pub struct Receiver {
    address: String,
    received: Arc<Mutex<Vec<Notification>>>,
}

impl Receiver {
    /// Returns a receiver without a socket. Simulated nodes call [`Receiver::receive`].
    #[must_use]
    pub fn simulated() -> Receiver {
        Receiver {
            address: "receiver.invalid:80".into(),
            received: Arc::default(),
        }
    }

    /// Serves HTTP on a free port until the runtime ends.
    ///
    /// # Errors
    /// Fails if this machine does not have the address.
    pub async fn listen(address: IpAddr) -> std::io::Result<Receiver> {
        let listener = TcpListener::bind((address, 0)).await?;
        let receiver = Receiver {
            address: listener.local_addr()?.to_string(),
            received: Arc::default(),
        };
        let served = receiver.clone();
        let handler =
            |headers: HeaderMap, body: Bytes| async move { served.receive(&headers, &body) };
        let router = axum::Router::new().route("/ends", axum::routing::post(handler));
        tokio::spawn(axum::serve(listener, router).into_future());
        Ok(receiver)
    }

    /// Returns `HOST:PORT`.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Records a request and returns the status of its answer.
    #[must_use]
    pub fn receive(&self, headers: &HeaderMap, body: &[u8]) -> StatusCode {
        let header = |name: &str| {
            let value = headers.get(name).and_then(|value| value.to_str().ok());
            value.unwrap_or_default()
        };
        let (id, timestamp) = (header("webhook-id"), header("webhook-timestamp"));
        let signed = [format!("{id}.{timestamp}.").as_bytes(), body].concat();
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, KEY), &signed);
        let signature = format!("v1,{}", STANDARD.encode(tag));
        let mut received = self.received.lock();
        let answer = ANSWERS[received.len() % ANSWERS.len()];
        received.push(Notification {
            id: id.into(),
            body: serde_json::from_slice(body).unwrap_or_default(),
            is_signed: header("webhook-signature")
                .split(' ')
                .any(|it| it == signature),
            is_accepted: answer.is_success(),
        });
        answer
    }

    /// Returns all requests, in the order of their arrival.
    #[must_use]
    pub fn received(&self) -> Vec<Notification> {
        self.received.lock().clone()
    }
}
