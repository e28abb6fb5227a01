//! A server that takes completion callbacks.

use crate::{Error, wait_for};
use axum::http::{HeaderMap, StatusCode};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use steadfast_proto::temporal::common::v1::Callback;
use steadfast_proto::temporal::common::v1::callback::{Nexus, Variant};
use tokio::net::TcpListener;
use tokio::task::AbortHandle;

/// Another test may hold a fixed address for this long.
const BIND_LIMIT: Duration = Duration::from_secs(120);

/// Answers with a status that the test can change, and keeps the headers of the last request.
#[derive(Debug)]
pub struct Receiver {
    /// Where it listens, as `HOST:PORT`.
    pub address: String,
    /// The status of its answers, and the headers of the last request.
    pub state: Arc<Mutex<(StatusCode, HeaderMap)>>,
    server: AbortHandle,
}

impl Receiver {
    /// Waits until the address is free, and listens there until it is dropped.
    pub async fn start(address: &str, status: StatusCode) -> Result<Self, Error> {
        let taken = |error: std::io::Error| Error::TimedOut(format!("{address}: {error}"));
        let bind = async || TcpListener::bind(address).await.map_err(taken);
        let listener = wait_for(BIND_LIMIT, bind).await?;
        let state = Arc::new(Mutex::new((status, HeaderMap::new())));
        let shared = Arc::clone(&state);
        let answer = move |headers: HeaderMap| {
            let mut state = shared.lock();
            state.1 = headers;
            std::future::ready(state.0)
        };
        let router = axum::Router::new().route("/done", axum::routing::post(answer));
        Ok(Self {
            address: listener.local_addr()?.to_string(),
            state,
            server: tokio::spawn(async move { axum::serve(listener, router).await }).abort_handle(),
        })
    }

    /// Returns a callback to this receiver, with the header `X-Order: 17`.
    #[must_use]
    pub fn callback(&self) -> Callback {
        let url = format!("http://{}/done", self.address);
        let header = [("X-Order".to_owned(), "17".to_owned())].into();
        Callback {
            variant: Some(Variant::Nexus(Nexus { url, header })),
            links: Vec::new(),
        }
    }

    /// Returns the value of `callback.allowedAddresses` that allows only this receiver.
    #[must_use]
    pub fn allowed(&self) -> String {
        format!(r#"[{{"Pattern":"{}","AllowInsecure":true}}]"#, self.address)
    }
}

impl Drop for Receiver {
    fn drop(&mut self) {
        self.server.abort();
    }
}
