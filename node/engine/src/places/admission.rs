//! Gives free places to waiting runs.
//!
//! A change of a run only notes its lane. The admission follows at the end of the same mutation, so the
//! next run of a chain has taken its place again by then.

use super::Lane;
use crate::effect::Effect;
use crate::execution::Execution;
use crate::id::{NamespaceNumber, RunRef};
use crate::limits::rule_of_key;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::{DueKind, Key, Record, Tables, WriteSet, keys, wrong_record};
use steadfast_planted::{Bug, planted};

/// Limits the runs and the full lanes of one mutation. A due item continues with the others.
const STEPS_MAX: usize = 128;

/// Fills the lanes in which this mutation has freed a place or added a run.
pub(crate) fn admit_freed(set: &mut WriteSet<'_>) -> Result<(), Fault> {
    let mut steps = 0;
    while let Some(lane) = set.changed_lanes.pop_first() {
        // A scan asks each layer of the state files, and the counts only one.
        if lane.counts(set)?.waiting > 0 && lane.has_free_place(set)? {
            let from = keys::waiting_runs_prefix(&lane);
            let end = keys::prefix_end(&from);
            admit(set, from, end, &mut steps)?;
        }
    }
    Ok(())
}

/// Continues with the waiting runs under these keys.
pub(crate) fn admit_range(set: &mut WriteSet<'_>, from: Key, end: Key) -> Result<(), Fault> {
    admit(set, from, end, &mut 0)
}

/// Follows a change of a key of the configuration. A mutation reads the configuration of its start,
/// so a due item does the work.
pub(crate) fn follow_config(set: &mut WriteSet<'_>, key: &str) -> Result<(), Fault> {
    let rule = rule_of_key(key).filter(|rule| set.follows(*rule));
    if rule == Some(Rule::ActivityLimits) {
        set.effects.push(Effect::ActivityLimitsChanged);
    } else if rule == Some(Rule::WorkflowLimits) {
        let from = keys::all_waiting_runs_prefix();
        let end = keys::prefix_end(&from);
        if !set.keys(&from, &end, 1, false)?.is_empty() {
            continue_later(set, from, end);
        }
    }
    Ok(())
}

fn admit(set: &mut WriteSet<'_>, mut from: Key, end: Key, steps: &mut usize) -> Result<(), Fault> {
    while let Some((key, record)) = set.scan(&from, &end, 1, false)?.pop() {
        let (Some(lane), Record::WaitingRun(run)) = (keys::lane_of_waiting_run(&key), &*record)
        else {
            return Err(wrong_record(&record));
        };
        let has_place = lane.has_free_place(set)?;
        let prefix = keys::waiting_runs_prefix(&lane);
        let next = keys::prefix_end(&prefix);
        if !has_place && next >= end {
            break;
        }
        if *steps > 0 && (*steps >= set.slice(STEPS_MAX) || set.must_pause() || set.is_full()) {
            // From the start of the lane, because a run can arrive before this one meanwhile.
            continue_later(set, prefix, end);
            break;
        }
        *steps += 1;
        if has_place {
            let execution = Execution::load(set, run)?;
            let missing = || Fault::Decode("a run that waits for a place is gone".to_owned());
            execution.ok_or_else(missing)?.admit()?;
            if next >= end && !lane.has_free_place(set)? {
                break;
            }
            from = keys::key_after(&key);
        } else {
            from = next;
        }
    }
    Ok(())
}

fn continue_later(set: &mut WriteSet<'_>, from: Key, end: Key) {
    let no_run = RunRef::workflow(NamespaceNumber(0), String::new(), 0);
    set.add_due(set.now, no_run, DueKind::Admit { from, end });
}

impl Lane {
    /// Returns whether one more workflow may run. A rule that was removed limits nothing.
    pub(crate) fn has_free_place(&self, set: &WriteSet<'_>) -> Result<bool, Fault> {
        let limits = &set.limits_by_number(self.namespace)?.features;
        let Some(rule) = limits.workflow_limits.named(&self.name) else {
            return Ok(true);
        };
        let extra = u64::from(planted(Bug::PlaceBeyondLimit));
        Ok(self.counts(set)?.running < rule.running.saturating_add(extra))
    }

    /// Returns whether a new run gets a place at once. The runs that wait go first.
    pub(crate) fn admits_at_once(&self, set: &WriteSet<'_>) -> Result<bool, Fault> {
        let prefix = keys::waiting_runs_prefix(self);
        let first = || set.keys(&prefix, &keys::prefix_end(&prefix), 1, false);
        // The count includes paused runs, which are passed over.
        Ok(self.has_free_place(set)? && (self.counts(set)?.waiting == 0 || first()?.is_empty()))
    }
}
