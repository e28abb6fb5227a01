//! Counts the tasks of a queue over the last half minute.

use std::collections::VecDeque;
use std::time::Duration;
use steadfast_engine::deployment::VersionId;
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

/// The rates of each version that had tasks lately. `None` stands for unversioned workers.
#[derive(Debug, Default)]
pub(super) struct VersionRates(Vec<(Option<VersionId>, Rates)>);

impl VersionRates {
    /// Counts tasks that were added to the list of a version, and tasks that left it.
    pub(super) fn count(&mut self, version: Option<&VersionId>, added: u32, dispatched: u32) {
        let known = self.0.iter().position(|(of, _)| of.as_ref() == version);
        let at = known.unwrap_or_else(|| {
            self.0.push((version.cloned(), Rates::default()));
            self.0.len() - 1
        });
        self.0[at].1.count(added, dispatched);
    }

    pub(super) fn forget_idle_versions(&mut self) {
        self.0.retain(|(_, rates)| rates.is_recent());
    }

    pub(super) fn is_recent(&self) -> bool {
        self.0.iter().any(|(_, rates)| rates.is_recent())
    }

    pub(super) fn of(&self, version: Option<&VersionId>) -> TaskRates {
        let found = self.0.iter().find(|(of, _)| of.as_ref() == version);
        found.map_or_else(TaskRates::default, |(_, rates)| rates.per_second())
    }

    /// Returns the rates of the whole queue.
    pub(super) fn per_second(&self) -> TaskRates {
        let all = self.0.iter().map(|(_, rates)| rates.per_second());
        all.fold(TaskRates::default(), |sum, more| TaskRates {
            added: sum.added + more.added,
            dispatched: sum.dispatched + more.dispatched,
        })
    }
}

#[derive(Debug, Default)]
struct Rates(VecDeque<Step>);

impl Rates {
    fn count(&mut self, added: u32, dispatched: u32) {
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
    fn is_recent(&self) -> bool {
        let last = self.0.back();
        last.is_some_and(|last| last.begun.elapsed() < WINDOW + STEP)
    }

    fn per_second(&self) -> TaskRates {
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
    async fn each_version_has_its_own_rates_and_the_queue_their_sum() {
        let (mut rates, old) = (VersionRates::default(), VersionId::new("d", "old"));
        rates.count(Some(&old), 5, 4);
        rates.count(None, 1, 0);
        let pair = |found: TaskRates| (found.added, found.dispatched);
        assert_eq!(pair(rates.of(Some(&old))), (5.0, 4.0));
        assert_eq!(
            pair(rates.of(Some(&VersionId::new("d", "new")))),
            (0.0, 0.0)
        );
        assert_eq!(pair(rates.per_second()), (6.0, 4.0));
        advance(WINDOW + STEP).await;
        rates.forget_idle_versions();
        assert!(rates.0.is_empty());
    }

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
