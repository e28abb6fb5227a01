//! The receiving side of lanes. Turns the frames of peers into calls to openraft.

use crate::exchange::{self, Exchanger};
use crate::handshake::{self, Caller, Identity};
use crate::log_store::LogStore;
use crate::membership::{self, MembershipError};
use crate::network::Network;
use crate::peer::{NodeId, Peer};
use crate::read_index::ReadIndex;
use crate::snapshot_receive::{self, SnapshotProgress, Transfers};
use crate::state_machine::Machine;
use crate::transport::{LANE_FRAMES, Lane, LinkError, RefusedReason, Wire};
use crate::types::{Raft, Runtime, Types};
use crate::watchdog::Watchdog;
use crate::wire::{self, Body, frame};
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use openraft::raft::AppendEntriesRequest;
use proto::answer::Answer;
use proto::call::Call;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use steadfast_net::PeerCertificate;
use steadfast_proto::internal::raft::v1 as proto;
use tokio::runtime::Handle;
use tokio::sync::{Notify, Semaphore, mpsc, watch};
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;

/// Limits the lanes that are open at once. A few peers need three lanes each, and some may open new
/// lanes before this node notices that the old ones are dead.
const MAX_LANES: usize = 256;
/// Limits the calls of a control lane that run at once.
const MAX_CALLS: usize = 64;

/// Accepts the lanes that peers open.
#[derive(Debug, Clone)]
pub struct Inbound {
    shared: Arc<Shared>,
}

/// The parts of the node that lanes need.
#[derive(Debug)]
pub(crate) struct Served {
    pub(crate) identity: Arc<Identity>,
    pub(crate) raft: Raft,
    pub(crate) machine: Machine,
    pub(crate) log: LogStore,
    pub(crate) exchanger: Exchanger,
    /// Receives the reason when this node finds that it has lost log entries it had acknowledged.
    pub(crate) watchdog: Watchdog,
    /// Allows only one membership change at a time.
    pub(crate) changing: Arc<tokio::sync::Mutex<()>>,
    /// Reports each heartbeat.
    pub(crate) heartbeats: Arc<Notify>,
    pub(crate) network: Network,
    pub(crate) reads: ReadIndex,
}

#[derive(Debug)]
struct Shared {
    served: Served,
    runtime: Handle,
    /// The seed for the next lane.
    seeds: AtomicU64,
    lanes: Arc<Semaphore>,
    transfers: Transfers,
    stopping: watch::Receiver<bool>,
}

impl Inbound {
    pub(crate) fn new(served: Served, seed: u64, stopping: watch::Receiver<bool>) -> Inbound {
        let shared = Shared {
            served,
            runtime: Handle::current(),
            seeds: AtomicU64::new(seed),
            lanes: Arc::new(Semaphore::new(MAX_LANES)),
            transfers: Transfers::default(),
            stopping,
        };
        Inbound {
            shared: Arc::new(shared),
        }
    }

    /// Returns the id and the addresses of this node.
    pub(crate) fn own(&self) -> (NodeId, &Peer) {
        self.shared.served.exchanger.own()
    }

    /// Returns the progress of the snapshot that a lane receives now.
    pub(crate) fn receiving(&self) -> Option<SnapshotProgress> {
        self.shared.transfers.progress()
    }

    /// Serves a lane until one end closes it.
    pub fn accept(&self, wire: Wire) {
        self.accept_from(wire, None);
    }

    /// Serves the lane of a caller who may have shown a certificate.
    pub(crate) fn accept_from(&self, wire: Wire, certificate: Option<PeerCertificate>) {
        let Ok(permit) = self.shared.lanes.clone().try_acquire_owned() else {
            tracing::warn!(
                "closed a Raft connection, because {MAX_LANES} are open; check that only the \
                 cluster's nodes reach the Raft port"
            );
            return;
        };
        let seed = self.shared.seeds.fetch_add(1, Ordering::Relaxed);
        let shared = self.shared.clone();
        let mut stopping = shared.stopping.clone();
        let lane = async move {
            tokio::select! {
                () = shared.serve(wire, certificate) => {}
                _ = stopping.wait_for(|stopping| *stopping) => {}
            }
            drop(permit);
        };
        let watchdog = &self.shared.served.watchdog;
        watchdog.task_on(
            &self.shared.runtime,
            "inbound lane",
            Runtime::scope(seed, lane),
        );
    }
}

impl Shared {
    async fn serve(&self, mut wire: Wire, certificate: Option<PeerCertificate>) {
        let known = |node: NodeId| exchange::known_uuid(&self.served.raft, node);
        let greeted = handshake::receive(&mut wire, &self.served.identity, certificate, known);
        let caller = match greeted.await {
            Ok(caller) => caller,
            // This node has taken the address of a lost one. The caller logs that it misses that node.
            Err(LinkError::Refused {
                reason: RefusedReason::Node,
                message,
            }) => {
                tracing::debug!("a lane was meant for another node: {message}");
                return;
            }
            Err(error) => {
                tracing::warn!(%error, "refused a Raft connection; check the caller's options");
                return;
            }
        };
        tracing::debug!(peer = caller.node_id, lane = ?caller.lane, "lane open");
        match caller.lane {
            Lane::Append => self.append(wire).await,
            Lane::Control => self.control(wire, &caller).await,
            Lane::Snapshot => match snapshot_receive::next(&mut wire).await {
                Ok(Body::Fetch(request)) => {
                    crate::heal::serve(wire, &self.served, caller.node_id, request).await;
                }
                first => {
                    snapshot_receive::receive(wire, first, &self.served, &self.transfers).await
                }
            },
        }
    }

    /// Runs openraft's replication sessions one after another. Sends the answers in order.
    async fn append(&self, mut wire: Wire) {
        let mut session = 0;
        let mut requests: Option<mpsc::Sender<AppendEntriesRequest<Types>>> = None;
        let mut answering = JoinSet::new();
        while let Some(Body::Append(append)) = wire.receiver.next().await.and_then(|f| f.body) {
            let of = append.session;
            let request = match wire::append_from(append) {
                Ok(request) => request,
                Err(error) => {
                    drop(
                        wire.sender
                            .send(frame(Body::Failed(error.to_string())))
                            .await,
                    );
                    return;
                }
            };
            if of != session || requests.is_none() {
                let (sender, queue) = mpsc::channel(LANE_FRAMES);
                let answers = self.served.raft.stream_append(ReceiverStream::new(queue));
                let answers = answers.map(|answer| answer.map_err(|error| error.to_string()));
                let answers = answer_in_order(answers.boxed(), of, wire.sender.clone());
                answering.spawn(self.served.watchdog.watched("append answers", answers));
                session = of;
                requests = Some(sender);
                while answering.try_join_next().is_some() {}
            }
            if let Some(requests) = &requests {
                // After a negative answer a session has ended and ignores later requests.
                drop(requests.send(request).await);
            }
        }
    }

    async fn control(&self, mut wire: Wire, caller: &Caller) {
        let mut calls: FuturesUnordered<BoxFuture<'_, proto::Answer>> = FuturesUnordered::new();
        loop {
            tokio::select! {
                answer = calls.next(), if !calls.is_empty() => {
                    let Some(answer) = answer else { return };
                    if wire.sender.send(frame(Body::Answer(answer))).await.is_err() {
                        return;
                    }
                }
                frame = wire.receiver.next(), if calls.len() < MAX_CALLS => {
                    let Some(Body::Call(call)) = frame.and_then(|frame| frame.body) else { return };
                    calls.push(self.answer(caller.node_id, call).boxed());
                }
            }
        }
    }

    async fn answer(&self, from: NodeId, call: proto::Call) -> proto::Answer {
        let answer = match call.call {
            Some(kind) => self.answer_kind(from, kind).await,
            None => Err(LinkError::Protocol("an empty call".to_owned())),
        };
        let answer = answer.unwrap_or_else(|error| Answer::Failed(error.to_string()));
        proto::Answer {
            id: call.id,
            answer: Some(answer),
        }
    }

    async fn answer_kind(&self, from: NodeId, call: Call) -> Result<Answer, LinkError> {
        let failed = |error: &dyn std::fmt::Display| LinkError::Failed(error.to_string());
        match call {
            Call::Heartbeat(append) => {
                let request = wire::append_from(append)?;
                let prev = request.prev_log_id;
                let response = self
                    .served
                    .raft
                    .append_entries(request)
                    .await
                    .map_err(|e| failed(&e))?;
                if let Some(held) = prev.filter(|_| response.is_conflict()) {
                    return Err(self.served.stop_for_lost_entry(held.index()));
                }
                self.served.heartbeats.notify_one();
                let result = wire::heartbeat_result(prev, response);
                Ok(Answer::Heartbeat(wire::appended_to(0, 0, result)))
            }
            Call::Vote(request) => {
                let request = wire::vote_request_from(&request)?;
                let response = self
                    .served
                    .raft
                    .vote(request)
                    .await
                    .map_err(|e| failed(&e))?;
                Ok(Answer::Vote(wire::vote_response_to(&response)))
            }
            Call::PreVote(request) => {
                let request = wire::vote_request_from(&request)?;
                let response = self
                    .served
                    .raft
                    .pre_vote(request)
                    .await
                    .map_err(|e| failed(&e))?;
                Ok(Answer::Vote(wire::vote_response_to(&response)))
            }
            Call::TransferLeader(request) => {
                let request = wire::transfer_from(&request)?;
                let result = self
                    .served
                    .raft
                    .handle_transfer_leader(request)
                    .await
                    .map_err(|e| failed(&e))?;
                Ok(Answer::TransferLeader(wire::transfer_result_to(&result)))
            }
            Call::Exchange(exchange) => Ok(Answer::Exchange(
                self.served.exchanger.answer(from, &exchange).await?,
            )),
            Call::Join(join) => {
                let peer = join.peer.as_ref().map(Peer::from_proto).unwrap_or_default();
                let Ok(guard) = self.served.changing.clone().try_lock_owned() else {
                    return Err(failed(&MembershipError::InProgress));
                };
                let result =
                    membership::answer_join(&self.served.raft, &self.served.machine, from, peer)
                        .await;
                drop(guard);
                let result = Some(result.map_err(|e| failed(&e))?);
                Ok(Answer::Join(proto::JoinResult { result }))
            }
        }
    }
}

impl Served {
    /// Stops this node. Called when a leader's heartbeat names an entry that this node has
    /// acknowledged, but that is not in the log.
    fn stop_for_lost_entry(&self, index: u64) -> LinkError {
        let me = self.identity.node_id;
        let reason = format!(
            "node {me} has acknowledged entry {index} of the log and does not have it: its disk has \
             forgotten what it had synced. The node heals its log at its next start; check its disk"
        );
        if let Err(error) = self.network.holds.log().note_loss() {
            tracing::error!(%error, "the loss is not noted; replace this node");
        }
        self.watchdog.fail(reason.clone());
        LinkError::Failed(reason)
    }
}

type Answers =
    futures::stream::BoxStream<'static, Result<openraft::raft::StreamAppendResult<Types>, String>>;

async fn answer_in_order(mut answers: Answers, session: u64, sender: mpsc::Sender<proto::Frame>) {
    let mut sequence = 0;
    while let Some(answer) = answers.next().await {
        sequence += 1;
        let appended = match answer {
            Ok(result) => wire::appended_to(session, sequence, result),
            Err(message) => {
                let result = Some(proto::appended::Result::Failed(message));
                proto::Appended {
                    session,
                    sequence,
                    result,
                }
            }
        };
        if sender.send(frame(Body::Appended(appended))).await.is_err() {
            return;
        }
    }
}
