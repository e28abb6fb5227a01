//! Circuit breakers: a destination that fails again and again gets no calls for a while. The numbers
//! are Temporal's. A new leader begins with all breakers closed.

use std::collections::BTreeMap;
use std::time::Duration;
use steadfast_engine::outgoing::Destination;
use tokio::time::Instant;

/// The breaker opens at the next retryable failure in a row.
const FAILURES_MAX: u32 = 5;
/// After this time, one call tests the destination.
const OPEN_FOR: Duration = Duration::from_secs(60);
/// Limits the failing destinations. At the limit, those that are not open are forgotten.
const DESTINATIONS_MAX: usize = 10_000;

#[derive(Debug, Default)]
pub(super) struct Breakers(BTreeMap<Destination, Breaker>);

#[derive(Debug, Default)]
struct Breaker {
    failures: u32,
    opened_until: Option<Instant>,
}

impl Breaker {
    fn is_open(&self) -> bool {
        self.opened_until.is_some_and(|at| Instant::now() < at)
    }
}

impl Breakers {
    /// Counts a call. Any answer that needs no retry closes the breaker. Returns whether the call has
    /// opened it.
    pub(super) fn count(&mut self, destination: Destination, has_failed: bool) -> bool {
        if !has_failed {
            self.0.remove(&destination);
            return false;
        }
        if self.0.len() >= DESTINATIONS_MAX && !self.0.contains_key(&destination) {
            self.0.retain(|_, breaker| breaker.is_open());
            if self.0.len() >= DESTINATIONS_MAX {
                return false;
            }
        }
        let breaker = self.0.entry(destination).or_default();
        breaker.failures = breaker.failures.saturating_add(1);
        let opens = breaker.failures > FAILURES_MAX && !breaker.is_open();
        if opens {
            breaker.opened_until = Some(Instant::now() + OPEN_FOR);
        }
        opens
    }

    /// Returns `None` if the breaker is closed, and a past time if it waits for its test.
    pub(super) fn opened_until(&self, destination: Destination) -> Option<Instant> {
        self.0.get(&destination)?.opened_until
    }

    pub(super) fn open(&self) -> usize {
        self.0.values().filter(|it| it.is_open()).count()
    }
}

#[cfg(test)]
mod tests {
    use super::super::lanes::tests::destination;
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_sixth_failure_in_a_row_opens_the_breaker_and_an_answer_closes_it() {
        let (mut breakers, dead) = (Breakers::default(), destination(1));
        for has_failed in [true, true, false, true, true, true, true, true] {
            assert!(!breakers.count(dead, has_failed));
        }
        assert!(breakers.count(dead, true));
        assert_eq!(breakers.opened_until(destination(2)), None);
        tokio::time::advance(OPEN_FOR).await;
        assert_eq!(breakers.open(), 0);
        assert!(breakers.count(dead, true), "the test has failed");
        assert_eq!(breakers.opened_until(dead), Some(Instant::now() + OPEN_FOR));
        breakers.count(dead, false);
        assert_eq!(breakers.opened_until(dead), None);
    }

    #[tokio::test(start_paused = true)]
    async fn one_failing_destination_too_many_keeps_the_open_breakers() {
        let mut breakers = Breakers::default();
        while !breakers.count(destination(0), true) {}
        for hash in 1..=DESTINATIONS_MAX as u64 {
            breakers.count(destination(hash), true);
        }
        assert_eq!((breakers.0.len(), breakers.open()), (2, 1));
    }
}
