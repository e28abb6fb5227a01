//! Keeps large requests and answers within their parts of the node's memory budget.
//!
//! A request without room is refused: while it waited, its bytes would take the window that the
//! admitted requests of its connection need. A read without room for its answer waits.

use super::body::{CollectError, collect, unpack};
use super::forward::{NO_DEADLINE, too_large};
use crate::api::rpc::Kind;
use crate::api::status::convert_unavailable;
use crate::shard::admission::{Admission, Admitted};
use crate::shard::{Class, Unavailable};
use crate::sizes::Sizes;
use crate::telemetry::Counter;
use bytes::Bytes;
use http::HeaderMap;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use steadfast_net::ConnectionId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout, timeout_at};
use tonic::Status;
use tonic::body::Body;

/// A message up to this size is not counted, so large ones never hold up the usual calls.
const SMALL_BYTES: usize = 16 << 10;
/// One connection gets this share of the room for answers, because its client may stop reading.
const CONNECTION_DIVISOR: usize = 4;

/// The room of all connections of a node.
#[derive(Debug)]
pub(super) struct Room {
    sizes: Sizes,
    requests: Admission,
    /// Requests that wait for workers have room of their own, because a worker may be down.
    waiting: Admission,
    /// A permit stands for a KiB, here and for each connection.
    answers: Arc<Semaphore>,
    connections: Mutex<BTreeMap<ConnectionId, Weak<Semaphore>>>,
}

/// The room of one answer. Frees it when dropped.
pub(super) type Held = Option<[OwnedSemaphorePermit; 2]>;

impl Room {
    pub(super) fn new(sizes: &Sizes) -> Self {
        Self {
            sizes: *sizes,
            requests: Admission::new(sizes.request_bytes(), usize::MAX),
            waiting: Admission::new(sizes.request_bytes(), usize::MAX),
            answers: Arc::new(Semaphore::new(sizes.answer_bytes() >> 10)),
            connections: Mutex::default(),
        }
    }

    /// Receives and decompresses a request. Returns it with its room.
    pub(super) async fn receive(
        &self,
        kind: Kind,
        headers: &HeaderMap,
        body: Body,
        refusals: &Counter,
    ) -> Result<(Bytes, Option<Admitted>), Status> {
        let (admission, class) = match (kind.waits_for_worker(), kind == Kind::Report) {
            (true, _) => (&self.waiting, Class::Drains),
            (false, true) => (&self.requests, Class::Drains),
            (false, false) => (&self.requests, Class::Fills),
        };
        let mut admitted = None;
        let mut admit = |bytes| {
            admitted = None;
            if bytes > SMALL_BYTES {
                admitted = admission.enter(class, bytes);
            }
            let fits = bytes <= SMALL_BYTES || admitted.is_some();
            if !fits {
                refusals.add(1);
            }
            fits
        };
        // A client that stops sending must not keep its room.
        let Ok(collected) = timeout(NO_DEADLINE, collect(body, &mut admit)).await else {
            return Err(convert_unavailable(Unavailable::DeadlineExceeded));
        };
        let sent = collected.map_err(|error| self.convert_error(kind, error))?;
        let (sent_bytes, request) = (sent.len(), unpack(headers, sent)?);
        if request.len() > sent_bytes && !admit(request.len()) {
            return Err(self.convert_error(kind, CollectError::NoRoom));
        }
        Ok((request, admitted))
    }

    fn convert_error(&self, kind: Kind, error: CollectError) -> Status {
        let what = match kind.waits_for_worker() {
            true => "MiB of large queries and updates in progress (see --memory-mib)",
            false => "MiB of large requests in progress (see --memory-mib)",
        };
        match error {
            CollectError::TooLarge(bytes) => too_large(Some(bytes)),
            CollectError::NoRoom => {
                convert_unavailable(Unavailable::Full(self.sizes.request_bytes() >> 20, what))
            }
            CollectError::SeveralMessages => {
                Status::internal("the request has more than one message")
            }
            CollectError::Broken(error) => Status::cancelled(error.to_string()),
        }
    }

    /// Returns room for an answer, if it is free now.
    pub(super) fn try_hold(&self, connection: ConnectionId, bytes: usize) -> Option<Held> {
        if bytes <= SMALL_BYTES {
            return Some(None);
        }
        let kib = self.permits(bytes);
        let own = self.share_of(connection).try_acquire_many_owned(kib).ok()?;
        let all = self.answers.clone().try_acquire_many_owned(kib).ok()?;
        Some(Some([own, all]))
    }

    /// Waits for room for an answer, in the order of the calls.
    pub(super) async fn hold(
        &self,
        connection: ConnectionId,
        bytes: usize,
        deadline: Instant,
    ) -> Result<Held, Status> {
        let kib = self.permits(bytes);
        let permits = async {
            let own = self.share_of(connection).acquire_many_owned(kib).await;
            let all = self.answers.clone().acquire_many_owned(kib).await;
            Some([own.ok()?, all.ok()?])
        };
        timeout_at(deadline, permits).await.map_err(|_| {
            convert_unavailable(Unavailable::Full(
                self.sizes.answer_bytes() >> 20,
                "MiB of large answers that wait for their clients (see --memory-mib)",
            ))
        })
    }

    fn share_kib(&self) -> usize {
        (self.sizes.answer_bytes() / CONNECTION_DIVISOR) >> 10
    }

    /// An answer above the share of a connection takes the whole share.
    fn permits(&self, bytes: usize) -> u32 {
        u32::try_from((bytes >> 10).min(self.share_kib())).unwrap_or(u32::MAX)
    }

    fn share_of(&self, connection: ConnectionId) -> Arc<Semaphore> {
        let mut connections = self.connections.lock();
        if let Some(share) = connections.get(&connection).and_then(Weak::upgrade) {
            return share;
        }
        connections.retain(|_, share| share.strong_count() > 0);
        let share = Arc::new(Semaphore::new(self.share_kib()));
        connections.insert(connection, Arc::downgrade(&share));
        share
    }
}

#[cfg(test)]
mod tests {
    use super::super::body::{frame, full};
    use super::*;
    use http_body_util::BodyExt;
    use std::time::Duration;
    use tonic::Code;

    const MIB: usize = 1 << 20;

    async fn receive(room: &Room, kind: Kind, bytes: usize) -> Result<Option<Admitted>, Status> {
        let framed = frame(vec![0; bytes].into()).into_body().collect().await;
        let body = full(framed.unwrap().to_bytes());
        let refusals = Counter::default();
        let received = room.receive(kind, &HeaderMap::new(), body, &refusals).await;
        assert_eq!(refusals.get(), u64::from(received.is_err()));
        received.map(|(_, admitted)| admitted)
    }

    #[tokio::test]
    async fn one_large_request_too_many_is_refused_but_other_kinds_pass() {
        let room = Room::new(&Sizes::default());
        let mut admitted = Vec::new();
        for _ in 0..96 {
            admitted.push(receive(&room, Kind::Write, MIB).await.unwrap());
        }
        let refused = receive(&room, Kind::Write, SMALL_BYTES + 1)
            .await
            .unwrap_err();
        assert_eq!(refused.code(), Code::ResourceExhausted);
        assert!(refused.message().contains("--memory-mib"), "{refused}");
        receive(&room, Kind::Write, SMALL_BYTES).await.unwrap();
        receive(&room, Kind::Report, 4 * MIB).await.unwrap();
        receive(&room, Kind::Query, MIB).await.unwrap();
        admitted.pop();
        receive(&room, Kind::Write, MIB).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_holds_up_only_its_own_large_answers() {
        let room = Room::new(&Sizes::default());
        let (stalled, soon) = (ConnectionId(0), || Instant::now() + Duration::from_secs(1));
        let held = room.try_hold(stalled, 100 * MIB).unwrap();
        assert!(room.try_hold(stalled, SMALL_BYTES).is_some());
        assert!(room.try_hold(stalled, SMALL_BYTES + 1).is_none());
        let refused = room.hold(stalled, MIB, soon()).await.unwrap_err();
        assert_eq!(refused.code(), Code::ResourceExhausted);
        let others = [1, 2, 3].map(|id| room.try_hold(ConnectionId(id), 16 * MIB).unwrap());
        assert!(room.try_hold(ConnectionId(4), MIB).is_none());
        let waiting = room.hold(ConnectionId(4), MIB, soon());
        let (waited, ()) = tokio::join!(waiting, async { drop(held) });
        drop((waited.unwrap(), others));
        room.try_hold(stalled, MIB).unwrap();
        assert_eq!(room.connections.lock().len(), 1);
    }
}
