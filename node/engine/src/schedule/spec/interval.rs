//! Intervals: times at fixed distances, counted from 1970 in UTC.

use super::search::{Hour, WHOLE_MINUTE};
use super::{NANOS, SpecError};
use steadfast_proto::temporal::schedule::v1::IntervalSpec;

/// An interval and its phase, in whole seconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Interval {
    length: i64,
    phase: i64,
}

impl Interval {
    pub(super) fn new(spec: &IntervalSpec) -> Result<Self, SpecError> {
        let (length, phase) = (nanos(spec.interval.as_ref()), nanos(spec.phase.as_ref()));
        let problem = if length < NANOS {
            "interval is too small"
        } else if phase < 0 {
            "phase is negative"
        } else if phase >= length {
            "phase cannot be greater than Interval"
        } else {
            return Ok(Self {
                length: length / NANOS,
                phase: phase / NANOS,
            });
        };
        Err(SpecError(problem.to_owned()))
    }

    /// Returns the first time after `after`.
    pub(super) fn next(&self, after: i64) -> i64 {
        ((after - self.phase).div_euclid(self.length) + 1) * self.length + self.phase
    }

    /// Returns bits for the seconds that a clock with this offset can show at the interval's times.
    pub(super) fn possible_seconds(&self, offset: i64) -> u64 {
        if self.length % 60 == 0 {
            1 << (self.phase + offset).rem_euclid(60)
        } else {
            WHOLE_MINUTE
        }
    }

    /// Marks the interval's times in the hour from `begin` on.
    pub(super) fn mark(&self, begin: i64, marks: &mut Hour) {
        let distances = (0..).map(|count| count * self.length);
        let distances = distances.take_while(|distance| *distance < 60);
        let pattern = distances.fold(0_u64, |bits, distance| bits | (1 << distance));
        for (minute, mark) in (begin..).step_by(60).zip(marks) {
            let first = self.next(minute - 1) - minute;
            *mark |= (pattern << first.min(60)) & WHOLE_MINUTE;
        }
    }
}

/// Converts a duration, which may be negative; saturates.
fn nanos(duration: Option<&prost_types::Duration>) -> i64 {
    duration.map_or(0, |duration| {
        duration
            .seconds
            .saturating_mul(NANOS)
            .saturating_add(duration.nanos.into())
    })
}
