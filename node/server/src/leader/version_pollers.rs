//! Knows which versions of worker deployments have pollers. A version with pollers must not be
//! deleted. Only the leader sees the polls, and they cost no log entry.
//!
//! A new leader has not seen the polls of its predecessor. So for a while it vouches only for the
//! versions whose first poll it has seen itself.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::deployment::VersionId;
use steadfast_engine::id::NamespaceNumber;
use tokio::time::Instant;

/// Workers find a new leader within this time: the SDKs wait at most 10 s between two attempts.
const RECONNECT: Duration = Duration::from_secs(15);
/// Limits the workers that are told apart in one version. Further workers share one entry, which no
/// shutdown removes.
const WORKERS_MAX: usize = 1_000;

/// The time when a worker's last poll ended. Each open poll holds a reference.
type LastPoll = Arc<Mutex<Instant>>;

#[derive(Debug)]
pub(crate) struct VersionPollers {
    since: Instant,
    versions: Mutex<BTreeMap<(NamespaceNumber, VersionId), Workers>>,
}

#[derive(Debug, Default)]
struct Workers {
    /// Whether this leader has seen the version's first poll.
    is_complete: bool,
    /// The retention at the last poll.
    retention: Duration,
    by_instance_key: BTreeMap<String, LastPoll>,
}

/// A poll of a versioned worker, for as long as it waits.
#[derive(Debug)]
pub(crate) struct OpenPoll(LastPoll);

impl Drop for OpenPoll {
    fn drop(&mut self) {
        *self.0.lock() = Instant::now();
    }
}

fn is_recent(last: &LastPoll, retention: Duration) -> bool {
    Arc::strong_count(last) > 1 || last.lock().elapsed() < retention
}

impl Workers {
    fn polled_within(&self, retention: Duration) -> bool {
        let mut workers = self.by_instance_key.values();
        workers.any(|last| is_recent(last, retention))
    }
}

impl VersionPollers {
    pub(crate) fn new() -> Self {
        Self {
            since: Instant::now(),
            versions: Mutex::default(),
        }
    }

    /// Returns whether all workers of the last `retention` have polled this leader, or are gone.
    fn has_seen_all(&self, retention: Duration) -> bool {
        self.since.elapsed() >= retention.max(RECONNECT)
    }

    /// Notes the start of a poll. `is_first` says that no worker has polled the version before.
    pub(crate) fn begin(
        &self,
        version: (NamespaceNumber, VersionId),
        instance_key: &str,
        is_first: bool,
        retention: Duration,
    ) -> OpenPoll {
        let mut versions = self.versions.lock();
        if !versions.contains_key(&version) {
            versions
                .retain(|_, it| it.polled_within(it.retention) || !self.has_seen_all(it.retention));
        }
        let workers = versions.entry(version).or_default();
        workers.is_complete |= is_first;
        workers.retention = retention;
        let known = &mut workers.by_instance_key;
        if let Some(last) = known.get(instance_key) {
            return OpenPoll(Arc::clone(last));
        }
        known.retain(|_, last| is_recent(last, retention));
        let key = if known.len() < WORKERS_MAX {
            instance_key
        } else {
            ""
        };
        let last = known.entry(key.to_owned());
        OpenPoll(Arc::clone(
            last.or_insert_with(|| Arc::new(Mutex::new(Instant::now()))),
        ))
    }

    /// Forgets a version that was refused, so that refused polls take no memory.
    pub(crate) fn forget_refused(&self, version: &(NamespaceNumber, VersionId)) {
        let mut versions = self.versions.lock();
        if versions
            .get(version)
            .is_some_and(|it| !it.polled_within(Duration::ZERO))
        {
            versions.remove(version);
        }
    }

    /// Forgets a worker that has shut down.
    pub(crate) fn forget_worker(&self, namespace: NamespaceNumber, instance_key: &str) {
        let mut versions = self.versions.lock();
        let later = versions.range_mut((namespace, VersionId::default())..);
        for (_, workers) in later.take_while(|((number, _), _)| *number == namespace) {
            workers.by_instance_key.remove(instance_key);
        }
    }

    /// Returns whether it is certain that no worker has polled a version within `retention`.
    pub(crate) fn is_unpolled(
        &self,
        version: &(NamespaceNumber, VersionId),
        retention: Duration,
    ) -> bool {
        let versions = self.versions.lock();
        let workers = versions.get(version);
        let knows = self.has_seen_all(retention) || workers.is_some_and(|it| it.is_complete);
        knows && !workers.is_some_and(|it| it.polled_within(retention))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    const RETENTION: Duration = Duration::from_secs(300);

    fn version(build_id: &str) -> (NamespaceNumber, VersionId) {
        (NamespaceNumber(1), VersionId::new("shop", build_id))
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_leader_vouches_only_for_versions_whose_first_poll_it_saw() {
        let pollers = VersionPollers::new();
        drop(pollers.begin(version("old"), "a", false, RETENTION));
        drop(pollers.begin(version("new"), "a", true, RETENTION));
        let unpolled =
            || ["unseen", "old", "new"].map(|it| pollers.is_unpolled(&version(it), RETENTION));
        assert_eq!(unpolled(), [false; 3]);
        pollers.forget_worker(NamespaceNumber(1), "a");
        assert_eq!(unpolled(), [false, false, true]);
        advance(RETENTION).await;
        assert_eq!(unpolled(), [true; 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_retention_begins_when_the_last_poll_ends() {
        let pollers = VersionPollers::new();
        let poll = pollers.begin(version("1"), "a", true, RETENTION);
        advance(2 * RETENTION).await;
        assert!(!pollers.is_unpolled(&version("1"), RETENTION));
        drop(poll);
        assert!(!pollers.is_unpolled(&version("1"), RETENTION));
        advance(RETENTION).await;
        assert!(pollers.is_unpolled(&version("1"), RETENTION));
    }

    #[tokio::test(start_paused = true)]
    async fn a_worker_beyond_the_limit_still_counts() {
        let pollers = VersionPollers::new();
        for worker in 0..=WORKERS_MAX {
            drop(pollers.begin(version("1"), &worker.to_string(), true, RETENTION));
        }
        for worker in 0..WORKERS_MAX {
            pollers.forget_worker(NamespaceNumber(1), &worker.to_string());
        }
        assert!(!pollers.is_unpolled(&version("1"), RETENTION));
    }
}
