//! The last heartbeat of each worker. It is part of the leader's office: after a change of leader,
//! workers appear again with their next heartbeat.

use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;
use steadfast_engine::id::NamespaceNumber;
use steadfast_proto::temporal::enums::v1::WorkerStatus;
use steadfast_proto::temporal::worker::v1::WorkerHeartbeat;
use tokio::time::Instant;

/// A worker that is silent for this long has gone. SDKs send a heartbeat each minute.
const HEARTBEAT_RETENTION: Duration = Duration::from_secs(5 * 60);
/// Limit of an instance key in bytes. SDKs send UUIDs, and a page token must hold the key.
const KEY_BYTES_MAX: usize = 1_000;

/// The memory of an entry besides its key and its heartbeat, in bytes.
const ENTRY_BYTES: usize = 192;

/// Why a worker is not listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum NotListed {
    #[error("the heartbeats of all workers exceed {mib} MiB; this worker is not listed")]
    Full { mib: usize },
    #[error("worker_instance_key exceeds the limit of {KEY_BYTES_MAX} bytes")]
    LongKey,
}

/// All workers that send heartbeats.
#[derive(Debug)]
pub(crate) struct Workers {
    state: Mutex<State>,
    /// Memory for all heartbeats. 64 MiB hold those of about 50,000 workers.
    bytes_max: usize,
}

#[derive(Debug, Default)]
struct State {
    last: BTreeMap<(NamespaceNumber, String), Last>,
    bytes: usize,
}

#[derive(Debug)]
struct Last {
    /// Stays encoded: the decoded message can be many times larger.
    heartbeat: Bytes,
    bytes: usize,
    at: Instant,
}

impl State {
    fn remove(&mut self, key: &(NamespaceNumber, String)) {
        if let Some(removed) = self.last.remove(key) {
            self.bytes -= removed.bytes;
        }
    }

    fn forget_silent(&mut self) {
        let bytes = &mut self.bytes;
        self.last.retain(|_, last| {
            let stays = last.at.elapsed() < HEARTBEAT_RETENTION;
            if !stays {
                *bytes -= last.bytes;
            }
            stays
        });
    }
}

impl Workers {
    pub(crate) fn new(bytes_max: usize) -> Self {
        let state = Mutex::default();
        Self { state, bytes_max }
    }

    /// Replaces a worker's heartbeat, or removes the worker if it has shut down. A heartbeat without an
    /// instance key is ignored, as by Temporal.
    pub(crate) fn record(
        &self,
        namespace: NamespaceNumber,
        heartbeat: WorkerHeartbeat,
    ) -> Result<(), NotListed> {
        match heartbeat.worker_instance_key.len() {
            0 => return Ok(()),
            1..=KEY_BYTES_MAX => {}
            _ => return Err(NotListed::LongKey),
        }
        let key = (namespace, heartbeat.worker_instance_key.clone());
        let encoded = Bytes::from(heartbeat.encode_to_vec());
        let bytes = encoded.len() + key.1.len() + ENTRY_BYTES;
        let mut state = self.state.lock();
        state.remove(&key);
        if heartbeat.status() == WorkerStatus::Shutdown {
            return Ok(());
        }
        if state.bytes + bytes > self.bytes_max {
            let mib = self.bytes_max >> 20;
            return Err(NotListed::Full { mib });
        }
        state.bytes += bytes;
        let at = Instant::now();
        state.last.insert(
            key,
            Last {
                heartbeat: encoded,
                bytes,
                at,
            },
        );
        Ok(())
    }

    /// Forgets the workers that have gone.
    pub(crate) fn sweep(&self) {
        self.state.lock().forget_silent();
    }

    /// Returns a worker's last heartbeat.
    pub(crate) fn get(&self, namespace: NamespaceNumber, key: &str) -> Option<WorkerHeartbeat> {
        let state = self.state.lock();
        let last = state.last.get(&(namespace, key.to_owned()))?;
        let encoded = (last.at.elapsed() < HEARTBEAT_RETENTION).then(|| last.heartbeat.clone());
        drop(state);
        WorkerHeartbeat::decode(encoded?).ok()
    }

    /// Calls `visit` for the workers of a namespace in the order of their instance keys, from the one after
    /// `after` on, until it returns false.
    pub(crate) fn visit(
        &self,
        namespace: NamespaceNumber,
        after: &str,
        mut visit: impl FnMut(&WorkerHeartbeat) -> bool,
    ) {
        let state = self.state.lock();
        let from = Bound::Excluded((namespace, after.to_owned()));
        let all = state.last.range((from, Bound::Unbounded));
        let own = all.take_while(|((found, _), _)| *found == namespace);
        let alive = own.filter(|(_, last)| last.at.elapsed() < HEARTBEAT_RETENTION);
        let encoded = alive.map(|(_, last)| last.heartbeat.clone());
        for heartbeat in encoded.flat_map(WorkerHeartbeat::decode) {
            if !visit(&heartbeat) {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES_MAX: usize = 64 << 20;
    const NAMESPACE: NamespaceNumber = NamespaceNumber(1);

    fn heartbeat(key: &str, status: WorkerStatus) -> WorkerHeartbeat {
        WorkerHeartbeat {
            worker_instance_key: key.to_owned(),
            status: status.into(),
            ..WorkerHeartbeat::default()
        }
    }

    fn keys(workers: &Workers) -> Vec<String> {
        let mut keys = Vec::new();
        workers.visit(NAMESPACE, "", |worker| {
            keys.push(worker.worker_instance_key.clone());
            true
        });
        keys
    }

    #[tokio::test(start_paused = true)]
    async fn a_worker_is_listed_until_it_shuts_down_or_falls_silent() {
        let workers = Workers::new(BYTES_MAX);
        for key in ["b", "a", "c", ""] {
            let running = heartbeat(key, WorkerStatus::Running);
            assert_eq!(workers.record(NAMESPACE, running), Ok(()));
        }
        assert_eq!(keys(&workers), ["a", "b", "c"]);
        let shut_down = heartbeat("b", WorkerStatus::Shutdown);
        assert_eq!(workers.record(NAMESPACE, shut_down), Ok(()));
        assert_eq!(workers.get(NAMESPACE, "b"), None);
        tokio::time::sleep(HEARTBEAT_RETENTION / 2).await;
        let alive = heartbeat("c", WorkerStatus::Running);
        assert_eq!(workers.record(NAMESPACE, alive), Ok(()));
        tokio::time::sleep(HEARTBEAT_RETENTION / 2).await;
        assert_eq!(keys(&workers), ["c"]);
    }

    #[test]
    fn a_worker_whose_key_is_too_long_is_not_listed() {
        let workers = Workers::new(BYTES_MAX);
        let long = heartbeat(&"k".repeat(KEY_BYTES_MAX + 1), WorkerStatus::Running);
        assert_eq!(workers.record(NAMESPACE, long), Err(NotListed::LongKey));
        assert!(keys(&workers).is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn memory_is_bounded_and_silent_workers_make_room() {
        let workers = Workers::new(BYTES_MAX);
        let large = |key: &str| WorkerHeartbeat {
            sdk_name: "x".repeat(BYTES_MAX / 2),
            ..heartbeat(key, WorkerStatus::Running)
        };
        assert_eq!(workers.record(NAMESPACE, large("a")), Ok(()));
        assert_eq!(
            workers.record(NAMESPACE, large("b")),
            Err(NotListed::Full { mib: 64 })
        );
        // Replaced, not added.
        assert_eq!(workers.record(NAMESPACE, large("a")), Ok(()));
        tokio::time::sleep(HEARTBEAT_RETENTION).await;
        workers.sweep();
        assert_eq!(workers.state.lock().bytes, 0);
        assert_eq!(workers.record(NAMESPACE, large("b")), Ok(()));
        assert_eq!(keys(&workers), ["b"]);
    }
}
