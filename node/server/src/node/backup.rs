//! Streams the files of a mark to a client that makes a backup.

use crate::api::{AdminError, BackupStream};
use crate::shard::Shard;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use steadfast_engine::read::namespace;
use steadfast_proto::internal::admin::v1 as wire;
use steadfast_proto::internal::admin::v1::backup_part::Part;
use steadfast_storage::state::PinnedManifest;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

/// Limits the backups at a time: each keeps files on the disk that merges would remove.
const BACKUPS_MAX: usize = 1;
/// Limits one part, in bytes.
const CHUNK_BYTES: usize = 256 << 10;
/// Limits the parts that wait for the connection, and so the memory of a backup.
const WAITING_PARTS_MAX: usize = 2;
/// The default speed, in bytes per second.
const DEFAULT_BYTES_PER_SECOND: u64 = 64 << 20;
/// A client that takes no data for this long is disconnected, and the files are released.
const IDLE_LIMIT: Duration = Duration::from_secs(30);
/// Limits the wait for the mark. A node that takes longer is too far behind for a backup.
const MARK_WAIT: Duration = Duration::from_secs(60);

/// Starts the backups of a node.
#[derive(Debug)]
pub(super) struct Backups {
    shard: Shard,
    node_id: u64,
    cluster_name: String,
    room: Arc<Semaphore>,
}

impl Backups {
    pub(super) fn new(shard: Shard, node_id: u64, cluster_name: String) -> Self {
        Self {
            shard,
            node_id,
            cluster_name,
            room: Arc::new(Semaphore::new(BACKUPS_MAX)),
        }
    }

    /// Waits until the requested mark or a later one is durable here, and streams its files.
    pub(super) async fn begin(
        &self,
        request: wire::BackupRequest,
    ) -> Result<BackupStream, AdminError> {
        let index = request.index;
        let Ok(permit) = self.room.clone().try_acquire_owned() else {
            let text = "this node is making a backup already; ask another, or try again later";
            return Err(AdminError::Busy(text.to_owned()));
        };
        let store = self.shard.store();
        let mut durable = store.durable();
        let reached = durable.wait_for(|durable| {
            durable
                .position
                .is_some_and(|position| position.index >= index)
        });
        match timeout(MARK_WAIT, reached).await {
            Ok(Ok(_)) => {}
            Ok(Err(_)) => return Err(AdminError::Refused("this node is stopping".to_owned())),
            Err(_) => {
                return Err(AdminError::Refused(format!(
                    "node {} is behind: it has not written the mark at {index} within {} s; ask \
                     another node",
                    self.node_id,
                    MARK_WAIT.as_secs()
                )));
            }
        }
        if !self.shard.is_sound() {
            return Err(AdminError::Refused(format!(
                "the state of node {} is not that of a majority; ask another node",
                self.node_id
            )));
        }
        let pinned = store.manifest();
        let head = self.head(&pinned)?;
        let pace = match request.bytes_per_second {
            0 => DEFAULT_BYTES_PER_SECOND,
            given => given,
        };
        let (shard, watchdog) = (self.shard.clone(), self.shard.watchdog().clone());
        let (parts, stream) = mpsc::channel(WAITING_PARTS_MAX);
        watchdog.clone().task("backup", async move {
            let sent = send_files(pinned, head, request.held, &parts, pace);
            match watchdog.call(sent).await {
                Some(Ok(true)) => {
                    let now = shard.known_time().to_proto().seconds.unsigned_abs();
                    shard.telemetry().last_backup.store(now, Ordering::Relaxed);
                }
                Some(Ok(false)) => {}
                Some(Err(why)) => send_failure(&parts, why).await,
                None => send_failure(&parts, "a bug, see the node's log".to_owned()).await,
            }
            drop(permit);
        });
        Ok(Box::pin(ReceiverStream::new(stream)))
    }

    fn head(&self, pinned: &PinnedManifest) -> Result<wire::BackupHead, AdminError> {
        let manifest = pinned.manifest();
        let Some(position) = manifest.position else {
            return Err(AdminError::Refused("this node has no state yet".to_owned()));
        };
        let meta = namespace::meta(&self.shard.view())
            .map_err(|fault| AdminError::Refused(fault.to_string()))?;
        Ok(wire::BackupHead {
            manifest: manifest.encode().into(),
            cluster_id: meta.cluster_id,
            cluster_name: self.cluster_name.clone(),
            node_id: self.node_id,
            term: position.term,
            index: position.index,
            bytes: manifest.files().map(|file| file.len).sum(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        })
    }
}

type Parts = mpsc::Sender<Result<wire::BackupPart, Status>>;

/// Sends all bytes that the client does not hold, and returns whether it took them. The error
/// says why a file cannot be read.
async fn send_files(
    pinned: PinnedManifest,
    head: wire::BackupHead,
    held: BTreeMap<String, u64>,
    parts: &Parts,
    pace: u64,
) -> Result<bool, String> {
    let begun = Instant::now();
    if !send_part(parts, Ok(Part::Head(head))).await {
        return Ok(false);
    }
    let mut sent: u64 = 0;
    let files: Vec<_> = pinned.manifest().files().cloned().collect();
    for file in files {
        // The client discards a file that is too long.
        let here = held.get(&file.name).filter(|bytes| **bytes <= file.len);
        let mut offset = here.copied().unwrap_or(0);
        if offset == file.len {
            continue;
        }
        while offset < file.len {
            let millis = sent.saturating_mul(1_000) / pace;
            sleep_until(begun + Duration::from_millis(millis)).await;
            let (from, name) = (pinned.clone(), file.name.clone());
            let bytes = blocking(move || from.read_file(&name, offset, CHUNK_BYTES)).await;
            let bytes = bytes.map_err(|error| format!("{}: {error}", file.name))?;
            if bytes.is_empty() {
                return Err(format!("{} ends at {offset}", file.name));
            }
            let length = bytes.len() as u64;
            let chunk = wire::BackupChunk {
                name: file.name.clone(),
                offset,
                bytes,
            };
            if !send_part(parts, Ok(Part::Chunk(chunk))).await {
                return Ok(false);
            }
            offset += length;
            sent += length;
        }
        // Only the client would notice damage otherwise, and each backup would fail again.
        let from = pinned.clone();
        blocking(move || from.check_file(&file.name)).await?;
    }
    tracing::info!(bytes = sent, "a backup was sent");
    Ok(true)
}

/// Runs work on the disk outside the runtime's threads.
async fn blocking<T: Send + 'static, E: ToString>(
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, String> {
    let done = steadfast_net::blocking(|| work().map_err(|error| error.to_string()));
    done.await.map_err(|error| error.to_string())?
}

async fn send_part(parts: &Parts, part: Result<Part, Status>) -> bool {
    let part = part.map(|part| wire::BackupPart { part: Some(part) });
    match timeout(IDLE_LIMIT, parts.send(part)).await {
        Ok(Ok(())) => true,
        Ok(Err(_)) => {
            tracing::info!("cancelled a backup, because its client has disconnected");
            false
        }
        Err(_) => {
            tracing::warn!(
                "cancelled a backup, because its client read nothing for {IDLE_LIMIT:?}; check the \
                 client's disk and network, and run the backup again"
            );
            false
        }
    }
}

async fn send_failure(parts: &Parts, why: String) {
    tracing::error!(why, "a backup cannot be read");
    send_part(parts, Err(Status::data_loss(why))).await;
}
