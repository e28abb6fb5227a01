//! Reads from the histories when each limited workflow waited for a place, and when it held one.
//!
//! All times are cluster time. Several mutations can have the same time, and histories do not show
//! their order. So a question about a time is answered for the state after all of them.

use super::nothing_comes_from_nowhere::started;
use super::runs_of_a_workflow_do_not_overlap::{Stamp, begin, end};
use crate::evidence::{Evidence, FinalRun};
use crate::workload::limited::{RESET, key_of};
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;

/// One run under the limit.
#[derive(Debug)]
pub(super) struct Stay<'a> {
    pub(super) workflow_id: &'a str,
    pub(super) priority_key: i32,
    pub(super) arrived: Stamp,
    /// `None` if the run never got a place.
    pub(super) admitted: Option<Stamp>,
    /// Whether the run follows another one of its workflow. Such a run does not wait for its turn.
    pub(super) follows: bool,
    /// Whether a reset made the run after its workflow had ended.
    pub(super) reopens: bool,
    pub(super) closed: Option<Stamp>,
}

impl<'a> Stay<'a> {
    /// Returns the workflow that stands for the place. The id of a child begins with its parent's.
    pub(super) fn place(&self) -> &'a str {
        self.workflow_id.split('/').next().unwrap_or_default()
    }

    /// Returns when the run got a place by its turn, and not from a parent or an earlier run.
    pub(super) fn turn(&self, stays: &[Stay<'_>]) -> Option<Stamp> {
        let is_open_parent = |it: &Stay<'_>| {
            it.workflow_id == self.place() && it.closed.is_none_or(|at| self.arrived <= at)
        };
        let shares = self.workflow_id != self.place() && stays.iter().any(is_open_parent);
        self.admitted.filter(|_| !self.follows && !shares)
    }

    fn is_open(&self, at: Stamp) -> bool {
        self.arrived <= at && self.closed.is_none_or(|closed| at < closed)
    }

    pub(super) fn holds(&self, at: Stamp) -> bool {
        self.is_open(at) && self.admitted.is_some_and(|admitted| admitted <= at)
    }

    pub(super) fn waits(&self, at: Stamp) -> bool {
        self.is_open(at) && !self.holds(at)
    }
}

/// Returns the runs of each fairness key. A move leaves the rules behind, so it has none.
pub(super) fn by_key(evidence: &Evidence) -> BTreeMap<&str, Vec<Stay<'_>>> {
    let mut keys: BTreeMap<&str, Vec<Stay<'_>>> = BTreeMap::new();
    for run in evidence.runs.iter().filter(|_| !evidence.has_moved) {
        if let Some(key) = key_of(&run.workflow_id) {
            keys.entry(key).or_default().extend(stay(evidence, run));
        }
    }
    keys
}

/// Returns the places that are taken at a time.
pub(super) fn taken<'a>(stays: &[Stay<'a>], at: Stamp) -> BTreeSet<&'a str> {
    let holders = stays.iter().filter(|stay| stay.holds(at));
    holders.map(Stay::place).collect()
}

pub(super) fn is_ended_by_reset(run: &FinalRun) -> bool {
    let last = run.events.last().and_then(|it| it.attributes.as_ref());
    matches!(last, Some(Event::WorkflowExecutionTerminatedEventAttributes(it)) if it.reason == RESET)
}

fn stay<'a>(evidence: &Evidence, run: &'a FinalRun) -> Option<Stay<'a>> {
    let time = |event: &HistoryEvent| event.event_time.map(|at| (at.seconds, at.nanos));
    let (started, arrived) = (started(run)?, begin(run)?);
    let first_task = run.events.iter().find(|event| {
        matches!(
            event.attributes,
            Some(Event::WorkflowTaskScheduledEventAttributes(_))
        )
    });
    let is_reset = started.original_execution_run_id != run.run_id;
    // A retry holds the place also while it backs off, before its first task.
    let follows = is_reset || !started.continued_execution_run_id.is_empty();
    Some(Stay {
        workflow_id: &run.workflow_id,
        priority_key: started.priority.as_ref().map_or(0, |it| it.priority_key),
        arrived,
        admitted: match follows {
            true => Some(arrived),
            false => first_task.and_then(time),
        },
        follows,
        reopens: is_reset && !evidence.runs_of(&run.workflow_id).any(is_ended_by_reset),
        closed: end(run),
    })
}
