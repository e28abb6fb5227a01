//! The sending side of an append lane: a stream of pipelined requests. The peer answers them in
//! order.

use crate::handshake::{self, Target};
use crate::link::Links;
use crate::transport::{Lane, LinkError, Wire};
use crate::types::{LogId, Types};
use crate::wire::{self, Body, frame};
use futures::{Stream, StreamExt, stream};
use openraft::raft::{AppendEntriesRequest, StreamAppendError, StreamAppendResult};
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::time::Duration;
use steadfast_proto::internal::raft::v1 as proto;
use tokio::time::{Instant, sleep_until, timeout};

/// Limits the unanswered requests. openraft's receiving side accepts the same number.
const MAX_IN_FLIGHT: usize = 64;
/// Limits the bytes of unanswered entries, per peer.
const MAX_IN_FLIGHT_BYTES: usize = 4 << 20;
/// A peer that sends no answer for this long counts as disconnected. Much longer than a slow fsync,
/// because a broken session sends everything again.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);
/// A request also gets the time that its bytes take at this rate. Otherwise a large entry would
/// never cross a slow link, and no later entry either.
const SLOWEST_BYTES_PER_MS: usize = 256;
/// A follower learns a new commit index at most this often, so it applies entries in batches. The
/// index also waits this long for entries to travel with, which saves a request and an answer.
/// Clients do not read from followers, so the delay does no harm.
const COMMIT_DELAY: Duration = Duration::from_millis(25);

/// The append lane to a peer. Its connection outlives a session.
#[derive(Debug)]
pub(crate) struct AppendLane {
    links: Links,
    target: Target,
    /// openraft requires `Sync`, which a stream of frames is not. All access is by `&mut`, so
    /// nothing ever waits for this lock.
    wire: Mutex<Option<Wire>>,
    session: u64,
    /// The last entry that the peer has acknowledged to this lane. The peer must hold it durably.
    acknowledged: Option<LogId>,
}

impl AppendLane {
    pub(crate) fn new(links: Links, target: Target) -> AppendLane {
        AppendLane {
            links,
            target,
            wire: Mutex::new(None),
            session: 0,
            acknowledged: None,
        }
    }

    fn wire(&mut self) -> &mut Option<Wire> {
        self.wire.get_mut()
    }

    /// Starts a session, and returns the answers to the requests of `input`, in order. The session
    /// ends with the input, with the first negative answer, or with an error.
    ///
    /// Waits for the first request before it connects. openraft's pause after an error happens
    /// inside that stream, so connecting first would retry an unreachable peer without a pause.
    pub(crate) async fn session<'s, S>(
        &'s mut self,
        mut input: S,
    ) -> Result<
        impl Stream<Item = Result<StreamAppendResult<Types>, LinkError>> + Send + 's,
        LinkError,
    >
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin + 'static,
    {
        let first = input.next().await;
        if self.wire().is_none() && first.is_some() {
            let (transport, me) = (&*self.links.transport, &self.links.identity);
            let wire = handshake::open(transport, me, &self.target, Lane::Append).await?;
            *self.wire() = Some(wire);
        }
        // The session number identifies late answers to an abandoned session.
        self.session += 1;
        let session = Session {
            lane: self,
            input: Some(stream::iter(first).chain(input)),
            held: None,
            told: None,
            sequence: 0,
            in_flight: VecDeque::new(),
            in_flight_bytes: 0,
        };
        Ok(stream::unfold(Some(session), |session| async move {
            let mut session = session?;
            match session.next().await {
                None => None,
                Some(Ok(Ok(matched))) => Some((Ok(Ok(matched)), Some(session))),
                Some(Ok(Err(negative))) => Some((Ok(Err(negative)), None)),
                Some(Err(error)) => {
                    *session.lane.wire() = None;
                    Some((Err(error), None))
                }
            }
        }))
    }
}

/// Waits until a moment, or for ever when there is none.
async fn wait_until(moment: Option<Instant>) {
    match moment {
        Some(moment) => sleep_until(moment).await,
        None => std::future::pending().await,
    }
}

struct InFlight {
    sequence: u64,
    bytes: usize,
    /// When the request was sent, or when the one before it was answered if that was later.
    waits_since: Instant,
}

impl InFlight {
    fn deadline(&self) -> Instant {
        let travel = Duration::from_millis((self.bytes / SLOWEST_BYTES_PER_MS) as u64);
        self.waits_since + ANSWER_TIMEOUT + travel
    }
}

/// A delayed request without entries, which only carries the commit index.
struct Held {
    request: AppendEntriesRequest<Types>,
    until: Instant,
}

struct Session<'s, S> {
    lane: &'s mut AppendLane,
    input: Option<S>,
    /// Waits for entries. A later request replaces this one, because it carries the newer commit
    /// index.
    held: Option<Held>,
    /// The commit index that the peer was told last, and when.
    told: Option<(Option<LogId>, Instant)>,
    sequence: u64,
    in_flight: VecDeque<InFlight>,
    in_flight_bytes: usize,
}

enum SessionEvent {
    Frame(Option<proto::Frame>),
    Request(Option<AppendEntriesRequest<Types>>),
    /// The held request has waited long enough.
    Waited,
    Silence,
}

impl<S: Stream<Item = AppendEntriesRequest<Types>> + Send + Unpin> Session<'_, S> {
    async fn next(&mut self) -> Option<Result<StreamAppendResult<Types>, LinkError>> {
        loop {
            if self.input.is_none() && self.in_flight.is_empty() {
                return None;
            }
            match self.next_event().await {
                SessionEvent::Frame(frame) => match self.answered(frame).transpose() {
                    Some(answer) => return Some(answer),
                    None => continue,
                },
                SessionEvent::Request(Some(request)) => {
                    self.held = None;
                    // The first request asks whether the logs match, so it is sent without delay
                    // even if it is empty.
                    if request.entries.is_empty() && self.sequence > 0 {
                        let until = Instant::now() + COMMIT_DELAY;
                        self.held = Some(Held { request, until });
                    } else if let Err(error) = self.send(request).await {
                        return Some(Err(error));
                    }
                }
                SessionEvent::Request(None) => {
                    self.input = None;
                    if let Err(error) = self.send_held().await {
                        return Some(Err(error));
                    }
                }
                SessionEvent::Waited => {
                    if let Err(error) = self.send_held().await {
                        return Some(Err(error));
                    }
                }
                SessionEvent::Silence => return Some(Err(LinkError::Timeout(ANSWER_TIMEOUT))),
            }
        }
    }

    async fn next_event(&mut self) -> SessionEvent {
        let requests = self.in_flight.len() + usize::from(self.held.is_some());
        let has_room = requests < MAX_IN_FLIGHT && self.in_flight_bytes < MAX_IN_FLIGHT_BYTES;
        let silent_at = self.in_flight.front().map(InFlight::deadline);
        let Some(wire) = self.lane.wire().as_mut() else {
            return SessionEvent::Frame(None);
        };
        let input = self.input.as_mut().filter(|_| has_room);
        let request = async {
            match input {
                Some(input) => input.next().await,
                None => std::future::pending().await,
            }
        };
        let waited_at = self.held.as_ref().map(|held| held.until);
        tokio::select! {
            biased;
            frame = wire.receiver.next() => SessionEvent::Frame(frame),
            request = request => SessionEvent::Request(request),
            () = wait_until(waited_at) => SessionEvent::Waited,
            () = wait_until(silent_at) => SessionEvent::Silence,
        }
    }

    async fn send_held(&mut self) -> Result<(), LinkError> {
        match self.held.take() {
            Some(held) => self.send(held.request).await,
            None => Ok(()),
        }
    }

    /// Keeps a new commit index out of a request that follows the last one too soon. The commit of
    /// the request's own entries causes a later request.
    fn delay_commit(&mut self, request: &mut AppendEntriesRequest<Types>) {
        let now = Instant::now();
        let is_committed =
            request.entries.last().map(|entry| entry.log_id) <= request.leader_commit;
        match self.told {
            Some((told, at)) if !is_committed && now < at + COMMIT_DELAY => {
                request.leader_commit = told
            }
            Some(_) | None => self.told = Some((request.leader_commit, now)),
        }
    }

    async fn send(&mut self, mut request: AppendEntriesRequest<Types>) -> Result<(), LinkError> {
        self.delay_commit(&mut request);
        self.sequence += 1;
        let append = wire::append_to(self.lane.session, self.sequence, request);
        let bytes = append.entries.iter().map(|entry| entry.payload.len()).sum();
        let wire = self.lane.wire().as_ref().ok_or(LinkError::Broken)?;
        match timeout(
            ANSWER_TIMEOUT,
            wire.sender.send(frame(Body::Append(append))),
        )
        .await
        {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return Err(LinkError::Broken),
            Err(_) => return Err(LinkError::Timeout(ANSWER_TIMEOUT)),
        }
        self.in_flight.push_back(InFlight {
            sequence: self.sequence,
            bytes,
            waits_since: Instant::now(),
        });
        self.in_flight_bytes += bytes;
        Ok(())
    }

    /// Returns the answer in a frame, or `None` for an answer to an earlier session.
    fn answered(
        &mut self,
        frame: Option<proto::Frame>,
    ) -> Result<Option<StreamAppendResult<Types>>, LinkError> {
        let appended = match frame.and_then(|frame| frame.body) {
            Some(Body::Appended(appended)) => appended,
            Some(Body::Failed(message)) => return Err(LinkError::Failed(message)),
            Some(_) => return Err(LinkError::Protocol("no answer to entries".to_owned())),
            None => return Err(LinkError::Broken),
        };
        if appended.session != self.lane.session {
            return Ok(None);
        }
        let Some(oldest) = self.in_flight.pop_front() else {
            return Err(LinkError::Protocol("an answer to nothing".to_owned()));
        };
        // openraft expects answers in order. An answer out of order would acknowledge the wrong
        // entries.
        if oldest.sequence != appended.sequence {
            return Err(LinkError::Protocol("answers out of order".to_owned()));
        }
        self.in_flight_bytes -= oldest.bytes;
        if let Some(next) = self.in_flight.front_mut() {
            next.waits_since = Instant::now();
        }
        let answer = wire::appended_from(appended)?;
        match &answer {
            Ok(matched) => self.lane.acknowledged = self.lane.acknowledged.max(*matched),
            // openraft's leader would stop at such a conflict. The peer has to stop instead, and
            // does so at the next heartbeat.
            Err(StreamAppendError::Conflict(at)) if Some(*at) <= self.lane.acknowledged => {
                let message = format!(
                    "it has lost entry {}, which it had acknowledged",
                    at.index()
                );
                return Err(LinkError::Failed(message));
            }
            Err(StreamAppendError::Conflict(_) | StreamAppendError::HigherVote(_)) => {}
        }
        Ok(Some(answer))
    }
}
