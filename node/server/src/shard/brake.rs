//! Slows writes down while they come faster than the keeper writes files, so that the overlay stays
//! within the memory budget.

use std::time::Duration;
use tokio::time::Instant;

/// A mark is a little late as a rule, so the overlay may exceed its size by a quarter, or this.
const SLACK_BYTES_MIN: usize = 2 << 20;
/// The overlay may then grow by as much again, but only over this time. So calls get slower before
/// they stop.
const SLOW_TIME: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(super) struct Brake {
    free_bytes: usize,
    slow_bytes: usize,
    slow_since: Option<Instant>,
}

impl Brake {
    /// `mark_bytes` is the size of the overlay at which a mark is due.
    pub(super) fn new(mark_bytes: usize) -> Self {
        let slack = (mark_bytes / 4).max(SLACK_BYTES_MIN);
        Self {
            free_bytes: mark_bytes.saturating_add(slack),
            slow_bytes: slack,
            slow_since: None,
        }
    }

    /// Returns whether the next entry must wait, while the overlay has this size.
    pub(super) fn holds(&mut self, overlay_bytes: usize) -> bool {
        let Some(excess) = overlay_bytes.checked_sub(self.free_bytes) else {
            self.slow_since = None;
            return false;
        };
        let slow_for = self.slow_since.get_or_insert_with(Instant::now).elapsed();
        let allowed = self.slow_bytes as u128 * slow_for.min(SLOW_TIME).as_millis();
        excess as u128 * SLOW_TIME.as_millis() > allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    const MIB: usize = 1 << 20;

    #[tokio::test(start_paused = true)]
    async fn writes_slow_down_then_stop_and_go_on_after_a_mark() {
        let mut brake = Brake::new(64 * MIB);
        assert!(!brake.holds(80 * MIB) && brake.holds(80 * MIB + 1));
        sleep(SLOW_TIME / 2).await;
        assert!(!brake.holds(88 * MIB) && brake.holds(88 * MIB + 1));
        sleep(100 * SLOW_TIME).await;
        assert!(!brake.holds(96 * MIB) && brake.holds(96 * MIB + 1));
        assert!(!brake.holds(0) && brake.holds(81 * MIB));
    }
}
