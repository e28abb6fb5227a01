//! Runs the loops of a node with few wake-ups.

use super::{Core, Shard};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep_until};

/// Runs loops until all have ended. Unlike `join!`, polls only those that were woken.
pub(crate) async fn run_all<const COUNT: usize>(loops: [BoxFuture<'_, ()>; COUNT]) {
    FuturesUnordered::from_iter(loops).collect().await
}

/// Returns the first multiple of `interval` after `now`, counted from `origin`.
fn next_beat(origin: Instant, now: Instant, interval: Duration) -> Instant {
    let past = (now - origin).as_nanos() % interval.as_nanos();
    now + interval - Duration::from_nanos_u128(past)
}

impl Core {
    /// Sleeps for at most `interval`. The checks that use this wake together, because a wake-up costs
    /// more than a check.
    pub(crate) fn beat(&self, interval: Duration) -> Sleep {
        sleep_until(next_beat(self.started_at, Instant::now(), interval))
    }
}

impl Shard {
    /// See `Core::beat`.
    #[doc(hidden)]
    pub fn beat(&self, interval: Duration) -> Sleep {
        self.core.beat(interval)
    }

    /// Returns the first beat that is more than `interval` away.
    pub(crate) fn beat_after(&self, interval: Duration) -> Instant {
        next_beat(self.core.started_at, Instant::now() + interval, interval)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_beat_is_the_next_multiple_of_its_interval() {
        let (origin, millis) = (Instant::now(), Duration::from_millis);
        for (now, next) in [(0, 250), (1, 250), (249, 250), (250, 500), (1_010, 1_250)] {
            let beat = next_beat(origin, origin + millis(now), millis(250));
            assert_eq!(beat - origin, millis(next));
        }
    }
}
