//! Limits the memory and the CPU time that JSON takes. The layers behind count only protobuf.

use crate::call::Call;
use crate::client::Client;
use crate::schema;
use axum::body::{Body, HttpBody};
use bytes::Bytes;
use http::request::Parts;
use http_body_util::{BodyExt, Limited};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

/// A call that each role may make, and that needs no leader.
const ANY_ROLE: &str = "/temporal.api.workflowservice.v1.WorkflowService/GetClusterInfo";
/// Temporal has the same limit.
const BODY_BYTES_MAX: usize = 4 << 20;
/// A client that stops sending must not keep its room.
const BODY_TIME_MAX: Duration = Duration::from_secs(60);
/// Limits what the node reads of a refused body, and for how long.
const DISCARDED_BYTES_MAX: usize = 4 * BODY_BYTES_MAX;
const DISCARD_TIME_MAX: Duration = Duration::from_secs(5);
/// Limits all bodies that arrive or wait for their conversion.
const REQUESTS_BYTES_MAX: usize = 32 << 20;
/// Limits all answers that wait for their clients.
const ANSWERS_BYTES_MAX: usize = 64 << 20;
/// A text up to this size is not counted, so large ones never hold up the usual calls.
pub(crate) const SMALL_BYTES: usize = 16 << 10;
/// A conversion of up to this size is too short to be worth another thread.
const INLINE_BYTES: usize = 1 << 10;

/// The room of all HTTP requests of a node.
#[derive(Debug)]
pub struct Room {
    /// A permit stands for a byte, here and for the answers.
    requests: Arc<Semaphore>,
    answers: Arc<Semaphore>,
    /// One small and one large conversion run at a time.
    small_turn: Arc<Semaphore>,
    large_turn: Arc<Semaphore>,
}

/// Bytes that free their room when they are dropped.
struct Held {
    bytes: Vec<u8>,
    _room: Vec<OwnedSemaphorePermit>,
}

impl AsRef<[u8]> for Held {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Default for Room {
    fn default() -> Self {
        Self::new()
    }
}

impl Room {
    pub(crate) fn new() -> Self {
        let permits = |count| Arc::new(Semaphore::new(count));
        Self {
            requests: permits(REQUESTS_BYTES_MAX),
            answers: permits(ANSWERS_BYTES_MAX),
            small_turn: permits(1),
            large_turn: permits(1),
        }
    }

    /// Receives a body. A stranger must not take the room and the time of large requests, so their
    /// senders are checked first.
    pub async fn receive_from(
        &self,
        sender: &Client,
        head: &Parts,
        body: &mut Body,
    ) -> Result<Bytes, Status> {
        let uri_bytes = head.uri.path_and_query().map_or(0, |it| it.as_str().len());
        let announced = body.size_hint().upper().unwrap_or(u64::MAX);
        if announced.saturating_add(uri_bytes as u64) > SMALL_BYTES as u64 {
            let check = Call::new(&head.headers)?;
            check.send(sender.clone(), ANY_ROLE, Vec::new()).await?;
        }
        self.receive(body).await
    }

    pub async fn receive(&self, body: &mut Body) -> Result<Bytes, Status> {
        let received = tokio::time::timeout(BODY_TIME_MAX, self.collect(body)).await;
        received.map_err(|_| {
            let seconds = BODY_TIME_MAX.as_secs();
            Status::deadline_exceeded(format!("the body did not arrive within {seconds} s"))
        })?
    }

    /// Takes room as the bytes arrive, so an announced length alone holds none.
    async fn collect(&self, body: &mut Body) -> Result<Bytes, Status> {
        let (mut bytes, mut room, mut allowed) = (Vec::new(), Vec::new(), SMALL_BYTES);
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| {
                Status::invalid_argument(format!("the body cannot be read: {error}"))
            })?;
            let data = frame.into_data().unwrap_or_default();
            let length = bytes.len() + data.len();
            if length > BODY_BYTES_MAX {
                return Err(Status::invalid_argument("http: request body too large"));
            }
            if length > allowed {
                let more = length.next_power_of_two() - allowed;
                room.push(take(&self.requests, more, REQUESTS_BYTES_MAX, "requests")?);
                allowed += more;
                bytes.reserve_exact(allowed - bytes.len());
            }
            bytes.extend_from_slice(&data);
        }
        Ok(Bytes::from_owner(Held { bytes, _room: room }))
    }

    /// Counts an answer until the connection has written its last byte.
    pub fn hold(&self, mut bytes: Vec<u8>) -> Result<Bytes, Status> {
        if bytes.len() <= SMALL_BYTES {
            return Ok(bytes.into());
        }
        bytes.shrink_to_fit();
        // An answer that is larger than the room can still go out alone.
        let count = bytes.len().min(ANSWERS_BYTES_MAX);
        let room = vec![take(&self.answers, count, ANSWERS_BYTES_MAX, "answers")?];
        Ok(Bytes::from_owner(Held { bytes, _room: room }))
    }

    /// Runs a conversion of so many bytes where it cannot delay Raft's messages or other calls.
    pub async fn convert<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Status> {
        if bytes <= INLINE_BYTES && schema::is_loaded() {
            return Ok(work());
        }
        let turn = match bytes <= SMALL_BYTES {
            true => self.small_turn.clone(),
            false => self.large_turn.clone(),
        };
        // The thread keeps the turn, because it goes on when the client has left.
        let turn = turn.acquire_owned().await;
        let done = steadfast_net::blocking(move || (work(), drop(turn)).0).await;
        done.map_err(|_| Status::unavailable("the node stops"))
    }
}

/// Reads the rest of a refused body. Else the connection is reset, and a client that still sends
/// never sees the refusal.
pub async fn discard(body: Body) {
    let mut body = Limited::new(body, DISCARDED_BYTES_MAX);
    let rest = async { while let Some(Ok(_)) = body.frame().await {} };
    tokio::time::timeout(DISCARD_TIME_MAX, rest).await.ok();
}

fn take(
    room: &Arc<Semaphore>,
    bytes: usize,
    bytes_max: usize,
    what: &str,
) -> Result<OwnedSemaphorePermit, Status> {
    let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
    room.clone().try_acquire_many_owned(bytes).map_err(|_| {
        let mib = bytes_max >> 20;
        Status::resource_exhausted(format!(
            "this node has {mib} MiB of large HTTP {what} in progress; try again later"
        ))
    })
}
