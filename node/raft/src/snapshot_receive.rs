//! The receiving side of a snapshot.

use crate::apply_thread::{ApplyMode, blocking};
use crate::encoding;
use crate::inbound::Served;
use crate::log_store::LogStore;
use crate::machine::{MissingFile, SnapshotStage, WholeSnapshot};
use crate::state_machine::{Machine, SnapshotData};
use crate::transport::{LinkError, Wire};
use crate::types::{Snapshot, SnapshotMeta, Vote};
use crate::wire::{self, Body, frame};
use bytes::Bytes;
use futures::StreamExt;
use openraft::async_runtime::WatchReceiver;
use std::time::Duration;
use steadfast_proto::internal::raft::v1 as proto;
use steadfast_storage::log::Position;
use tokio::sync::{Mutex, MutexGuard, mpsc};
use tokio::time::timeout;

/// Limits how long this node waits for the next frame of the leader. The files received so far are
/// kept for the next attempt.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// During long work, this node tells the sender this often that it is still at work.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// How much of a snapshot has arrived. Files that were whole before this attempt do not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SnapshotProgress {
    pub received_bytes: u64,
    pub needed_bytes: u64,
}

/// Allows one transfer at a time, because all use the same staged files.
#[derive(Debug, Default)]
pub(crate) struct Transfers {
    turn: Mutex<()>,
    progress: parking_lot::Mutex<Option<SnapshotProgress>>,
}

impl Transfers {
    pub(crate) fn progress(&self) -> Option<SnapshotProgress> {
        *self.progress.lock()
    }

    async fn turn(&self) -> Turn<'_> {
        Turn {
            _lock: self.turn.lock().await,
            transfers: self,
        }
    }
}

/// The turn of one transfer. Its progress is shown until it is dropped.
struct Turn<'a> {
    _lock: MutexGuard<'a, ()>,
    transfers: &'a Transfers,
}

impl Turn<'_> {
    fn show(&self, progress: SnapshotProgress) {
        *self.transfers.progress.lock() = Some(progress);
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        *self.transfers.progress.lock() = None;
    }
}

/// Receives a snapshot and installs it, after the lane's `first` frame. Reports a failure to the
/// sender.
pub(crate) async fn receive(
    mut wire: Wire,
    first: Result<Body, LinkError>,
    served: &Served,
    transfers: &Transfers,
) {
    let last = match transfer(&mut wire, first, served, transfers).await {
        Ok(vote) => Body::Installed(proto::SnapshotInstalled {
            vote: Some(wire::vote_to(&vote)),
        }),
        // The sender continues after a closed lane, but would check all its files after a failure.
        Err(error @ (LinkError::Broken | LinkError::Timeout(_))) => {
            return tracing::info!(%error, "a snapshot was interrupted; its files are kept");
        }
        Err(error) => {
            tracing::warn!(%error, "snapshot not received");
            Body::Failed(error.to_string())
        }
    };
    drop(wire.sender.send(frame(last)).await);
    // The sender closes the lane when it has read the last frame.
    drop(timeout(IDLE_TIMEOUT, wire.receiver.next()).await);
}

pub(crate) async fn next(wire: &mut Wire) -> Result<Body, LinkError> {
    match timeout(IDLE_TIMEOUT, wire.receiver.next()).await {
        Ok(frame) => frame.and_then(|frame| frame.body).ok_or(LinkError::Broken),
        Err(_) => Err(LinkError::Timeout(IDLE_TIMEOUT)),
    }
}

fn failed(error: &dyn std::fmt::Display) -> LinkError {
    LinkError::Failed(error.to_string())
}

/// Does work whose time grows with the state, and keeps the sender from timing out meanwhile. The
/// work goes on if the lane breaks.
pub(crate) async fn reporting<T>(
    sender: &mpsc::Sender<proto::Frame>,
    work: impl Future<Output = T>,
) -> T {
    let mut work = std::pin::pin!(work);
    loop {
        if let Ok(result) = timeout(REPORT_INTERVAL, &mut work).await {
            return result;
        }
        // The sender reads the number of chunks only while it sends them.
        let report = Body::Received(proto::SnapshotReceived::default());
        drop(sender.try_send(frame(report)));
    }
}

async fn transfer(
    wire: &mut Wire,
    first: Result<Body, LinkError>,
    served: &Served,
    transfers: &Transfers,
) -> Result<Vote, LinkError> {
    let (raft, machine, log) = (&served.raft, &served.machine, &served.log);
    let Body::Offer(offer) = first? else {
        return Err(LinkError::Protocol(
            "a snapshot without an offer".to_owned(),
        ));
    };
    let vote = wire::vote_from(offer.vote.as_ref())?;
    let membership = encoding::stored_membership(&offer.membership).map_err(|e| failed(&e))?;
    let last_log_id = offer.last_log_id.as_ref().map(wire::log_id_from);
    let meta = SnapshotMeta {
        last_log_id,
        last_membership: membership,
    };

    let turn = tokio::select! {
        biased;
        turn = reporting(&wire.sender, transfers.turn()) => turn,
        _ = wire.receiver.next() => return Err(LinkError::Broken),
    };
    let (mine, applied) = {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        (metrics.vote, metrics.last_applied)
    };
    if offer.rebuild {
        let position = meta.last_log_id.as_ref().map(encoding::position);
        let Some(position) = position else {
            return Err(LinkError::Protocol("a rebuild from nothing".to_owned()));
        };
        rebuild(wire, machine, log, position, offer.manifest, &turn).await?;
        return Ok(mine);
    }
    // Refuses snapshots from a former leader, and snapshots with nothing new.
    if mine > vote || meta.last_log_id <= applied {
        return Ok(mine);
    }

    let received = receive_files(wire, machine, offer.manifest, &turn).await?;
    let snapshot = Snapshot {
        meta,
        snapshot: SnapshotData::Received(received),
    };
    let response = reporting(&wire.sender, raft.install_full_snapshot(vote, snapshot))
        .await
        .map_err(|e| failed(&e))?;
    Ok(response.vote)
}

/// Replaces a wrong state. openraft is not involved, because the applied position does not change.
async fn rebuild(
    wire: &mut Wire,
    machine: &Machine,
    log: &LogStore,
    position: Position,
    manifest: Bytes,
    turn: &Turn<'_>,
) -> Result<(), LinkError> {
    let unwanted = || LinkError::Failed("no such rebuild is wanted now".to_owned());
    let wanted = machine.is_to_rebuild(position).await;
    if !wanted.map_err(|error| failed(&error))? || !log.has_entries_after(position) {
        return Err(unwanted());
    }
    let snapshot = receive_files(wire, machine, manifest, turn).await?;
    let done = machine.rebuild(snapshot, position, log.clone());
    let done = reporting(&wire.sender, done).await;
    if done.map_err(|error| failed(&error))? {
        Ok(())
    } else {
        Err(unwanted())
    }
}

/// Receives the missing files and checks them. The check must happen before openraft gets the
/// snapshot, because openraft would treat damaged files from the sender as a fault of this node's
/// disk.
async fn receive_files(
    wire: &mut Wire,
    machine: &Machine,
    manifest: Bytes,
    turn: &Turn<'_>,
) -> Result<WholeSnapshot, LinkError> {
    let stage = machine
        .stage(manifest)
        .await
        .map_err(|error| failed(&error))?;
    receive_staged(wire, machine.mode(), stage, |progress| turn.show(progress)).await
}

/// Asks for the missing files of a stage, receives them and checks them.
pub(crate) async fn receive_staged(
    wire: &mut Wire,
    mode: ApplyMode,
    stage: Box<dyn SnapshotStage>,
    show: impl Fn(SnapshotProgress),
) -> Result<WholeSnapshot, LinkError> {
    let files = stage.missing();
    let want = files.iter().map(|file| proto::snapshot_want::MissingFile {
        name: file.name.clone(),
        offset: file.offset,
        length: file.length,
    });
    let want = proto::SnapshotWant {
        files: want.collect(),
    };
    send(wire, Body::Want(want)).await?;
    let stage = fill(wire, mode, stage, &files, show).await?;
    let checked = blocking(mode, move || stage.finish());
    reporting(&wire.sender, checked)
        .await
        .map_err(|error| failed(&error))?
        .map_err(|error| failed(&error))
}

pub(crate) async fn send(wire: &mut Wire, body: Body) -> Result<(), LinkError> {
    match timeout(IDLE_TIMEOUT, wire.sender.send(frame(body))).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) => Err(LinkError::Broken),
        Err(_) => Err(LinkError::Timeout(IDLE_TIMEOUT)),
    }
}

async fn fill(
    wire: &mut Wire,
    mode: ApplyMode,
    mut stage: Box<dyn SnapshotStage>,
    files: &[MissingFile],
    show: impl Fn(SnapshotProgress),
) -> Result<Box<dyn SnapshotStage>, LinkError> {
    let mut progress = SnapshotProgress::default();
    for file in files {
        // The lengths come from a peer.
        progress.needed_bytes = progress.needed_bytes.saturating_add(file.length);
        progress.received_bytes += file.offset;
    }
    show(progress);
    let mut chunks = 0;
    for (number, file) in (0u32..).zip(files) {
        let mut offset = file.offset;
        while offset < file.length {
            let Body::Chunk(chunk) = next(wire).await? else {
                return Err(LinkError::Protocol(
                    "a snapshot without its chunk".to_owned(),
                ));
            };
            let end = offset + chunk.bytes.len() as u64;
            let expected = chunk.file == number && chunk.offset == offset;
            if !expected || chunk.bytes.is_empty() || end > file.length {
                return Err(LinkError::Protocol("a chunk out of order".to_owned()));
            }
            let name = file.name.clone();
            stage = blocking(mode, move || {
                stage
                    .write(&name, chunk.offset, &chunk.bytes)
                    .map(|()| stage)
            })
            .await
            .map_err(|error| failed(&error))?
            .map_err(|error| failed(&error))?;
            progress.received_bytes += end - offset;
            show(progress);
            offset = end;
            chunks += 1;
            send(wire, Body::Received(proto::SnapshotReceived { chunks })).await?;
        }
    }
    Ok(stage)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_install_of_an_hour_is_never_silent_and_outlives_its_lane() {
        let (sender, mut frames) = mpsc::channel(1);
        let install = reporting(&sender, tokio::time::sleep(Duration::from_secs(3_600)));
        let leader = async move {
            for _ in 0..600 {
                let report = timeout(IDLE_TIMEOUT, frames.recv()).await.unwrap().unwrap();
                assert!(matches!(report.body, Some(Body::Received(_))));
            }
        };
        tokio::join!(install, leader);
    }
}
