//! The times at which a schedule acts.

use super::spec::{ScheduledTime, Search, Spec};
use crate::budget::Budget;
use crate::cron::ZoneData;
use crate::rules::Rule;
use crate::tables::{Namespace, Schedule, WriteSet};
use crate::time::Timestamp;

/// The times of a schedule.
#[derive(Debug)]
pub(crate) struct Times {
    /// `None` if an engine version with other time zone data no longer knows the zone.
    spec: Option<Spec>,
    /// Chooses the jitter.
    seed: String,
}

impl Times {
    pub(crate) fn new(schedule: &Schedule, namespace: &Namespace, zone_data: ZoneData) -> Self {
        Self {
            spec: Spec::new(&schedule.spec, zone_data).ok(),
            seed: format!("{}-{}", namespace.id, schedule.run.id),
        }
    }

    /// Searches for the first time after `after`, as [`Spec::search`] does.
    pub(crate) fn search(&self, after: Timestamp, until: Timestamp, budget: &Budget) -> Search {
        let spec = self.spec.as_ref();
        spec.map_or(Search::End, |spec| {
            spec.search(after, until, &self.seed, budget)
        })
    }

    /// Returns where a search begins that leaves out all times which are taken or over. A time
    /// that waits for its jitter is not over.
    pub(crate) fn skip_past(
        &self,
        taken_until: Timestamp,
        now: Timestamp,
        budget: &Budget,
    ) -> Timestamp {
        let waiting = self.waiting_time(taken_until, now, budget);
        waiting.map_or(now, ScheduledTime::just_before)
    }

    /// As [`Times::skip_past`], for times that replace `old`. A time of both specs stays if it has
    /// waited so far, whatever its new jitter is. A time of only the new spec stays if it waits
    /// for its jitter and is later than `active_at`, the last change or action of the schedule.
    pub(super) fn take_over(
        &self,
        old: &Self,
        taken_until: Timestamp,
        active_at: Timestamp,
        set: &WriteSet<'_>,
    ) -> Timestamp {
        let (now, budget) = (set.now, &set.budget);
        let shared = old.waiting_time(taken_until, now, budget);
        let shared = shared.filter(|time| self.is_last(*time, now, budget));
        let kept = shared.or_else(|| {
            let own = self.waiting_time(active_at, now, budget);
            own.filter(|time| !old.is_last(*time, time.nominal, budget))
        });
        kept.map_or(now, ScheduledTime::just_before)
    }

    fn waiting_time(
        &self,
        after: Timestamp,
        now: Timestamp,
        budget: &Budget,
    ) -> Option<ScheduledTime> {
        let spec = self.spec.as_ref()?;
        spec.waiting_time(after, now, &self.seed, budget)
    }

    /// Whether the spec has this nominal time, and no later one until `until`.
    fn is_last(&self, time: ScheduledTime, until: Timestamp, budget: &Budget) -> bool {
        let spec = self.spec.as_ref();
        spec.and_then(|spec| spec.last_time(time.just_before(), until, &self.seed, budget))
            .is_some_and(|last| last.nominal == time.nominal)
    }

    /// Searches by the rules of a mutation, and from its budget. For older rules, the spec ends at
    /// `until`.
    pub(super) fn search_in(
        &self,
        set: &WriteSet<'_>,
        after: Timestamp,
        until: Timestamp,
    ) -> Search {
        if set.follows(Rule::ScheduleBudget) {
            return self.search(after, until, &set.budget);
        }
        let spec = self.spec.as_ref();
        let work = Budget::new(u64::MAX);
        let time = spec.and_then(|spec| spec.next_until(after, until, &self.seed, &work));
        time.map_or(Search::End, Search::Found)
    }
}
