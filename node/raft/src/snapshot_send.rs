//! The sending side of a snapshot. Offers the manifest, then sends the files that the peer lacks.

use crate::apply_thread::blocking;
use crate::encoding;
use crate::handshake::{self, Target};
use crate::log_hold::STALL_LIMIT;
use crate::machine::SnapshotFiles;
use crate::network::Network;
use crate::peer::NodeId;
use crate::state_machine::{CHUNK_BYTES, SnapshotData};
use crate::transport::{Lane, LinkError, Wire};
use crate::types::{Snapshot, Vote};
use crate::wire::{self, Body, frame};
use futures::StreamExt;
use std::time::Duration;
use steadfast_proto::internal::raft::v1 as proto;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// Limits the chunks that the peer has not confirmed. This limits the memory of a transfer to 2 MiB
/// on each side.
const WINDOW: u64 = 8;
/// Limits how long the sender waits for the peer to confirm a chunk.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Limits the silence of a peer that installs. A peer reports every few seconds that it is still at
/// work, but older programs do not.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(120);
/// Limits the wait for the answer to an offer. The peer first looks which files it has.
const STAGE_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause before a broken transfer continues.
const RESUME_PAUSE: Duration = Duration::from_millis(250);

/// Sends a snapshot, waits for its installation, and returns the peer's vote. With `rebuild`, the
/// snapshot replaces a wrong state, even if the peer has already applied its entries. When the peer
/// cannot use the snapshot, this node checks its own files. If they are damaged, this node stops
/// to heal them, and another node leads and sends its own snapshot.
///
/// A transfer that makes progress continues after a broken link, with the same snapshot: after a
/// merge, a newer one has none of the files that the peer has received.
pub(crate) async fn send(
    network: &Network,
    target: &Target,
    vote: Vote,
    snapshot: Snapshot,
    rebuild: bool,
) -> Result<Vote, LinkError> {
    let mut sending = Sending::new(network, target.node_id, vote, snapshot, rebuild)?;
    loop {
        match sending.attempt(target).await {
            Err(
                error @ (LinkError::Broken | LinkError::Timeout(_) | LinkError::Unreachable(_)),
            ) if sending
                .progress_at
                .is_some_and(|at| at.elapsed() < STALL_LIMIT) =>
            {
                tracing::debug!(peer = target.node_id, %error, "the snapshot continues soon");
                sleep(RESUME_PAUSE).await;
            }
            result => return sending.end(result).await,
        }
    }
}

/// Sends a snapshot on the lane of a peer that has asked for one. That peer asks again after a failure.
pub(crate) async fn answer(
    network: &Network,
    wire: Wire,
    peer: NodeId,
    vote: Vote,
    snapshot: Snapshot,
) -> Result<(), LinkError> {
    let mut sending = Sending::new(network, peer, vote, snapshot, true)?;
    let result = sending.transfer(wire).await;
    sending.end(result).await.map(drop)
}

/// The sending of one snapshot, over all its attempts.
struct Sending<'n> {
    network: &'n Network,
    peer: NodeId,
    offer: proto::SnapshotOffer,
    files: SnapshotFiles,
    progress_at: Option<Instant>,
    /// The fewest bytes that the peer has asked for.
    least_wanted: u64,
}

impl<'n> Sending<'n> {
    fn new(
        network: &'n Network,
        peer: NodeId,
        vote: Vote,
        snapshot: Snapshot,
        rebuild: bool,
    ) -> Result<Self, LinkError> {
        let SnapshotData::Files(files) = snapshot.snapshot else {
            return Err(LinkError::Protocol(
                "a received snapshot cannot be sent".to_owned(),
            ));
        };
        let offer = proto::SnapshotOffer {
            vote: Some(wire::vote_to(&vote)),
            last_log_id: snapshot.meta.last_log_id.as_ref().map(wire::log_id_to),
            membership: encoding::stored_membership_bytes(&snapshot.meta.last_membership),
            manifest: files.manifest.clone(),
            rebuild,
        };
        Ok(Self {
            network,
            peer,
            offer,
            files,
            progress_at: None,
            least_wanted: u64::MAX,
        })
    }

    /// Checks this node's files if the peer could not use them.
    async fn end(self, result: Result<Vote, LinkError>) -> Result<Vote, LinkError> {
        // A peer that refuses the offer has seen no file, so there is nothing to check then.
        if matches!(result, Err(LinkError::Failed(_))) && self.least_wanted < u64::MAX {
            let source = self.files.source;
            if let Ok(checked) = blocking(self.network.mode, move || source.check()).await {
                self.network.watchdog.fail_on_error(checked);
            }
        }
        result
    }

    async fn attempt(&mut self, target: &Target) -> Result<Vote, LinkError> {
        let (links, lane) = (&self.network.links, Lane::Snapshot);
        let wire = handshake::open(&*links.transport, &links.identity, target, lane).await?;
        self.transfer(wire).await
    }

    async fn transfer(&mut self, wire: Wire) -> Result<Vote, LinkError> {
        Transfer {
            sending: self,
            wire,
            chunks: 0,
            taken: 0,
        }
        .run()
        .await
    }

    fn note_progress(&mut self) {
        self.progress_at = Some(Instant::now());
        // A peer that rebuilds its state has the log itself.
        if !self.offer.rebuild {
            self.network.holds.extend(self.peer);
        }
    }

    fn note_wanted(&mut self, want: &proto::SnapshotWant) {
        let rests = want
            .files
            .iter()
            .map(|file| file.length.saturating_sub(file.offset));
        let bytes = rests.fold(0, u64::saturating_add);
        if bytes < self.least_wanted {
            self.least_wanted = bytes;
            self.note_progress();
        }
    }
}

fn unexpected(body: &Body) -> LinkError {
    match body {
        Body::Failed(message) => LinkError::Failed(message.clone()),
        _ => LinkError::Protocol("an unexpected frame in a snapshot".to_owned()),
    }
}

/// Limits the rate of sent bytes.
struct Pace {
    started: Instant,
    rate: u64,
}

impl Pace {
    async fn until_allowed(&mut self, bytes: u64) {
        let millis = bytes.saturating_mul(1000) / self.rate;
        sleep_until(self.started + Duration::from_millis(millis)).await;
    }
}

/// One attempt, on one lane.
struct Transfer<'s, 'n> {
    sending: &'s mut Sending<'n>,
    wire: Wire,
    /// The number of chunks sent. `taken` counts those that the peer has confirmed.
    chunks: u64,
    taken: u64,
}

impl Transfer<'_, '_> {
    async fn run(mut self) -> Result<Vote, LinkError> {
        self.put(Body::Offer(self.sending.offer.clone())).await?;
        let want = match self.answer(STAGE_TIMEOUT).await? {
            Body::Want(want) => want,
            // The peer knows a newer leader or needs no snapshot, so it wants no files.
            Body::Installed(installed) => return wire::vote_from(installed.vote.as_ref()),
            other => return Err(unexpected(&other)),
        };
        self.sending.note_wanted(&want);
        let mut pace = Pace {
            started: Instant::now(),
            rate: self.sending.network.snapshot_rate.max(1),
        };
        let mut sent = 0;
        for (number, file) in (0u32..).zip(&want.files) {
            sent += self.file(number, file, &mut pace, sent).await?;
        }
        let peer = self.sending.peer;
        tracing::info!(peer, bytes = sent, "snapshot sent");
        match self.answer(INSTALL_TIMEOUT).await? {
            Body::Installed(installed) => wire::vote_from(installed.vote.as_ref()),
            other => Err(unexpected(&other)),
        }
    }

    /// Waits for the peer's answer, for as long as the peer reports that it is at work.
    async fn answer(&mut self, silence: Duration) -> Result<Body, LinkError> {
        loop {
            match self.get(silence).await? {
                Body::Received(_) => self.sending.note_progress(),
                answer => return Ok(answer),
            }
        }
    }

    async fn put(&mut self, body: Body) -> Result<(), LinkError> {
        match timeout(IDLE_TIMEOUT, self.wire.sender.send(frame(body))).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(LinkError::Broken),
            Err(_) => Err(LinkError::Timeout(IDLE_TIMEOUT)),
        }
    }

    async fn get(&mut self, within: Duration) -> Result<Body, LinkError> {
        match timeout(within, self.wire.receiver.next()).await {
            Ok(frame) => frame.and_then(|frame| frame.body).ok_or(LinkError::Broken),
            Err(_) => Err(LinkError::Timeout(within)),
        }
    }

    async fn file(
        &mut self,
        number: u32,
        file: &proto::snapshot_want::MissingFile,
        pace: &mut Pace,
        before: u64,
    ) -> Result<u64, LinkError> {
        let mut offset = file.offset;
        while offset < file.length {
            pace.until_allowed(before + offset - file.offset).await;
            let (source, name) = (self.sending.files.source.clone(), file.name.clone());
            let bytes = blocking(self.sending.network.mode, move || {
                source.read(&name, offset, CHUNK_BYTES)
            })
            .await
            .map_err(|error| LinkError::Failed(error.to_string()))?
            .map_err(|error| LinkError::Failed(error.to_string()))?;
            if bytes.is_empty() {
                return Err(LinkError::Failed(format!("{} ends at {offset}", file.name)));
            }
            let length = bytes.len() as u64;
            self.put(Body::Chunk(proto::SnapshotChunk {
                file: number,
                offset,
                bytes,
            }))
            .await?;
            offset += length;
            self.chunks += 1;
            while self.chunks - self.taken > WINDOW {
                match self.get(IDLE_TIMEOUT).await? {
                    Body::Received(received) => self.taken = received.chunks.min(self.chunks),
                    other => return Err(unexpected(&other)),
                }
                self.sending.note_progress();
            }
        }
        Ok(offset - file.offset)
    }
}
