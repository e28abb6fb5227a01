//! Reads the committed log from the nodes of a cluster.
//!
//! Each round asks all nodes. A follower sends what it has, and the leader goes on until it fails.
//! Only a round in which no node has the next entry, the leader included, makes a gap.

use crate::cli::Failure;
use crate::cli::backup::stored::StoredSeries;
use crate::cli::cluster::ask_any;
use crate::cli::remote::Admin;
use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;
use steadfast_proto::internal::admin::v1::{FollowLogRequest, LogPart, StatusResponse};
use steadfast_sdk::client::ClientProfile;
use steadfast_server::restore::piece::PieceName;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};

/// Limits one message, which has about 1 MiB or one entry.
const MESSAGE_BYTES: usize = 20 << 20;
const ROUND_PAUSE: Duration = Duration::from_millis(100);
/// A leader sends something twice a second. After this silence the others are asked who leads.
const SILENCE: Duration = Duration::from_secs(1);
/// A node that sends nothing for this long has failed.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// While no entries come, the reason is logged this often. An election takes less.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

type Answer = Result<(Admin, StatusResponse), Failure>;

/// The gRPC addresses of the members, as a node has last told them.
pub(super) type Members = parking_lot::Mutex<Vec<String>>;

pub(super) struct Source<'a> {
    profile: &'a ClientProfile,
    members: &'a Members,
    request: FollowLogRequest,
    parts: mpsc::Sender<LogPart>,
    /// When the last message came, or the last warning was logged.
    noted_at: Instant,
}

impl<'a> Source<'a> {
    pub(super) fn new(
        profile: &'a ClientProfile,
        members: &'a Members,
        series: &StoredSeries,
        tail: Option<PieceName>,
        parts: mpsc::Sender<LogPart>,
    ) -> Self {
        // The same after a restart, and never 0.
        let reader_id = u64::from(crc32fast::hash(series.store().url().as_bytes())) + 1;
        let request = FollowLogRequest {
            cluster_id: series.cluster_id().to_owned(),
            next_index: tail.map_or(0, |tail| tail.end),
            previous_term: tail.map_or(0, |tail| tail.term),
            reader_id,
        };
        Self {
            profile,
            members,
            request,
            parts,
            noted_at: Instant::now(),
        }
    }

    /// Ends only with a failure that no later attempt can mend.
    pub(super) async fn run(mut self) -> Failure {
        loop {
            match self.round().await {
                Err(failure) => return failure,
                Ok(why) if self.noted_at.elapsed() >= WARNING_INTERVAL => {
                    self.noted_at = Instant::now();
                    tracing::warn!("no node sends the log, and trying again: {why}");
                }
                Ok(_) => {}
            }
            sleep(ROUND_PAUSE).await;
        }
    }

    /// Returns what the nodes have answered.
    async fn round(&mut self) -> Result<String, Failure> {
        let (mut reasons, mut is_purged) = (Vec::new(), false);
        let next_before = self.request.next_index;
        let mut answers = self.ask_all();
        while let Some(answer) = answers.next().await {
            let (node, status) = match answer {
                Ok(answer) if answer.1.cluster_id == self.request.cluster_id => answer,
                Ok((node, _)) => {
                    reasons.push(format!("{} belongs to another cluster", node.address));
                    continue;
                }
                Err(failure) => {
                    reasons.push(failure.to_string());
                    continue;
                }
            };
            let members = status.nodes.iter().filter_map(|node| node.member.as_ref());
            *self.members.lock() = members.map(|it| it.grpc_address.clone()).collect();
            let (address, noted_at) = (node.address.clone(), self.noted_at);
            let ended = self.read(node, status.term).await.err();
            let leads = status.leader == status.node_id;
            if let Some(error) = ended {
                let reason = format!("{address}: {}", error.message());
                match error.code() {
                    Code::Unauthenticated | Code::PermissionDenied | Code::AlreadyExists => {
                        return Err(Failure::Failed(reason));
                    }
                    Code::Unimplemented if leads => {
                        let text = format!("{address} cannot send its log; upgrade the cluster");
                        return Err(Failure::Failed(text));
                    }
                    Code::OutOfRange => is_purged |= leads,
                    _ => {}
                }
                reasons.push(reason);
            }
            // The other answers are old by now.
            if leads && self.noted_at != noted_at {
                break;
            }
        }
        if is_purged && self.request.next_index == next_before {
            (self.request.next_index, self.request.previous_term) = (0, 0);
        }
        Ok(reasons.join("; "))
    }

    /// Asks all nodes at once, so that a dead machine delays nothing.
    fn ask_all(&self) -> FuturesUnordered<LocalBoxFuture<'static, Answer>> {
        let members = self.members.lock();
        let addresses: BTreeSet<_> = self.profile.addresses.iter().chain(&*members).collect();
        let ask = |address: &String| {
            let (options, address) = (self.profile.connection.clone(), [address.clone()]);
            async move { ask_any(&options, &address).await }.boxed_local()
        };
        addresses.into_iter().map(ask).collect()
    }

    /// Passes on the messages of one node, which has this term.
    async fn read(&mut self, node: Admin, term: u64) -> Result<(), Status> {
        let mut client = node.client.max_decoding_message_size(MESSAGE_BYTES);
        let opened = client.follow_log(self.request.clone());
        let mut stream = self.unless_lost(term, opened).await?.into_inner();
        while let Some(part) = self.unless_lost(term, stream.message()).await? {
            let next = self.request.next_index;
            if part.first_index == 0 || (next != 0 && part.first_index != next) {
                return Err(Status::internal("the node has sent other entries"));
            }
            self.request.next_index = part.first_index + part.entries.len() as u64;
            if let Some(last) = part.entries.last() {
                self.request.previous_term = last.term;
            }
            // The writer outlives the source.
            self.parts.send(part).await.ok();
            self.noted_at = Instant::now();
        }
        Ok(())
    }

    /// Waits for an answer of a node, unless another node has a newer term. A machine without
    /// power closes no connection.
    async fn unless_lost<T>(
        &self,
        term: u64,
        answer: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let mut answer = pin!(answer);
        let (until, mut others) = (Instant::now() + SILENCE_MAX, FuturesUnordered::new());
        let mut ask_at = Instant::now() + SILENCE;
        while Instant::now() < until {
            tokio::select! {
                biased;
                answer = &mut answer => return answer,
                Some(other) = others.next() => {
                    let is_newer = |(_, status): (Admin, StatusResponse)| {
                        status.cluster_id == self.request.cluster_id && status.term > term
                    };
                    if Result::is_ok_and(other, is_newer) {
                        break;
                    }
                }
                () = tokio::time::sleep_until(ask_at) => {
                    others.extend(self.ask_all());
                    ask_at = Instant::now() + SILENCE / 2;
                }
            }
        }
        Err(Status::unavailable("the node has stopped sending"))
    }
}
