//! The times at which a schedule acts.

use super::spec::{Search, Spec};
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
