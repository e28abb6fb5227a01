//! Takes the times of a schedule that are due, and those of its backfills.

use super::spec::Search;
use super::{Disk, OpenSchedule, Times};
use crate::rules::Rule;
use crate::tables::BufferedStart;
use crate::time::{Span, Timestamp};
use steadfast_planted::{Bug, planted};
use steadfast_proto::temporal::enums::v1::ScheduleOverlapPolicy as Policy;

/// Limits the times that one mutation takes. After an outage of an hour, 3,600 times can be due.
pub(super) const TIMES_MAX: usize = 100;
/// Limits the actions that wait (Temporal's limit). Further times count as `buffer_dropped`.
pub(super) const BUFFER_MAX: usize = 1_000;
/// Backfills fill only a part of the buffer, so that regular actions still fit.
const BACKFILLED_MAX: usize = BUFFER_MAX / 2;
/// Limits how far ahead a mutation passes excluded times. The search continues when they are over.
const LOOK_AHEAD: Span = Span::seconds(7 * 24 * 3600);
/// The pause of a backfill that has spent a budget on excluded times.
const SEARCH_PAUSE: Span = Span::millis(100);
/// A schedule catches up if its oldest due time is later than this.
const LATE: Span = Span::seconds(60);
/// How often a schedule that catches up checks whether the disk has room. Shorter than [`LATE`].
const CATCH_UP_RETRY: Span = Span::seconds(30);
/// How often a backfill checks whether the disk has room.
const BACKFILL_RETRY: Span = Span::seconds(5);

impl OpenSchedule<'_, '_> {
    /// Puts the times that are due into the buffer. If more may be due, returns when to continue.
    pub(super) fn take_due_times(&mut self, times: &Times) -> Option<Timestamp> {
        let window = Span::from_proto(self.schedule.policies.catchup_window.as_ref());
        self.take_due_times_within(times, window)
    }

    /// Does the same, and counts the times that are later than `window` as missed.
    pub(super) fn take_due_times_within(
        &mut self,
        times: &Times,
        window: Span,
    ) -> Option<Timestamp> {
        let now = self.set.now;
        if !self.acts_by_itself() {
            self.skip_past_times(times);
            return None;
        }
        if self.has_many_ready_starts() {
            // These actions start first. Otherwise further ones would fill the buffer.
            return Some(now);
        }
        for taken in 0..TIMES_MAX {
            let time = match self.search_next(times, now) {
                Search::Found(time) if time.actual <= now => time,
                Search::NoneUntil(reached) if reached < now => return Some(now),
                Search::Found(_) | Search::NoneUntil(_) | Search::End => return None,
            };
            if self.waits_for_room(now.since(time.actual), window) {
                return Some(now.after(CATCH_UP_RETRY));
            }
            if self.must_stop_after(taken) {
                break;
            }
            let forgets = planted(Bug::MissedTimesForgotten);
            self.progress.taken_until = if forgets { now } else { time.actual };
            if now.since(time.actual) > window {
                self.progress.missed_catchup_window += 1;
                continue;
            }
            self.buffer(BufferedStart {
                nominal: time.nominal,
                actual: time.actual,
                overlap_policy: 0,
                manual: false,
            });
        }
        Some(now)
    }

    /// Skips the times that are over, because the schedule did not act then.
    pub(super) fn skip_past_times(&mut self, times: &Times) {
        let (set, progress) = (&self.set, &mut self.progress);
        progress.taken_until = if set.follows(Rule::JitterSurvivesChanges) {
            times.skip_past(progress.taken_until, set.now, &set.budget)
        } else {
            set.now
        };
    }

    /// Whether a time may be due that is not taken.
    pub(super) fn has_due_time(&mut self, times: &Times) -> bool {
        let now = self.set.now;
        match self.search_next(times, now) {
            Search::Found(time) => time.actual <= now,
            Search::NoneUntil(reached) => reached < now,
            Search::End => false,
        }
    }

    /// Whether a late time waits until the disk has room. It waits only while it is safely inside
    /// the catch-up window, and only under policies that start a workflow for each late time.
    fn waits_for_room(&self, late: Span, window: Span) -> bool {
        let starts_all = matches!(self.own_policy(), Policy::AllowAll | Policy::BufferAll);
        self.disk == Disk::Low && starts_all && LATE < late && late.0 < window.0 - LATE.0
    }

    /// Returns when the schedule acts next by itself, or continues the search for that time.
    pub(super) fn next_time(&mut self, times: &Times) -> Option<Timestamp> {
        if !self.acts_by_itself() {
            return None;
        }
        let until = if self.set.follows(Rule::ScheduleBudget) {
            self.set.now.after(LOOK_AHEAD)
        } else {
            Timestamp(i64::MAX)
        };
        match self.search_next(times, until) {
            Search::Found(time) => Some(time.actual),
            Search::NoneUntil(reached) => Some(reached.after(Span(1)).max(self.set.now)),
            Search::End => None,
        }
    }

    /// Searches for the first time that is not taken, and stores how far the search came.
    fn search_next(&mut self, times: &Times, until: Timestamp) -> Search {
        let found = times.search_in(self.set, self.progress.taken_until, until);
        if self.set.follows(Rule::ScheduleBudget) {
            match found {
                Search::Found(time) => self.progress.taken_until = time.just_before(),
                Search::NoneUntil(reached) => self.progress.taken_until = reached,
                Search::End => {}
            }
        }
        found
    }

    /// Puts times of the backfills into the buffer. If more would fit, returns when to continue.
    pub(super) fn take_backfills(&mut self, times: &Times) -> Option<Timestamp> {
        let now = self.set.now;
        if self.disk == Disk::Low {
            let has_starts = self.progress.buffer.iter().any(|start| start.manual);
            let waits = has_starts || !self.progress.backfills.is_empty();
            return waits.then(|| now.after(BACKFILL_RETRY));
        }
        for taken in 0..TIMES_MAX {
            if self.progress.buffer.len() >= BACKFILLED_MAX {
                return None;
            }
            if self.must_stop_after(taken) {
                break;
            }
            let backfill = self.progress.backfills.first_mut()?;
            let time = match times.search_in(self.set, backfill.after, backfill.until) {
                Search::Found(time) if time.actual <= backfill.until => time,
                Search::NoneUntil(reached) if reached < backfill.until => {
                    backfill.after = reached;
                    return Some(now.after(SEARCH_PAUSE));
                }
                Search::Found(_) | Search::NoneUntil(_) | Search::End => {
                    self.progress.backfills.remove(0);
                    continue;
                }
            };
            backfill.after = time.actual;
            let overlap_policy = backfill.overlap_policy;
            self.buffer(BufferedStart {
                nominal: time.nominal,
                actual: time.actual,
                overlap_policy,
                manual: true,
            });
        }
        (!self.progress.backfills.is_empty()).then_some(now)
    }

    pub(super) fn buffer(&mut self, start: BufferedStart) {
        if self.progress.buffer.len() < BUFFER_MAX {
            self.progress.buffer.push(start);
        } else {
            self.progress.buffer_dropped += 1;
        }
    }
}
