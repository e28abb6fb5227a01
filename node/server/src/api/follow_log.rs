//! Streams the committed log to a continuous backup.
//!
//! The stream reads the log behind `apply`, so a slow client delays nothing. Any node sends the
//! entries that it has. Only the leader goes on, because only it knows that no entry is missing.

use super::Api;
use super::status::{convert_fault, convert_unavailable};
use crate::shard::{Shard, first_stamp};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_engine::read::namespace;
use steadfast_proto::internal::admin::v1 as wire;
use steadfast_proto::internal::admin::v1::log_entry::Content as WireContent;
use steadfast_raft::{Committed, Content, LOG_READERS_MAX, LogReader, Position};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::codegen::BoxStream;
use tonic::{Request, Status};

/// A stream ends after this time, so that the caller's key is checked again.
const LIFETIME: Duration = Duration::from_secs(300);
/// New entries gather for this time, and share a message.
const GATHERING_TIME: Duration = Duration::from_millis(100);
/// The pause after each message of a backlog. It limits the stream to about 100 MiB a second.
const BACKLOG_PAUSE: Duration = Duration::from_millis(10);
/// Without entries, the leader confirms this often that there are none.
const IDLE_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) type LogStream = BoxStream<wire::LogPart>;

pub(super) async fn follow_log(
    api: &Api,
    request: Request<wire::FollowLogRequest>,
) -> Result<LogStream, Status> {
    let (request, shard) = (request.into_inner(), api.shard.clone());
    let meta = namespace::meta(&shard.view()).map_err(|fault| convert_fault(&fault))?;
    if !request.cluster_id.is_empty() && request.cluster_id != meta.cluster_id {
        return Err(Status::not_found("the node belongs to another cluster"));
    }
    let raft = shard.core.raft();
    let raft = raft.ok_or_else(|| Status::unavailable("the node is starting"))?;
    let reader = raft.open_log_reader(request.reader_id).ok_or_else(|| {
        Status::resource_exhausted(format!(
            "{LOG_READERS_MAX} clients follow the log of this node already"
        ))
    })?;
    let (parts, stream) = mpsc::channel(1);
    let (watchdog, stopping) = (shard.watchdog().clone(), shard.polls_end().clone());
    let mut sender = Sender {
        shard,
        reader: Arc::new(reader),
        parts: parts.clone(),
        next: request.next_index,
        previous_term: request.previous_term,
    };
    watchdog.clone().task("follow the log", async move {
        let send = async {
            if let Some(Err(status)) = watchdog.call(sender.run()).await {
                parts.send(Err(status)).await.ok();
            }
        };
        tokio::select! {
            biased;
            () = stopping.cancelled() => {}
            () = parts.closed() => {}
            () = sleep(LIFETIME) => {}
            () = send => {}
        }
    });
    Ok(Box::pin(ReceiverStream::new(stream)))
}

struct Sender {
    shard: Shard,
    reader: Arc<LogReader>,
    parts: mpsc::Sender<Result<wire::LogPart, Status>>,
    /// The first entry that the client lacks; 0 for the next one that is committed.
    next: u64,
    /// The term that the client has for the entry before; 0 if there is nothing to check.
    previous_term: u64,
}

impl Sender {
    async fn run(&mut self) -> Result<(), Status> {
        loop {
            let applied = self.shard.store().applied();
            let applied = applied.filter(|_| self.next > 0);
            if let Some(applied) = applied.filter(|applied| applied.index >= self.next - 1) {
                self.check_previous_term().await?;
                self.reader.hold(self.next);
                if applied.index >= self.next {
                    self.send_entries(applied).await?;
                    if self.next <= applied.index {
                        sleep(BACKLOG_PAUSE).await;
                        continue;
                    }
                    if self.shard.is_leader() {
                        sleep(GATHERING_TIME).await;
                        continue;
                    }
                }
            }
            let until = Instant::now() + IDLE_INTERVAL;
            self.confirm().await?;
            let rest = until.saturating_duration_since(Instant::now());
            timeout(rest, self.shard.wait_for_entry(self.next))
                .await
                .ok();
        }
    }

    async fn check_previous_term(&mut self) -> Result<(), Status> {
        let (term, index) = (std::mem::take(&mut self.previous_term), self.next - 1);
        if term == 0 {
            return Ok(());
        }
        match self.read(move |log| log.position(index)).await? {
            Some(position) if position.term != term => Err(other_log(index)),
            Some(_) | None => Ok(()),
        }
    }

    async fn send_entries(&mut self, applied: Position) -> Result<(), Status> {
        let from = self.next;
        let entries = self.read(move |log| log.read(from, applied)).await?;
        if entries.is_empty() {
            self.reader.release();
            let text = format!("the node has purged log entry {from}");
            return Err(Status::out_of_range(text));
        }
        let clocks = Clocks::of(&self.shard);
        let convert = |entry| convert_entry(entry, clocks);
        let entries: Vec<wire::LogEntry> = entries.into_iter().map(convert).collect();
        // Each call that was acknowledged before an entry was proposed has an earlier entry.
        let until = entries.iter().map(|entry| entry.time_ns).max();
        self.send(entries, until.unwrap_or(0)).await;
        Ok(())
    }

    /// Tells the client that it has everything that was acknowledged until now, if that is so.
    async fn confirm(&mut self) -> Result<(), Status> {
        let now = self.shard.core.time.agreed_now();
        let applied = self.shard.read().await.map(|view| view.applied());
        let applied = applied.map_err(|why| {
            // The client goes on at the leader.
            self.reader.release();
            convert_unavailable(why)
        })?;
        if self.next == 0 {
            self.next = applied + 1;
            self.reader.hold(self.next);
        }
        match self.next.cmp(&(applied + 1)) {
            std::cmp::Ordering::Less => {}
            std::cmp::Ordering::Equal => {
                self.check_previous_term().await?;
                self.send(Vec::new(), now.0).await;
            }
            std::cmp::Ordering::Greater => return Err(other_log(self.next - 1)),
        }
        Ok(())
    }

    async fn send(&mut self, entries: Vec<wire::LogEntry>, complete_until_ns: i64) {
        let first_index = self.next;
        self.next += entries.len() as u64;
        let part = wire::LogPart {
            first_index,
            entries,
            complete_until_ns,
        };
        // If the client has left, the task ends.
        self.parts.send(Ok(part)).await.ok();
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&LogReader) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Status> {
        let reader = self.reader.clone();
        let found = steadfast_net::blocking(move || read(&reader)).await;
        let found = found.and_then(|found| found);
        found.map_err(|error| Status::data_loss(format!("the log cannot be read: {error}")))
    }
}

fn other_log(index: u64) -> Status {
    Status::already_exists(format!(
        "the series has a log entry {index} that the cluster does not have; if the disks of the \
         cluster were set back, follow it into a new series"
    ))
}

/// The wall time of the majority, and cluster time at the same moment.
#[derive(Clone, Copy)]
struct Clocks {
    wall: Timestamp,
    cluster: Timestamp,
}

impl Clocks {
    fn of(shard: &Shard) -> Self {
        let cluster = shard.is_leader().then(|| shard.core.time.now());
        let wall = shard.core.time.agreed_now();
        let cluster = cluster.unwrap_or(wall);
        Self { wall, cluster }
    }

    /// Returns a wall time that is not after the moment of a stamp. After the clocks were set back,
    /// cluster time is ahead of them, and runs a tenth slower until they meet.
    fn wall_time(self, stamp: Timestamp) -> i64 {
        let ahead = self.cluster.since(self.wall).0;
        let slowed = (self.cluster.since(stamp).0 / 9).min(ahead);
        (stamp.0 - ahead - slowed).min(self.wall.0)
    }
}

fn convert_entry(Committed { position, content }: Committed, clocks: Clocks) -> wire::LogEntry {
    let (stamp, content) = match content {
        Content::Blank => (None, None),
        Content::Membership(bytes) => (None, Some(WireContent::Membership(bytes))),
        Content::Normal(bytes) => (first_stamp(&bytes), Some(WireContent::Item(bytes))),
    };
    wire::LogEntry {
        term: position.term,
        leader: position.leader,
        time_ns: stamp.map_or(0, |stamp| clocks.wall_time(stamp)),
        content,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stamp_of_a_cluster_time_that_is_ahead_becomes_wall_time() {
        let wall_time = |cluster, stamp| {
            let (wall, cluster) = (Timestamp(1_000), Timestamp(cluster));
            Clocks { wall, cluster }.wall_time(Timestamp(stamp))
        };
        assert_eq!(wall_time(1_000, 100), 100);
        assert_eq!(wall_time(1_500, 1_410), 900);
        assert_eq!(wall_time(990, 900), 900, "an early time loses no call");
        assert_eq!(wall_time(1_000, 5_000), 1_000);
    }
}
