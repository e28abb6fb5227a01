//! The clock of tests, which jumps forward on request.

use super::{Clock, RealClock, nanos};
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use steadfast_engine::Timestamp;

/// A clock whose monotonic time and wall time move together.
#[derive(Debug)]
pub struct VirtualClock {
    begin: Timestamp,
    /// The sum of all jumps, in nanoseconds.
    jumped: AtomicI64,
    /// Moves this clock between the jumps.
    real: Option<RealClock>,
}

impl VirtualClock {
    /// Returns a clock that stands still between its jumps.
    #[must_use]
    pub fn standing_at(begin: Timestamp) -> Self {
        Self {
            begin,
            jumped: AtomicI64::new(0),
            real: None,
        }
    }

    /// Returns a clock that begins at the time of day, and runs in real time between its jumps.
    #[must_use]
    pub fn running() -> Self {
        let real = RealClock::default();
        Self {
            real: Some(real),
            ..Self::standing_at(real.wall())
        }
    }

    /// Returns the time that lies `after` the start.
    #[must_use]
    pub fn at(&self, after: Duration) -> Timestamp {
        Timestamp(self.begin.0.saturating_add(nanos(after)))
    }

    /// Moves the clock forward. Ignores an earlier time.
    pub fn move_to(&self, at: Timestamp) {
        let jumped = at.since(self.at(self.ran()));
        self.jumped.fetch_max(jumped.0, Ordering::SeqCst);
    }

    fn ran(&self) -> Duration {
        self.real.map_or(Duration::ZERO, |real| real.monotonic())
    }
}

impl Clock for VirtualClock {
    fn monotonic(&self) -> Duration {
        self.ran() + Duration::from_nanos(self.jumped.load(Ordering::SeqCst).unsigned_abs())
    }

    fn wall(&self) -> Timestamp {
        self.at(self.monotonic())
    }
}
