//! Calendars: match the local times of a time zone.

use super::clock::{Clock, DAY};
use super::field::{DAY_OF_MONTH, DAY_OF_WEEK, HOUR, MINUTE, MONTH, SECOND, Values, YEAR};
use super::search::Hour;
use crate::cron::date;
use steadfast_proto::temporal::schedule::v1::StructuredCalendarSpec;

/// The last year in which calendars match.
const YEAR_MAX: i64 = 2100;
const MONTH_DAYS_MAX: [i64; 12] = [31, 29, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

/// A calendar. A time matches if all fields match. A local time is in seconds: the instant plus the
/// offset from UTC.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Calendar {
    seconds: Values,
    minutes: Values,
    hours: Values,
    days: Values,
    months: Values,
    weekdays: Values,
    /// `None` means all.
    years: Option<Values>,
}

impl Calendar {
    /// Reads a calendar with complete ranges. Returns `None` if it never matches.
    pub(super) fn new(spec: &StructuredCalendarSpec) -> Option<Self> {
        let calendar = Self {
            seconds: SECOND.values(&spec.second),
            minutes: MINUTE.values(&spec.minute),
            hours: HOUR.values(&spec.hour),
            days: DAY_OF_MONTH.values(&spec.day_of_month),
            months: MONTH.values(&spec.month),
            weekdays: DAY_OF_WEEK.values(&spec.day_of_week),
            years: (!spec.year.is_empty()).then(|| YEAR.values(&spec.year)),
        };
        // A search for 30 February would pass all months until 2100.
        let first_day = calendar.days.next(1)?;
        let mut months = (1..).zip(MONTH_DAYS_MAX);
        let has_days = calendar.weekdays.count() > 0
            && months.any(|(month, days)| calendar.months.has(month) && first_day <= days);
        (has_days && calendar.next_local(0).is_some()).then_some(calendar)
    }

    /// Returns the first matching instant after `after`. A local time that the clock skips does not
    /// match. A local time that the clock shows twice matches twice, with one exception.
    ///
    /// The exception is a zone that is not behind UTC after the change. There, Temporal takes only
    /// the second match. So it misses up to an hour of hourly calendars, against its documentation.
    /// This function drops the first match only if the calendar matches neither the hour before nor
    /// the hour after.
    pub(super) fn next(&self, clock: &Clock, after: i64) -> Option<i64> {
        /// Longer than the difference between any two offsets from UTC.
        const NEAR: i64 = 3 * DAY;
        let mut from = after + 1;
        loop {
            let offset = clock.offset(from);
            let found = self
                .next_local(from + offset)
                .map_or(i64::MAX, |local| local - offset);
            // Only changes of the offset near `from` and near the match matter, because no day
            // between them matches.
            if let Some(change) = clock.next_change(from, found.min(from + NEAR)) {
                from = change;
            } else if found == i64::MAX {
                return None;
            } else if found > from + NEAR {
                from = found - NEAR;
            } else if self.has_lone_hour(found + offset) && clock.repeats_in_east(found) {
                from = found + 1;
            } else {
                return Some(found);
            }
        }
    }

    /// Whether neither the hour before a local time nor the hour after it matches.
    fn has_lone_hour(&self, local: i64) -> bool {
        let hour = local.rem_euclid(DAY) / 3_600;
        !self.hours.has((hour + 1) % 24) && !self.hours.has((hour + 23) % 24)
    }

    pub(super) fn matches(&self, local: i64) -> bool {
        let time = local.rem_euclid(DAY);
        self.next_time(time) == Some(time) && self.has_day(local.div_euclid(DAY))
    }

    /// Whether a local day matches. It is counted from 1970-01-01.
    pub(super) fn has_day(&self, day: i64) -> bool {
        let (year, month, day_of_month) = date(day);
        self.has_month(year, month)
            && self.days.has(day_of_month)
            && self.weekdays.has(weekday(day))
    }

    /// Whether this calendar has all times of day that the other has.
    pub(super) fn covers(&self, other: &Self) -> bool {
        self.hours.contains(other.hours)
            && self.minutes.contains(other.minutes)
            && self.seconds.contains(other.seconds)
    }

    /// Returns the seconds that match in each minute of a matching day, as bits.
    pub(super) fn seconds_of_each_minute(&self) -> u64 {
        let has_each_minute = self.hours.count() == 24 && self.minutes.count() == 60;
        if has_each_minute {
            self.seconds.word()
        } else {
            0
        }
    }

    /// Marks the seconds that match in an hour of a matching day.
    pub(super) fn mark(&self, hour: i64, marks: &mut Hour) {
        if !self.hours.has(hour) {
            return;
        }
        let (minutes, seconds) = (self.minutes.word(), self.seconds.word());
        for (minute, mark) in marks.iter_mut().enumerate() {
            if (minutes >> minute) & 1 == 1 {
                *mark |= seconds;
            }
        }
    }

    fn has_month(&self, year: i64, month: i64) -> bool {
        self.months.has(month) && self.years.is_none_or(|years| years.has(year))
    }

    /// Returns the lengths of periods (day, hour, minute) that match as a whole if one of their
    /// seconds matches.
    pub(super) fn whole_periods(&self) -> &'static [i64] {
        if self.seconds.count() < 60 {
            &[]
        } else if self.minutes.count() < 60 {
            &[60]
        } else if self.hours.count() < 24 {
            &[3_600, 60]
        } else {
            &[DAY, 3_600, 60]
        }
    }

    /// Returns the first matching local time that is not before `from`.
    fn next_local(&self, from: i64) -> Option<i64> {
        let first_time = self.next_time(0)?;
        let today = from.div_euclid(DAY);
        let day = self.next_day(today)?;
        if day > today {
            return Some(day * DAY + first_time);
        }
        match self.next_time(from.rem_euclid(DAY)) {
            Some(time) => Some(day * DAY + time),
            None => Some(self.next_day(today + 1)? * DAY + first_time),
        }
    }

    /// Returns the first matching second of a day that is not before `from`.
    fn next_time(&self, from: i64) -> Option<i64> {
        let (hour, minute, second) = (from / 3_600, from / 60 % 60, from % 60);
        let (first_minute, first_second) = (self.minutes.next(0)?, self.seconds.next(0)?);
        if self.hours.has(hour) {
            if self.minutes.has(minute)
                && let Some(second) = self.seconds.next(second)
            {
                return Some(hour * 3_600 + minute * 60 + second);
            }
            if let Some(minute) = self.minutes.next(minute + 1) {
                return Some(hour * 3_600 + minute * 60 + first_second);
            }
        }
        let hour = self.hours.next(hour + 1)?;
        Some(hour * 3_600 + first_minute * 60 + first_second)
    }

    /// Returns the first matching day that is not before `from`, counted from 1970-01-01.
    fn next_day(&self, from: i64) -> Option<i64> {
        let mut from = from;
        loop {
            let (year, month, day_of_month) = date(from);
            if year > YEAR_MAX {
                return None;
            }
            if let Some(years) = self.years {
                let left = years.next(year)? - year;
                if left > 1 {
                    // Skips years that do not match, and never too many days.
                    from += (left - 1) * 365;
                    continue;
                }
            }
            let first = from - day_of_month + 1;
            let (_, _, days_after_next_first) = date(first + 31);
            let next_first = first + 32 - days_after_next_first;
            if self.has_month(year, month) {
                let found = (from..next_first)
                    .find(|day| self.days.has(day - first + 1) && self.weekdays.has(weekday(*day)));
                if found.is_some() {
                    return found;
                }
            }
            from = next_first;
        }
    }
}

/// Returns the weekday of a day counted from 1970-01-01; 0 is Sunday.
fn weekday(day: i64) -> i64 {
    (day + 4).rem_euclid(7)
}
