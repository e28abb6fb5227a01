//! What the list of task queues reads of the matching.

use super::{Matching, STICKY_GRACE, SeenPoller};
use std::ops::Bound::{Excluded, Unbounded};
use std::time::Duration;
use steadfast_engine::deployment::VersionId;
use steadfast_engine::id::QueueKey;
use steadfast_engine::routing::poller_version;

/// The workers that polled a queue in the last five minutes.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct RecentPollers {
    pub(crate) count: usize,
    /// The time since the last poll and the identity of some workers, the latest first. The time is
    /// zero while a poll waits.
    pub(crate) latest: Vec<(Duration, String)>,
}

impl Matching {
    /// Returns the time since this node took office. It knows no earlier polls.
    pub(crate) fn age(&self) -> Duration {
        self.since.elapsed()
    }

    /// Returns the next queue of the same namespace that was used lately.
    pub(crate) fn queue_after(&self, after: &QueueKey) -> Option<QueueKey> {
        let state = self.lock();
        let (next, _) = state.lines.range((Excluded(after), Unbounded)).next()?;
        (next.namespace == after.namespace).then(|| next.clone())
    }

    /// Returns whether no worker of this version has polled a queue lately. A new leader does not know.
    pub(crate) fn lacks_pollers(&self, queue: &QueueKey, version: &VersionId) -> bool {
        let is_of_version = |it: &SeenPoller| poller_version(&it.worker).as_ref() == Some(version);
        self.age() >= STICKY_GRACE && !self.pollers(queue).iter().any(is_of_version)
    }

    /// Counts the pollers of a queue, and names up to `named_max`. A sticky queue has none here.
    pub(crate) fn recent_pollers(&self, queue: &QueueKey, named_max: usize) -> RecentPollers {
        let state = self.lock();
        let Some(line) = state.lines.get(queue).filter(|line| !line.is_sticky) else {
            return RecentPollers::default();
        };
        let mut ages = line.poll_ages();
        ages.sort_unstable();
        let latest = ages.iter().take(named_max);
        RecentPollers {
            count: ages.len(),
            latest: latest.map(|(age, it)| (*age, (*it).to_owned())).collect(),
        }
    }
}
