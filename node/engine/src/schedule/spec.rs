//! Specs of schedules: the times at which a schedule acts.

mod calendar;
mod canonical;
mod clock;
#[cfg(test)]
mod clock_tests;
mod cron_line;
mod field;
mod interval;
mod search;
#[cfg(test)]
mod search_tests;
#[cfg(test)]
mod tests;

pub use canonical::canonical;
pub use search::Search;

use crate::budget::Budget;
use crate::cron::ZoneData;
use crate::time::{Span, Timestamp};
use calendar::Calendar;
use clock::Clock;
use interval::Interval;
use steadfast_proto::temporal::schedule::v1::ScheduleSpec;

const NANOS: i64 = 1_000_000_000;
/// The last second in which schedules act, the end of 2100.
const LAST: i64 = 4_133_980_799;
/// Engine version 2 gives up the search for a time that is not excluded after this many checks.
const CHECKS_MAX: usize = 1_209_600;

/// A spec that is ready for use. All times are in seconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Spec {
    calendars: Vec<Calendar>,
    intervals: Vec<Interval>,
    excludes: Vec<Calendar>,
    clock: Clock,
    first: i64,
    last: i64,
    jitter: Span,
}

/// A time at which a schedule acts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScheduledTime {
    /// The time that the spec names, in whole seconds.
    pub nominal: Timestamp,
    /// The nominal time and its jitter.
    pub actual: Timestamp,
}

impl ScheduledTime {
    /// Returns the last moment from which a search finds this time.
    pub(crate) fn just_before(self) -> Timestamp {
        Timestamp(self.nominal.0 - 1)
    }
}

/// Why a spec is refused, in Temporal's words.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct SpecError(String);

impl Spec {
    /// Reads a spec, canonical or as a client sent it.
    ///
    /// # Errors
    /// [`SpecError`]
    pub fn new(spec: &ScheduleSpec, data: ZoneData) -> Result<Self, SpecError> {
        let spec = canonical(spec)?;
        let calendars = spec.structured_calendar.iter();
        let excludes = spec.exclude_structured_calendar.iter();
        let intervals = spec.interval.iter();
        Ok(Self {
            calendars: calendars.filter_map(Calendar::new).collect(),
            intervals: intervals.map(Interval::new).collect::<Result<_, _>>()?,
            excludes: excludes.filter_map(Calendar::new).collect(),
            clock: Clock::new(&spec, data)?,
            first: spec.start_time.as_ref().map_or(0, |start| {
                let start = Timestamp::from_proto(start).0;
                start.div_euclid(NANOS) + i64::from(start.rem_euclid(NANOS) > 0)
            }),
            last: spec.end_time.as_ref().map_or(LAST, |end| {
                let end = Timestamp::from_proto(end).0;
                end.div_euclid(NANOS).min(LAST)
            }),
            jitter: Span::from_proto(spec.jitter.as_ref()),
        })
    }

    /// Returns the first time after a moment, as engine version 2 finds it; `None` when the spec is
    /// at its end, and after too many excluded times. Later versions use [`Spec::search`].
    #[must_use]
    pub fn next(&self, after: Timestamp, seed: &str) -> Option<ScheduledTime> {
        self.next_until(after, Timestamp(i64::MAX), seed, &Budget::new(u64::MAX))
    }

    /// As [`Spec::next`], but looks at no nominal time after `until`. Adds its steps to `work`,
    /// but does not stop when that is spent.
    pub(super) fn next_until(
        &self,
        after: Timestamp,
        until: Timestamp,
        seed: &str,
        work: &Budget,
    ) -> Option<ScheduledTime> {
        let parts = self.calendars.len() + self.intervals.len() + self.excludes.len();
        let last = self.last.min(until.0.div_euclid(NANOS));
        let mut after = after.0.div_euclid(NANOS).max(self.first - 1);
        for _ in 0..=CHECKS_MAX / parts.max(1) {
            let found = self
                .next_match(after, work)
                .filter(|found| *found <= last)?;
            work.spend(self.excludes.len() as u64);
            match self.end_of_exclusion(found) {
                Some(end) => after = end - 1,
                None => return Some(self.time_of(found, seed, work)),
            }
        }
        None
    }

    /// Returns the last nominal time after `after` and until `until`, unless it is excluded.
    pub(super) fn last_time(
        &self,
        after: Timestamp,
        until: Timestamp,
        seed: &str,
        budget: &Budget,
    ) -> Option<ScheduledTime> {
        let (mut low, mut high) = (after.0.div_euclid(NANOS), until.0.div_euclid(NANOS));
        let mut last = None;
        // Calendars only search forwards, so each round halves the range.
        while low < high {
            let middle = low + (high - low) / 2;
            match self.next_match(middle, budget).filter(|next| *next <= high) {
                Some(next) => (low, last) = (next, Some(next)),
                None => high = middle,
            }
        }
        let last = last.filter(|last| (self.first..=self.last).contains(last))?;
        let is_excluded = self.end_of_exclusion(last).is_some();
        (!is_excluded).then(|| self.time_of(last, seed, budget))
    }

    /// Returns the time after `after` that has come, but still waits for its jitter. A jitter ends
    /// before the next time, so there is at most one.
    pub(super) fn waiting_time(
        &self,
        after: Timestamp,
        now: Timestamp,
        seed: &str,
        budget: &Budget,
    ) -> Option<ScheduledTime> {
        let after = after.max(Timestamp(now.0.saturating_sub(self.jitter.0)));
        let last = self.last_time(after, now, seed, budget);
        last.filter(|time| time.actual > now)
    }

    /// Adds the jitter to a second. With the same seed, a second always has the same jitter.
    fn time_of(&self, second: i64, seed: &str, budget: &Budget) -> ScheduledTime {
        let nominal = Timestamp(second * NANOS);
        ScheduledTime {
            nominal,
            actual: nominal.after(self.jitter_of(second, seed, budget)),
        }
    }

    /// Returns the end of a period that begins at `at` and is excluded as a whole; `None` if `at`
    /// is not excluded.
    fn end_of_exclusion(&self, at: i64) -> Option<i64> {
        let offset = self.clock.offset(at);
        let local = at + offset;
        let exclude = self
            .excludes
            .iter()
            .find(|exclude| exclude.matches(local))?;
        let periods = exclude.whole_periods().iter();
        let end = periods
            .map(|period| at + period - local.rem_euclid(*period))
            .find(|end| self.clock.offset(*end) == offset);
        Some(end.unwrap_or(at + 1))
    }

    /// Returns the jitter of a time. It is shorter than the distance to the next time of the spec.
    fn jitter_of(&self, second: i64, seed: &str, budget: &Budget) -> Span {
        if self.jitter.is_zero() {
            return Span::ZERO;
        }
        let next = self.next_match(second, budget);
        let most = next.map_or(self.jitter, |next| {
            self.jitter.min(Span::seconds(next - second))
        });
        let millis = u64::try_from(most.0 / 1_000_000).unwrap_or_default();
        let jitter = (hash(second, seed) * millis.min(u32::MAX.into())) >> 32;
        Span::millis(i64::try_from(jitter).unwrap_or_default())
    }
}

/// Hashes a time and a seed to 32 bits, with FNV-1a and a final mixing step.
fn hash(second: i64, seed: &str) -> u64 {
    let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
    for byte in second.to_be_bytes().iter().chain(seed.as_bytes()) {
        hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    }
    (hash ^ (hash >> 32)).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32
}
