//! The clocks of a node, which tests replace, and cluster time, which is derived from them.

mod cluster_time;
mod virtual_clock;

pub use cluster_time::ClusterTime;
pub use virtual_clock::VirtualClock;

use std::fmt::Debug;
use std::time::{Duration, Instant, SystemTime};
use steadfast_engine::Timestamp;

/// The clocks of one machine.
pub trait Clock: Send + Sync + Debug + 'static {
    /// Returns the time since some moment in the past. Never runs backwards, and never jumps.
    fn monotonic(&self) -> Duration;
    /// Returns the time of day by this machine's clock, which may be wrong and may jump.
    fn wall(&self) -> Timestamp;
}

/// The operating system's clocks.
#[derive(Debug, Clone, Copy)]
pub struct RealClock {
    origin: Instant,
}

impl Default for RealClock {
    fn default() -> Self {
        Self {
            origin: Instant::now(),
        }
    }
}

impl Clock for RealClock {
    fn monotonic(&self) -> Duration {
        self.origin.elapsed()
    }

    fn wall(&self) -> Timestamp {
        match SystemTime::now().duration_since(SystemTime::UNIX_EPOCH) {
            Ok(since) => Timestamp(nanos(since)),
            // The clock shows a time before 1970. A wrong clock is no reason to stop.
            Err(_) => Timestamp::default(),
        }
    }
}

/// Converts a duration to nanoseconds, at most `i64::MAX` (292 years).
pub(crate) fn nanos(duration: Duration) -> i64 {
    i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX)
}
