//! Counts the tasks of a queue over the last half minute.

use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

const STEP: Duration = Duration::from_secs(5);
/// The last step has just begun, so that the window has 30 to 35 seconds.
const STEPS: usize = 7;
pub(super) const WINDOW: Duration = Duration::from_secs(30);

/// Tasks per second.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(crate) struct TaskRates {
    pub(crate) added: f32,
    pub(crate) dispatched: f32,
}

#[derive(Debug, Clone, Copy)]
struct Step {
    begun: Instant,
    added: u32,
    dispatched: u32,
}

#[derive(Debug, Default)]
pub(super) struct Rates(VecDeque<Step>);

impl Rates {
    /// Counts tasks that were added to the queue, and tasks that left it.
    pub(super) fn count(&mut self, added: u32, dispatched: u32) {
        let now = Instant::now();
        let is_over = |step: &Step| now.duration_since(step.begun) >= STEP;
        if self.0.back().is_none_or(is_over) {
            self.0.push_back(Step {
                begun: now,
                added: 0,
                dispatched: 0,
            });
            if self.0.len() > STEPS {
                self.0.pop_front();
            }
        }
        if let Some(step) = self.0.back_mut() {
            step.added = step.added.saturating_add(added);
            step.dispatched = step.dispatched.saturating_add(dispatched);
        }
    }

    /// Returns whether a task came or left within the window.
    pub(super) fn is_recent(&self) -> bool {
        let last = self.0.back();
        last.is_some_and(|last| last.begun.elapsed() < WINDOW + STEP)
    }

    pub(super) fn per_second(&self) -> TaskRates {
        let now = Instant::now();
        let recent = |step: &&Step| now.duration_since(step.begun) < WINDOW + STEP;
        let steps: Vec<&Step> = self.0.iter().filter(recent).collect();
        let Some(first) = steps.first() else {
            return TaskRates::default();
        };
        let seconds = now.duration_since(first.begun).as_secs_f32().max(1.0);
        let sum = |count: fn(&Step) -> u32| {
            let sum: u32 = steps.iter().map(|step| count(step)).sum();
            #[expect(clippy::cast_precision_loss, reason = "the rate is approximate")]
            let sum = sum as f32;
            sum / seconds
        };
        TaskRates {
            added: sum(|step| step.added),
            dispatched: sum(|step| step.dispatched),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn old_tasks_do_not_count() {
        let mut rates = Rates::default();
        assert_eq!(rates.per_second(), TaskRates::default());
        for _ in 0..20 {
            rates.count(20, 10);
            advance(Duration::from_secs(1)).await;
        }
        let found = rates.per_second();
        assert_eq!((found.added, found.dispatched), (20.0, 10.0));
        advance(Duration::from_secs(60)).await;
        assert_eq!(rates.per_second(), TaskRates::default());
    }
}
