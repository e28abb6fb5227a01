//! Searches for the next time of a spec, within a budget.
//!
//! A time that is not excluded is found at once. From an excluded time, the search passes the rest
//! of the local day: as a whole if it can, otherwise by hours, with a bit for each second.
//!
//! The steps decide where a mutation stops, so a change of them needs a new engine version.

use super::calendar::Calendar;
use super::clock::DAY;
use super::interval::Interval;
use super::{LAST, NANOS, ScheduledTime, Spec};
use crate::budget::Budget;
use crate::time::Timestamp;

const HOUR: i64 = 3_600;
/// The steps in which a calendar finds a match nearby. Each month until the match adds a step.
const CALENDAR_STEPS: u64 = 8;
/// Limits the steps for those months, because a calendar skips years that it does not name.
const MONTH_STEPS_MAX: u64 = 60;
/// The steps in which a calendar or an interval marks its seconds of an hour.
const HOUR_STEPS: u64 = 4;

/// The seconds of an hour: a word for each minute, in which bit n stands for second n.
pub(super) type Hour = [u64; 60];
/// All seconds of a minute.
pub(super) const WHOLE_MINUTE: u64 = (1 << 60) - 1;

/// The result of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Search {
    Found(ScheduledTime),
    /// The spec has no time up to this moment. A later search continues after it.
    NoneUntil(Timestamp),
    /// The spec has no further time.
    End,
}

/// The parts of a spec that decide about one day.
struct Day<'spec> {
    calendars: Vec<&'spec Calendar>,
    intervals: Vec<&'spec Interval>,
    excludes: Vec<&'spec Calendar>,
    /// How many seconds the local clock is ahead of UTC.
    offset: i64,
}

impl Spec {
    /// Searches for the first time after `after`. Stops at an excluded time if that is later than
    /// `until`, or if the budget is spent. Advances with any budget. The time that it finds can be
    /// later than `until`.
    #[must_use]
    pub fn search(
        &self,
        after: Timestamp,
        until: Timestamp,
        seed: &str,
        budget: &Budget,
    ) -> Search {
        let none_before = |second: i64| Search::NoneUntil(Timestamp(second * NANOS - 1));
        let mut after = after.0.div_euclid(NANOS).max(self.first - 1);
        loop {
            let found = self.next_match(after, budget);
            let Some(found) = found.filter(|found| *found <= self.last) else {
                return Search::End;
            };
            let offset = self.clock.offset(found);
            budget.spend(self.excludes.len() as u64);
            if !self
                .excludes
                .iter()
                .any(|exclude| exclude.matches(found + offset))
            {
                return Search::Found(self.time_of(found, seed, budget));
            }
            if found > until.0.div_euclid(NANOS) {
                return none_before(found);
            }
            let next = self.pass_excluded(found, offset, budget);
            assert!(next > found, "the search passes an excluded time");
            if budget.is_spent() {
                return none_before(next);
            }
            after = next - 1;
        }
    }

    /// Returns the first second after `after` that a calendar or an interval names.
    pub(super) fn next_match(&self, after: i64, budget: &Budget) -> Option<i64> {
        let calendars = self.calendars.iter().filter_map(|calendar| {
            let next = calendar.next(&self.clock, after);
            let months = (next.unwrap_or(LAST) - after) / (30 * DAY);
            budget.spend(CALENDAR_STEPS + months.unsigned_abs().min(MONTH_STEPS_MAX));
            next
        });
        budget.spend(self.intervals.len() as u64);
        let intervals = self.intervals.iter().map(|interval| interval.next(after));
        calendars.chain(intervals).min()
    }

    /// Returns a second before which all times from `from` on are excluded. Stops at the local
    /// midnight, and where the clock changes.
    fn pass_excluded(&self, from: i64, offset: i64, budget: &Budget) -> i64 {
        let local = from + offset;
        let midnight = from + DAY - local.rem_euclid(DAY);
        let end = self.clock.next_change(from, midnight).unwrap_or(midnight);
        let day = self.day(local.div_euclid(DAY), offset, budget);
        if day.calendars.is_empty() && day.intervals.is_empty() {
            return end;
        }
        let parts = day.calendars.len() + day.intervals.len() + day.excludes.len();
        let mut hour = from - local.rem_euclid(HOUR);
        loop {
            budget.spend(HOUR_STEPS * parts as u64);
            if let Some(free) = day.first_free(hour, from) {
                return free.min(end);
            }
            hour += HOUR;
            if hour >= end || budget.is_spent() {
                return hour.min(end);
            }
        }
    }

    /// Returns the parts that match on a local day, without those that one exclusion covers.
    fn day(&self, day: i64, offset: i64, budget: &Budget) -> Day<'_> {
        let excludes = self.excludes.iter().filter(|exclude| exclude.has_day(day));
        let excludes: Vec<_> = excludes.collect();
        let calendars = self.calendars.iter().filter(|calendar| {
            calendar.has_day(day) && !excludes.iter().any(|exclude| exclude.covers(calendar))
        });
        let always = excludes
            .iter()
            .map(|exclude| exclude.seconds_of_each_minute());
        let always = always.fold(0, |all, seconds| all | seconds);
        let intervals = self.intervals.iter();
        let intervals =
            intervals.filter(|interval| interval.possible_seconds(offset) & !always != 0);
        let pairs = self.calendars.len() * excludes.len();
        budget.spend(CALENDAR_STEPS + (self.excludes.len() + pairs / 16) as u64);
        Day {
            calendars: calendars.collect(),
            intervals: intervals.collect(),
            excludes,
            offset,
        }
    }
}

impl Day<'_> {
    /// Returns the first second from `from` on that matches and is not excluded, in the local hour
    /// that begins at the instant `begin`.
    fn first_free(&self, begin: i64, from: i64) -> Option<i64> {
        let hour = (begin + self.offset).rem_euclid(DAY) / HOUR;
        let (mut named, mut excluded): (Hour, Hour) = ([0; 60], [0; 60]);
        for calendar in &self.calendars {
            calendar.mark(hour, &mut named);
        }
        for interval in &self.intervals {
            interval.mark(begin, &mut named);
        }
        for exclude in &self.excludes {
            exclude.mark(hour, &mut excluded);
        }
        let minutes = (begin..).step_by(60);
        minutes
            .zip(named.iter().zip(excluded))
            .find_map(|(minute, (named, excluded))| {
                let passed = (from - minute).clamp(0, 60);
                let free = named & !excluded & (WHOLE_MINUTE << passed);
                (free != 0).then(|| minute + i64::from(free.trailing_zeros()))
            })
    }
}
