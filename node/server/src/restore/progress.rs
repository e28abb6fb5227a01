//! Logs how far a backup or a restore has come.

use std::time::Duration;
use tokio::time::Instant;

/// The time before the first line, and between two lines.
const INTERVAL: Duration = Duration::from_secs(2);

/// Counts the bytes of one long step.
#[derive(Debug)]
pub struct Progress {
    step: &'static str,
    done_bytes: u64,
    total_bytes: u64,
    logged_at: Instant,
}

impl Progress {
    pub fn new(step: &'static str, total_bytes: u64) -> Self {
        Self {
            step,
            done_bytes: 0,
            total_bytes,
            logged_at: Instant::now(),
        }
    }

    /// Counts bytes, and logs a line if one is due.
    pub fn add(&mut self, bytes: u64) {
        if let Some(line) = self.count(bytes, Instant::now()) {
            tracing::info!("{line}");
        }
    }

    fn count(&mut self, bytes: u64, now: Instant) -> Option<String> {
        self.done_bytes = self.done_bytes.saturating_add(bytes);
        if now.duration_since(self.logged_at) < INTERVAL {
            return None;
        }
        self.logged_at = now;
        // The total is an estimate: an older node sends more, and a restore adds a mark.
        let (done, total) = (self.done_bytes, self.total_bytes.max(self.done_bytes));
        Some(format!("{}: {done} of {total} bytes", self.step))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_silent_at_first_and_then_has_a_line_every_two_seconds() {
        let mut progress = Progress::new("copying", 50);
        let begun = progress.logged_at;
        let lines: Vec<String> = (1..=6)
            .filter_map(|second| progress.count(10, begun + Duration::from_secs(second)))
            .collect();
        let expected = ["20 of 50", "40 of 50", "60 of 60"];
        assert_eq!(lines, expected.map(|part| format!("copying: {part} bytes")));
    }
}
