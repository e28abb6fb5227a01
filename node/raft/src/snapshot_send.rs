//! The sending side of a snapshot. Offers the manifest, then sends the files that the peer lacks.

use crate::apply_thread::blocking;
use crate::encoding;
use crate::handshake::{self, Target};
use crate::machine::SnapshotFiles;
use crate::network::Network;
use crate::state_machine::{CHUNK_BYTES, SnapshotData};
use crate::transport::{Lane, LinkError, Wire};
use crate::types::{Snapshot, Vote};
use crate::wire::{self, Body, frame};
use futures::StreamExt;
use std::time::Duration;
use steadfast_proto::internal::raft::v1 as proto;
use tokio::time::{Instant, sleep_until, timeout};

/// Limits the chunks that the peer has not confirmed. This limits the memory of a transfer to 2 MiB
/// on each side.
const WINDOW: u64 = 8;
/// Limits how long the sender waits for the peer to confirm a chunk.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Limits the installation. The peer may have to read the whole new state.
const INSTALL_TIMEOUT: Duration = Duration::from_secs(120);
/// Limits the wait for the answer to an offer. The peer first looks which files it has.
const STAGE_TIMEOUT: Duration = Duration::from_secs(30);

/// Sends a snapshot, waits for its installation, and returns the peer's vote. With `rebuild`, the
/// snapshot replaces a wrong state, even if the peer has already applied its entries. When the peer
/// cannot use the snapshot, this node checks its own files. If they are damaged, this node stops,
/// so that another node leads and sends its own snapshot.
pub(crate) async fn send(
    network: &Network,
    target: &Target,
    vote: Vote,
    snapshot: Snapshot,
    rebuild: bool,
) -> Result<Vote, LinkError> {
    let source = match &snapshot.snapshot {
        SnapshotData::Files(files) => Some(files.source.clone()),
        SnapshotData::Received(_) => None,
    };
    let sent = send_files(network, target, vote, snapshot, rebuild).await;
    if let (Err(LinkError::Failed(_)), Some(source)) = (&sent, source) {
        let checked = blocking(network.mode, move || source.check()).await;
        if let Ok(Err(damage)) = checked {
            network.watchdog.fail(damage.to_string());
        }
    }
    sent
}

async fn send_files(
    network: &Network,
    target: &Target,
    vote: Vote,
    snapshot: Snapshot,
    rebuild: bool,
) -> Result<Vote, LinkError> {
    let SnapshotData::Files(files) = snapshot.snapshot else {
        return Err(LinkError::Protocol(
            "a received snapshot cannot be sent".to_owned(),
        ));
    };
    let links = &network.links;
    let wire = handshake::open(&*links.transport, &links.identity, target, Lane::Snapshot).await?;
    let mut transfer = Transfer {
        network,
        wire,
        files,
        chunks: 0,
        taken: 0,
    };
    let offer = proto::SnapshotOffer {
        vote: Some(wire::vote_to(&vote)),
        last_log_id: snapshot.meta.last_log_id.as_ref().map(wire::log_id_to),
        membership: encoding::stored_membership_bytes(&snapshot.meta.last_membership),
        manifest: transfer.files.manifest.clone(),
        rebuild,
    };
    transfer.put(Body::Offer(offer)).await?;
    let mut sent = 0;
    match transfer.get(STAGE_TIMEOUT).await? {
        Body::Want(want) => {
            let mut pace = Pace {
                started: Instant::now(),
                rate: network.snapshot_rate.max(1),
            };
            for (number, file) in (0u32..).zip(&want.files) {
                sent += transfer.file(number, file, &mut pace, sent).await?;
            }
        }
        // The peer knows a newer leader or needs no snapshot, so it wants no files.
        Body::Installed(installed) => return wire::vote_from(installed.vote.as_ref()),
        other => return Err(unexpected(&other)),
    }
    tracing::info!(peer = target.node_id, bytes = sent, "snapshot sent");
    loop {
        match transfer.get(INSTALL_TIMEOUT).await? {
            Body::Received(_) => {}
            Body::Installed(installed) => return wire::vote_from(installed.vote.as_ref()),
            other => return Err(unexpected(&other)),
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

struct Transfer<'n> {
    network: &'n Network,
    wire: Wire,
    files: SnapshotFiles,
    /// The number of chunks sent. `taken` counts those that the peer has confirmed.
    chunks: u64,
    taken: u64,
}

impl Transfer<'_> {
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
            let (source, name) = (self.files.source.clone(), file.name.clone());
            let bytes = blocking(self.network.mode, move || {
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
            }
        }
        Ok(offset - file.offset)
    }
}
