//! Transition tables: the state changes of each object that a run holds, as data that tests can
//! count.
//!
//! A table is a module `table` made by [`transitions!`], at the top of the file that drives the
//! object. It is listed in [`TABLES`]. Code that changes the state calls
//! `set.record_transition(&table::ROW, state)` with the state that the object leaves. The call
//! panics if the row does not name that state. [`crate::Applied::transitions`] lists the rows that
//! a mutation used, with these states. `tests/scripts.rs` fails if no script used a row, or one of
//! its states. So a new row needs a script, and an impossible row must be removed.
//!
//! To add a table: write the module, name the object's states below, call `record_transition` at
//! each change, and add its `ROWS` to [`TABLES`].

use crate::command::timer;
use crate::execution::{activity, child, external, update, workflow_task};
use crate::tables::{
    ActivityState, Child, Run, UpdateState, WorkflowTask, WorkflowTaskKind, WorkflowTaskPhase,
};

/// A row of a table: the change from one state to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Transition {
    /// Name of the object.
    pub table: &'static str,
    /// States that the change can begin in; [`ABSENT`] if the object does not exist yet.
    pub from: &'static [&'static str],
    /// Cause of the change.
    pub by: &'static str,
    /// State after the change; [`ABSENT`] if the object is deleted.
    pub to: &'static str,
    /// History events that the change writes; empty for none.
    pub events: &'static str,
}

impl std::fmt::Display for Transition {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            table,
            from,
            by,
            to,
            events,
        } = self;
        let from = from.join(" or ");
        write!(formatter, "{table}: {from} -> {to}, {by} ({events})")
    }
}

impl Transition {
    /// Panics if the row does not name the state that the object leaves.
    pub(crate) fn assert_leaves(&self, state: &str) {
        assert!(self.from.contains(&state), "from {state}: {self}");
    }

    /// Panics if the row does not name the state that the object enters.
    pub(crate) fn assert_enters(&self, state: &str) {
        assert!(self.to == state, "to {state}: {self}");
    }
}

/// An object that does not exist.
pub(crate) const ABSENT: &str = "-";
/// A timer that has a record.
pub(crate) const TIMER_PENDING: &str = "pending";
/// A timer whose TimerFired event is in the buffer.
pub(crate) const TIMER_FIRED: &str = "fired, not seen";
/// A signal or cancel request that has a record.
pub(crate) const EXTERNAL_SENT: &str = "sent";

impl ActivityState {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Queued { .. } => "queued",
            Self::Backoff { .. } => "back-off",
            Self::Started { .. } => "started",
            Self::Paused => "paused",
        }
    }
}

impl UpdateState {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Admitted => "admitted",
            Self::Sent { .. } => "sent",
            Self::Accepted { .. } => "accepted",
            Self::Completed { .. } => "completed",
        }
    }
}

impl Child {
    pub(crate) fn state_name(&self) -> &'static str {
        if self.run_id.is_empty() {
            "initiated"
        } else {
            "started"
        }
    }
}

impl WorkflowTask {
    pub(crate) fn state_name(&self) -> &'static str {
        use {WorkflowTaskKind as Kind, WorkflowTaskPhase as Phase};
        match (self.phase, self.kind) {
            (Phase::Scheduled { .. }, Kind::Normal) => "scheduled",
            (Phase::Scheduled { .. }, Kind::Transient) => "scheduled, transient",
            (Phase::Scheduled { .. }, Kind::Speculative) => "scheduled, speculative",
            (Phase::Started { .. }, Kind::Normal) => "started",
            (Phase::Started { .. }, Kind::Transient) => "started, transient",
            (Phase::Started { .. }, Kind::Speculative) => "started, speculative",
        }
    }
}

impl Run {
    /// State of the run's workflow task.
    pub(crate) fn task_state_name(&self) -> &'static str {
        let task = self.workflow_task.as_ref();
        task.map_or(ABSENT, WorkflowTask::state_name)
    }
}

pub const TABLES: [&[&Transition]; 7] = [
    workflow_task::table::ROWS,
    activity::table::ROWS,
    timer::table::ROWS,
    child::table::ROWS,
    external::table::ROWS,
    update::table::ROWS,
    crate::nexus::operation::table::ROWS,
];

/// Defines a table: a constant for each row, and `ROWS`.
macro_rules! transitions {
    ($table:literal: $($name:ident: $($from:literal)|+ => $to:literal, $by:literal, $events:literal;)+) => {
        $(
            pub(crate) const $name: crate::transition::Transition = crate::transition::Transition {
                table: $table,
                from: &[$($from),+],
                by: $by,
                to: $to,
                events: $events,
            };
        )+
        pub(crate) const ROWS: &[&crate::transition::Transition] = &[$(&$name),+];
    };
}
pub(crate) use transitions;

#[cfg(test)]
mod tests {
    use super::*;

    fn row() -> &'static Transition {
        &activity::table::COMPLETED_WAITING
    }

    #[test]
    fn a_row_allows_each_state_that_it_names() {
        for state in ["queued", "back-off"] {
            row().assert_leaves(state);
        }
        row().assert_enters(ABSENT);
    }

    #[test]
    #[should_panic(
        expected = "from started: activity: queued or back-off or paused -> -, completed by id"
    )]
    fn a_row_allows_no_other_state_before_the_change() {
        row().assert_leaves("started");
    }

    #[test]
    #[should_panic(
        expected = "to queued: activity: queued or back-off or paused -> -, completed by id"
    )]
    fn a_row_allows_no_other_state_after_the_change() {
        row().assert_enters("queued");
    }
}
