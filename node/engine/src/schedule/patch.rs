//! Patches of a schedule: trigger, backfill, pause and unpause.

use super::due_times::{BUFFER_MAX, TIMES_MAX};
use super::spec::Spec;
use super::{OpenSchedule, busy};
use crate::budget::Budget;
use crate::cron::ZoneData;
use crate::reply::{Refusal, Stop};
use crate::rules::Rule;
use crate::tables::{Backfill, BufferedStart};
use crate::time::Timestamp;
use steadfast_proto::temporal::schedule::v1::{SchedulePatch, ScheduleSpec};

/// Limits the backfills that wait (Temporal's limit). Older rules count further ones as dropped.
pub const BACKFILLS_MAX: usize = 1_000;

/// Returns whether engine version 2 finds the first times of a patch's backfills within a budget.
/// That version cannot interrupt its searches, so the leader tries them before the proposal.
#[must_use]
pub fn backfills_fit(spec: &ScheduleSpec, patch: &SchedulePatch, budget: &Budget) -> bool {
    let Ok(spec) = Spec::new(spec, ZoneData::Of2026) else {
        return true;
    };
    let mut ranges = patch.backfill_request.iter().filter_map(|request| {
        let (from, until) = (request.start_time?, request.end_time?);
        Some((Timestamp::from_proto(&from), Timestamp::from_proto(&until)))
    });
    let mut range = ranges.next();
    for _ in 0..TIMES_MAX {
        let Some((after, until)) = range.filter(|_| !budget.is_spent()) else {
            break;
        };
        let time = spec.next_until(after, until, "", budget);
        range = time
            .map(|time| (time.actual, until))
            .or_else(|| ranges.next());
    }
    !budget.is_spent()
}

impl OpenSchedule<'_, '_> {
    /// Applies a patch. Its actions start when the schedule advances.
    ///
    /// # Errors
    /// Refused when too many actions or backfills wait.
    pub(crate) fn patch(&mut self, patch: &SchedulePatch) -> Result<(), Stop> {
        if self.set.follows(Rule::SchedulesRefuseAtLimits) {
            self.check_room(patch)?;
        }
        if let Some(trigger) = &patch.trigger_immediately {
            let now = self.set.now;
            let given = trigger.scheduled_time.as_ref();
            let nominal = given.map_or(now, Timestamp::from_proto);
            let keeps_time = self.set.follows(Rule::ActionsKeepTheirPlace);
            self.buffer(BufferedStart {
                nominal,
                actual: if keeps_time { nominal } else { now },
                overlap_policy: trigger.overlap_policy,
                manual: true,
            });
        }
        for request in &patch.backfill_request {
            let (Some(from), Some(until)) = (&request.start_time, &request.end_time) else {
                continue;
            };
            if self.progress.backfills.len() == BACKFILLS_MAX {
                self.progress.buffer_dropped += 1;
                continue;
            }
            self.progress.backfills.push(Backfill {
                // The range contains its first moment.
                after: Timestamp(Timestamp::from_proto(from).0.saturating_sub(1)),
                until: Timestamp::from_proto(until),
                overlap_policy: request.overlap_policy,
            });
        }
        if !patch.pause.is_empty() {
            self.set_paused(true, &patch.pause);
        }
        if !patch.unpause.is_empty() {
            if self.progress.state.paused {
                let times = self.times()?;
                self.skip_past_times(&times);
            }
            self.set_paused(false, &patch.unpause);
        }
        Ok(())
    }

    fn check_room(&self, patch: &SchedulePatch) -> Result<(), Refusal> {
        let full = |limit, what| {
            busy(format!(
                "a schedule can have at most {limit} waiting {what}; try again later"
            ))
        };
        if patch.trigger_immediately.is_some() && self.progress.buffer.len() >= BUFFER_MAX {
            return Err(full(BUFFER_MAX, "actions"));
        }
        if self.progress.backfills.len() + patch.backfill_request.len() > BACKFILLS_MAX {
            return Err(full(BACKFILLS_MAX, "backfills"));
        }
        Ok(())
    }

    pub(super) fn set_paused(&mut self, paused: bool, note: &str) {
        let state = &mut self.progress.state;
        state.paused = paused;
        note.clone_into(&mut state.notes);
        self.progress.conflict_token += 1;
    }
}
