//! Limits how fast a task queue gives out the tasks of each fairness key.

use crate::limiter::Limiter;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::Instant;

/// The number of limiters from which on the unused ones are dropped.
const LIMITERS_MIN: usize = 1_000;

/// The rate limits of a queue's fairness keys.
#[derive(Debug)]
pub(super) struct KeyLimits {
    /// Tasks per second of a key with weight 1. Without it, nothing is limited.
    rate: Option<f64>,
    limiters: BTreeMap<Arc<str>, Limiter>,
    /// The number of limiters at which the unused ones are dropped next.
    dropped_at: usize,
}

impl KeyLimits {
    pub(super) fn new(rate: Option<f64>) -> Self {
        Self {
            rate,
            limiters: BTreeMap::new(),
            dropped_at: LIMITERS_MIN,
        }
    }

    /// Returns when a key may get its next task. Returns `None` if it may get one now.
    pub(super) fn closed_until(&mut self, key: &Arc<str>, weight: f64) -> Option<Instant> {
        let rate = self.rate? * weight;
        if self.limiters.len() >= self.dropped_at {
            self.limiters.retain(|_, limiter| !limiter.is_full());
            self.dropped_at = (self.limiters.len() * 2).max(LIMITERS_MIN);
        }
        let limiter = self.limiters.entry(Arc::clone(key));
        let limiter = limiter.or_insert_with(|| Limiter::new(rate));
        limiter.set(rate);
        limiter.closed_until()
    }

    /// Counts a task of a key.
    pub(super) fn count(&mut self, key: &str) {
        if let Some(limiter) = self.limiters.get_mut(key) {
            limiter.take();
        }
    }

    /// Returns whether new limits would allow the same tasks.
    pub(super) fn are_unused(&mut self) -> bool {
        self.limiters.values_mut().all(Limiter::is_full)
    }
}
