//! The line of polls that wait on one queue.

use super::rates::{VersionRates, WINDOW};
use super::{BacklogScan, DirectTask, SeenPoller, Visit};
use crate::leader::Found;
use crate::limiter::Limiter;
use crate::shard::Poll;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use steadfast_engine::deployment::{QueueRouting, VersionId};
use steadfast_engine::id::{PollId, WorkerVersion};
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Pollers are shown for this long after their last poll.
pub(super) const POLLER_RETENTION: Duration = Duration::from_secs(300);
/// Limits the pollers that are remembered per queue. A new one replaces the one that was silent
/// longest.
pub(super) const POLLERS_MAX: usize = 1_000;

/// A poll that waits.
#[derive(Debug)]
pub(super) struct Waiter {
    pub(super) poll: PollId,
    pub(super) identity: String,
    pub(super) worker: WorkerVersion,
    /// The version whose tasks the poll gets.
    pub(super) version: Option<VersionId>,
    pub(super) deadline: Instant,
    pub(super) answer: oneshot::Sender<Found>,
}

/// The polls of one queue, oldest first, and the workers that sent polls.
#[derive(Debug, Default)]
pub(super) struct Line {
    pub(super) waiting: VecDeque<Waiter>,
    /// Queries or Nexus tasks that wait for a poll.
    pub(super) direct: VecDeque<DirectTask>,
    /// The routing of the queue, as far as direct tasks need it.
    pub(super) routing: QueueRouting,
    /// The versions with claims that have not ended, and the numbers of these.
    pub(super) claims: Vec<(Option<VersionId>, usize)>,
    /// The number of tasks queued so far. A scan of the backlog is outdated once this has changed.
    pub(super) queued: u64,
    /// The versions whose lists a scan found empty. No task was queued since.
    pub(super) empty: Vec<Option<VersionId>>,
    /// Whether a scan of the backlog was requested and has not begun.
    pub(super) look_asked: bool,
    /// Whether the last poll has named the queue as sticky.
    pub(super) is_sticky: bool,
    pub(super) rates: VersionRates,
    limiter: Option<Limiter>,
    last_poll: Option<Instant>,
    /// By identity and version: one process can run workers of several versions.
    pollers: BTreeMap<(String, Option<VersionId>), (Instant, SeenPoller)>,
}

impl Line {
    /// Records a poll and its worker.
    pub(super) fn see(&mut self, poll: &Poll, visit: Visit) {
        let now = Instant::now();
        self.last_poll = Some(now);
        let key = (poll.identity.clone(), VersionId::of_worker(&poll.worker));
        let seen = SeenPoller {
            identity: poll.identity.clone(),
            last_access: visit.at,
            worker: poll.worker.clone(),
            has_deployment_options: visit.has_deployment_options,
        };
        self.pollers.insert(key, (now, seen));
        if self.pollers.len() > POLLERS_MAX
            && let Some((oldest, _)) = self.pollers.iter().min_by_key(|(_, (at, ..))| *at)
        {
            let oldest = oldest.clone();
            self.pollers.remove(&oldest);
        }
    }

    /// Sets or removes the limit in tasks per second.
    pub(super) fn limit_rate(&mut self, per_second: Option<f64>) {
        match (&mut self.limiter, per_second) {
            (Some(limiter), Some(per_second)) => limiter.set(per_second),
            (None, Some(per_second)) => self.limiter = Some(Limiter::new(per_second)),
            (_, None) => self.limiter = None,
        }
    }

    pub(super) fn limit(&self) -> Option<f64> {
        self.limiter.as_ref().map(Limiter::per_second)
    }

    /// Returns whether the limit has held tasks back lately.
    pub(super) fn was_limited(&self) -> bool {
        let limiter = self.limiter.as_ref();
        limiter.is_some_and(|limiter| limiter.was_active_within(WINDOW))
    }

    /// Takes a task's share of the limit. Returns false if the task must wait.
    pub(super) fn take_share(&mut self) -> bool {
        self.limiter.as_mut().is_none_or(Limiter::take)
    }

    /// Returns a share that no task has used.
    pub(super) fn return_share(&mut self) {
        if let Some(limiter) = &mut self.limiter {
            limiter.put_back();
        }
    }

    /// Returns whether tasks may have waited for the limit, which allows more now.
    pub(super) fn is_reopened(&mut self) -> bool {
        self.may_claim() && self.limiter.as_mut().is_some_and(Limiter::is_open)
    }

    /// Removes a worker from the list of pollers.
    pub(super) fn forget(&mut self, identity: &str) {
        self.pollers.retain(|(own, _), _| own != identity);
    }

    /// Returns the versions of the waiting polls, that of the oldest poll first, each with the number
    /// of its polls.
    pub(super) fn versions(&self) -> Vec<(Option<VersionId>, usize)> {
        let mut versions = Vec::new();
        for waiter in &self.waiting {
            count(&mut versions, waiter.version.as_ref(), 1);
        }
        versions
    }

    pub(super) fn claims_of(&self, version: Option<&VersionId>) -> usize {
        let found = self.claims.iter().find(|(of, _)| of.as_ref() == version);
        found.map_or(0, |(_, count)| *count)
    }

    /// Records the result of a scan: the number of new claims, and whether the list was empty.
    pub(super) fn end_scan(&mut self, scan: &BacklogScan, claims: usize, was_empty: bool) {
        let version = scan.version.as_ref();
        if claims > 0 {
            count(&mut self.claims, version, claims);
        }
        self.empty.retain(|empty| *empty != scan.version);
        if was_empty && self.queued == scan.queued && self.claims_of(version) == 0 {
            self.empty.push(scan.version.clone());
        }
    }

    /// Takes the oldest poll of a version that has more than `least_left` until its deadline. Removes
    /// polls whose client has left. Polls with too little time stay.
    pub(super) fn next(
        &mut self,
        version: Option<&VersionId>,
        least_left: Duration,
    ) -> Option<Waiter> {
        let soon = Instant::now() + least_left;
        self.waiting.retain(|waiter| !waiter.answer.is_closed());
        let at = self
            .waiting
            .iter()
            .position(|waiter| waiter.deadline > soon && waiter.version.as_ref() == version)?;
        self.waiting.remove(at)
    }

    /// Returns whether polls wait whose list may hold tasks.
    pub(super) fn may_claim(&self) -> bool {
        self.waiting
            .iter()
            .any(|waiter| !self.empty.contains(&waiter.version))
    }

    pub(super) fn polled_within(&self, within: Duration) -> bool {
        !self.waiting.is_empty() || self.last_poll.is_some_and(|at| at.elapsed() < within)
    }

    /// Returns the time since the last poll of each recent poller; zero while a poll waits.
    pub(super) fn poll_ages(&self) -> Vec<(Duration, &str)> {
        let now = Instant::now();
        let waiting: BTreeSet<&str> = self.waiting.iter().map(|it| &*it.identity).collect();
        let ages = self.pollers.iter().map(|((identity, _), (at, ..))| {
            let waits = waiting.contains(identity.as_str());
            let age = if waits { Duration::ZERO } else { now - *at };
            (age, identity.as_str())
        });
        ages.filter(|(age, _)| *age < POLLER_RETENTION).collect()
    }

    pub(super) fn pollers(&self) -> Vec<SeenPoller> {
        let seen = self
            .pollers
            .iter()
            .filter(|(_, (at, ..))| at.elapsed() < POLLER_RETENTION);
        seen.map(|(_, (_, seen))| seen.clone()).collect()
    }
}

fn count(counts: &mut Vec<(Option<VersionId>, usize)>, version: Option<&VersionId>, more: usize) {
    match counts.iter_mut().find(|(of, _)| of.as_ref() == version) {
        Some((_, count)) => *count += more,
        None => counts.push((version.cloned(), more)),
    }
}
