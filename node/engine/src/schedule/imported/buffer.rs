//! The actions that wait behind the running workflow of an imported schedule.
//!
//! Steadfast lists them. Temporal only counts them, so they are derived from what has arrived: the
//! times of the spec, and the triggers and backfills in the history of its scheduler.

use crate::import::invalid;
use crate::reply::Stop;
use crate::schedule::OpenSchedule;
use crate::schedule::Times;
use crate::schedule::due_times::BUFFER_MAX;
use crate::schedule::patch::BACKFILLS_MAX;
use crate::schedule::spec::Search;
use crate::tables::{Backfill, BufferedStart};
use crate::time::Timestamp;
use steadfast_proto::internal::admin::v1::{ImportAction, ImportSchedule};
use steadfast_proto::temporal::enums::v1::ScheduleOverlapPolicy as Policy;

/// Limits the actions of a step, and the times that are derived from them.
const ACTIONS_MAX: usize = 5 * BUFFER_MAX;

fn start_of(action: &ImportAction) -> BufferedStart {
    BufferedStart {
        nominal: Timestamp(action.nominal),
        actual: Timestamp(action.actual),
        overlap_policy: action.overlap_policy,
        manual: action.manual,
    }
}

impl OpenSchedule<'_, '_> {
    /// `count` is the size of the buffer in the description.
    pub(super) fn refill_buffer(
        &mut self,
        given: &ImportSchedule,
        count: usize,
    ) -> Result<(), Stop> {
        if given.actions.len() > ACTIONS_MAX {
            return Err(invalid(format!(
                "it has more than {ACTIONS_MAX} waiting actions"
            )));
        }
        if !given.all_actions_wait {
            let waiting = self.derive_waiting(&given.actions, count.min(BUFFER_MAX))?;
            waiting.into_iter().for_each(|start| self.buffer(start));
            return Ok(());
        }
        for action in &given.actions {
            match action.until {
                None => {
                    if !action.manual {
                        self.progress.taken_until =
                            self.progress.taken_until.max(Timestamp(action.actual));
                    }
                    self.buffer(start_of(action));
                }
                Some(_) if self.progress.backfills.len() == BACKFILLS_MAX => {
                    return Err(invalid(format!(
                        "it has more than {BACKFILLS_MAX} backfills"
                    )));
                }
                Some(until) => self.progress.backfills.push(Backfill {
                    after: Timestamp(action.actual),
                    until: Timestamp(until),
                    overlap_policy: action.overlap_policy,
                }),
            }
        }
        Ok(())
    }

    fn derive_waiting(
        &self,
        actions: &[ImportAction],
        count: usize,
    ) -> Result<Vec<BufferedStart>, Stop> {
        if count == 0 {
            return Ok(Vec::new());
        }
        let mut arrived = self.arrived(actions, &self.times()?);
        let policy = |start: &BufferedStart| match Policy::try_from(start.overlap_policy) {
            Ok(Policy::Unspecified) | Err(_) => self.own_policy(),
            Ok(given) => given,
        };
        arrived.retain(|start| !matches!(policy(start), Policy::Skip | Policy::AllowAll));
        // Actions start in their order, so none before the last started one can wait.
        let recent = &self.progress.recent;
        let has_started =
            |start: &BufferedStart| recent.iter().any(|it| it.scheduled_at == start.actual);
        let first = arrived
            .iter()
            .rposition(has_started)
            .map_or(0, |last| last + 1);
        let (mut waiting, mut head) = (Vec::new(), None);
        for start in arrived.drain(first..) {
            match policy(&start) {
                // Such an action stays only if it comes when no other waits.
                Policy::BufferOne if waiting.is_empty() && head.is_none() => head = Some(start),
                Policy::BufferOne => {}
                _ => waiting.push(start),
            }
        }
        waiting.splice(..0, head);
        waiting.drain(..waiting.len().saturating_sub(count));
        // The count is certain, also where the times are not.
        let unknown = BufferedStart {
            nominal: self.set.now,
            actual: self.set.now,
            overlap_policy: Policy::BufferAll.into(),
            manual: !self.progress.state.paused,
        };
        waiting.resize(count, unknown);
        Ok(waiting)
    }

    /// Returns the actions that can have entered the buffer, in that order.
    fn arrived(&self, actions: &[ImportAction], times: &Times) -> Vec<BufferedStart> {
        let mut all = Vec::new();
        let mut add = |action: &ImportAction| {
            let Some(until) = action.until.map(Timestamp) else {
                return all.push((action.arrived_at, start_of(action)));
            };
            let mut after = Timestamp(action.actual);
            while all.len() < ACTIONS_MAX
                && let Search::Found(time) = times.search_in(self.set, after, until)
                && time.actual <= until
            {
                after = time.actual;
                let start = BufferedStart {
                    nominal: time.nominal,
                    actual: time.actual,
                    ..start_of(action)
                };
                all.push((
                    if action.manual {
                        action.arrived_at
                    } else {
                        after.0
                    },
                    start,
                ));
            }
        };
        actions.iter().for_each(&mut add);
        let own = self.own_policy();
        if !self.progress.state.paused && !matches!(own, Policy::Skip | Policy::AllowAll) {
            // Under the other policies, the times that came while the last action waited are skipped.
            let recent = self
                .progress
                .recent
                .iter()
                .filter(|it| it.scheduled_at <= it.started_at);
            let taken = recent.map(|it| {
                if own == Policy::BufferAll {
                    it.scheduled_at
                } else {
                    it.started_at
                }
            });
            let carried = actions
                .iter()
                .filter(|it| !it.manual)
                .map(|it| Timestamp(it.actual));
            add(&ImportAction {
                actual: taken
                    .chain(carried)
                    .fold(self.schedule.created_at, Timestamp::max)
                    .0,
                until: Some(self.progress.taken_until.0),
                ..ImportAction::default()
            });
        }
        all.sort_by_key(|(arrived_at, _)| *arrived_at);
        all.into_iter().map(|(_, start)| start).collect()
    }
}
