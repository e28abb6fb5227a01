//! Holds waiting polls for the tasks that mutations create, and for the tasks in the backlog.

use super::Matching;
use std::time::Duration;
use steadfast_engine::deployment::VersionId;
use steadfast_engine::id::{QueueKey, Reservation, TaskKind};
use steadfast_engine::task_queue::TaskList;

/// A poll with less time left is not reserved: an unused reservation could hold it past its deadline.
const RESERVED_LEFT: Duration = Duration::from_secs(2);
/// Limits the versions whose polls travel with a mutation for one task. The task of another version
/// needs a claim of its own.
pub(super) const RESERVED_VERSIONS_MAX: usize = 4;

/// A scan of one list's backlog that has begun: the state of the queue's line at that time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BacklogScan {
    pub(crate) version: Option<VersionId>,
    /// The number of tasks queued so far, in all lists.
    pub(super) queued: u64,
    /// The number of claims that have not ended.
    pub(crate) claims: usize,
    /// The number of waiting polls.
    pub(crate) waiting: usize,
}

/// A held poll that claims a task.
#[derive(Debug)]
pub(crate) struct Claim {
    pub(crate) reservation: Reservation,
    /// The version of the poll's list.
    pub(crate) version: Option<VersionId>,
    /// The number of the claimed task. `None` means the first task of the list.
    pub(crate) task: Option<u64>,
}

impl Matching {
    /// Reserves polls of a queue for a task that a mutation may create. Only `apply` knows the task's
    /// version, so it gets one poll of each version. Busy versions have the youngest polls.
    pub(crate) fn reserve(&self, queue: &QueueKey) -> Vec<Reservation> {
        let mut state = self.lock();
        let versions = state.lines.get(queue).map(|line| line.versions());
        let versions = versions.unwrap_or_default().into_iter().rev();
        let reserved = versions
            .take(RESERVED_VERSIONS_MAX)
            .filter_map(|(version, _)| {
                let list = queue.list(version.as_ref());
                state
                    .lets_tasks_pass(list)
                    .then(|| state.hold(list, RESERVED_LEFT))?
            });
        reserved.collect()
    }

    /// Records that a task was queued. A workflow task queue without waiting polls becomes unattended.
    pub(crate) fn task_queued(&self, list: TaskList<'_>) {
        let (mut state, queue) = (self.lock(), list.queue);
        let line = state.lines.entry(queue.clone()).or_default();
        line.queued += 1;
        line.rates.count(list.version, 1, 0);
        line.empty.clear();
        if line.waiting.is_empty() && queue.kind == TaskKind::Workflow {
            state.unattended.insert(queue.clone());
        }
    }

    /// Returns true when the caller must request a scan of a queue's backlog: polls wait, the
    /// backlog may hold tasks, and no scan is requested yet.
    pub(crate) fn request_backlog_scan(&self, queue: &QueueKey) -> bool {
        let mut state = self.lock();
        let Some(line) = state.lines.get_mut(queue) else {
            return false;
        };
        let asks = !line.look_asked && line.may_claim();
        line.look_asked |= asks;
        asks
    }

    /// Returns the versions whose polls wait on a queue. `None` stands for unversioned workers.
    pub(crate) fn waiting_versions(&self, queue: &QueueKey) -> Vec<Option<VersionId>> {
        let versions = self.lock().lines.get(queue).map(|line| line.versions());
        let versions = versions.into_iter().flatten();
        versions.map(|(version, _)| version).collect()
    }

    /// Begins a scan of each list that has waiting polls and may hold tasks. The list with the oldest
    /// poll is first, so the versions take turns under a rate limit.
    pub(crate) fn begin_backlog_scans(&self, queue: &QueueKey) -> Vec<BacklogScan> {
        let mut state = self.lock();
        state.apply_freed_places(queue);
        let Some(line) = state.lines.get_mut(queue) else {
            return Vec::new();
        };
        line.look_asked = false;
        let versions = line.versions().into_iter();
        let unknown = versions.filter(|(version, _)| !line.empty.contains(version));
        let scans = unknown.map(|(version, waiting)| BacklogScan {
            queued: line.queued,
            claims: line.claims_of(version.as_ref()),
            version,
            waiting,
        });
        scans.collect()
    }

    /// Reserves polls for the `found` tasks of a scan, except for tasks that earlier claims will
    /// take. Each reservation is a new claim, and must end with [`Matching::end_claim`].
    pub(crate) fn finish_backlog_scan(
        &self,
        queue: &QueueKey,
        before: &BacklogScan,
        found: usize,
    ) -> Vec<Claim> {
        let mut state = self.lock();
        let mut claims = Vec::new();
        let free = found.saturating_sub(before.claims);
        while claims.len() < free
            && let Some(reservation) =
                state.hold(queue.list(before.version.as_ref()), Duration::ZERO)
        {
            claims.push(Claim {
                reservation,
                version: before.version.clone(),
                task: None,
            });
        }
        let Some(line) = state.lines.get_mut(queue) else {
            return claims;
        };
        line.end_scan(before, claims.len(), found == 0);
        // The polls left before they could get the tasks.
        if free > 0 && claims.is_empty() && queue.kind == TaskKind::Workflow {
            state.unattended.insert(queue.clone());
        }
        claims
    }

    /// Returns the number of claims that have not ended.
    pub(crate) fn claims(&self, list: TaskList<'_>) -> usize {
        let state = self.lock();
        let line = state.lines.get(list.queue);
        line.map_or(0, |line| line.claims_of(list.version))
    }

    /// Returns the number of claims that have not ended, in all lists of a queue.
    pub(crate) fn claims_in(&self, queue: &QueueKey) -> usize {
        let state = self.lock();
        let claims = state.lines.get(queue).into_iter().flat_map(|it| &it.claims);
        claims.map(|(_, count)| count).sum()
    }

    /// Records the end of a claim. Returns true when the caller should scan the backlog again: a
    /// scan between the apply of the claim and this call may have left a task to the claim, which
    /// the claim did not take.
    pub(crate) fn end_claim(&self, list: TaskList<'_>) -> bool {
        let mut state = self.lock();
        let Some(line) = state.lines.get_mut(list.queue) else {
            return false;
        };
        line.claims.retain_mut(|(version, count)| {
            *count -= usize::from(version.as_ref() == list.version);
            *count > 0
        });
        line.may_claim()
    }
}
