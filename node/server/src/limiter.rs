//! Limits a rate, such as that at which a task queue gives out its tasks.

use std::time::Duration;
use tokio::time::Instant;

/// The longest wait that a limiter reports.
const WAIT_MAX: Duration = Duration::from_secs(3_600);

/// A token bucket that holds the tasks of some seconds, but at least one.
#[derive(Debug)]
pub(crate) struct Limiter {
    per_second: f64,
    burst_seconds: f64,
    available: f64,
    at: Instant,
    /// When a task was last held back.
    refused_at: Option<Instant>,
}

impl Limiter {
    pub(crate) fn new(per_second: f64) -> Self {
        Self::with_burst(per_second, 1.0)
    }

    pub(crate) fn is_for(&self, per_second: f64, burst_seconds: f64) -> bool {
        (self.per_second, self.burst_seconds) == (per_second, burst_seconds)
    }

    pub(crate) fn with_burst(per_second: f64, burst_seconds: f64) -> Self {
        Self {
            per_second,
            burst_seconds,
            available: burst(per_second * burst_seconds),
            at: Instant::now(),
            refused_at: None,
        }
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.per_second
    }

    /// Changes the rate. What was available stays, up to the new burst.
    pub(crate) fn set(&mut self, per_second: f64) {
        self.refill();
        self.per_second = per_second;
        self.available = self.available.min(burst(per_second * self.burst_seconds));
    }

    /// Takes a task's share. Returns false if the task must wait.
    pub(crate) fn take(&mut self) -> bool {
        self.refill();
        if self.available < 1.0 {
            self.refused_at = Some(self.at);
            return false;
        }
        self.available -= 1.0;
        true
    }

    /// Returns a share that no task has used.
    pub(crate) fn put_back(&mut self) {
        self.available = (self.available + 1.0).min(burst(self.per_second * self.burst_seconds));
    }

    /// Returns whether a task may go now.
    pub(crate) fn is_open(&mut self) -> bool {
        self.refill();
        self.available >= 1.0
    }

    /// Returns when the next task may go. Returns `None` if one may go now. A rate of zero is looked
    /// at again after [`WAIT_MAX`].
    pub(crate) fn closed_until(&mut self) -> Option<Instant> {
        if self.is_open() {
            return None;
        }
        let wait = Duration::try_from_secs_f64((1.0 - self.available) / self.per_second);
        Some(self.at + wait.map_or(WAIT_MAX, |wait| wait.min(WAIT_MAX)))
    }

    /// Returns whether a new limiter would allow the same tasks.
    pub(crate) fn is_full(&mut self) -> bool {
        self.refill();
        self.available >= burst(self.per_second * self.burst_seconds)
    }

    pub(crate) fn was_active_within(&self, time: Duration) -> bool {
        self.refused_at.is_some_and(|at| at.elapsed() < time)
    }

    fn refill(&mut self) {
        let now = Instant::now();
        let gained = now.duration_since(self.at).as_secs_f64() * self.per_second;
        self.available = (self.available + gained).min(burst(self.per_second * self.burst_seconds));
        self.at = now;
    }
}

fn burst(per_second: f64) -> f64 {
    if per_second > 0.0 {
        per_second.max(1.0)
    } else {
        0.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn a_rate_is_kept_after_the_burst() {
        let mut limiter = Limiter::new(10.0);
        let taken = |limiter: &mut Limiter| (0..100).filter(|_| limiter.take()).count();
        assert_eq!(taken(&mut limiter), 10);
        advance(Duration::from_millis(250)).await;
        assert_eq!(taken(&mut limiter), 2);
        assert!(limiter.was_active_within(Duration::from_secs(1)));
        limiter.put_back();
        assert_eq!(taken(&mut limiter), 1);
        advance(Duration::from_secs(60)).await;
        assert_eq!(taken(&mut limiter), 10);
        limiter.set(0.5);
        advance(Duration::from_secs(2)).await;
        assert_eq!(taken(&mut limiter), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_rate_of_zero_stops_the_queue() {
        let mut limiter = Limiter::new(0.0);
        advance(Duration::from_secs(600)).await;
        assert!(!limiter.take() && !limiter.is_open());
    }
}
