//! What a pass has found and done. Its fields are the keys of `--output json`.

use serde::Serialize;

/// Limits the problems and the notes that a report names. It counts all problems.
const NAMED_MAX: usize = 1_000;

#[derive(Debug, Clone, Default, Serialize)]
pub struct Report {
    /// `None` for files.
    pub source: Option<Source>,
    pub found: Counts,
    /// Executions that this pass has written.
    pub copied: u64,
    /// Executions whose copies were equal already.
    pub unchanged: u64,
    /// Copies whose originals are gone.
    pub removed: u64,
    /// Closed executions whose retention is over. They do not move.
    pub expired: u64,
    /// Executions that changed during each attempt to read them. The next pass copies them.
    pub busy: u64,
    /// The calls that the source has got.
    pub source_calls: u64,
    /// After a check, about the calls that the source gets from a first pass.
    pub expected_calls: Option<u64>,
    pub problem_count: u64,
    /// What cannot move, or differs from its copy.
    pub problems: Vec<Problem>,
    /// What the operator should know.
    pub notes: Vec<String>,
}

#[derive(Debug, Clone, Default, Serialize)]
pub struct Source {
    pub address: String,
    /// `temporal` or `steadfast`.
    pub kind: &'static str,
    /// The version of Temporal that the source reports.
    pub version: String,
    /// `admin` or `public`.
    pub api: &'static str,
    /// The calls a second that it gets at most.
    pub rate: u32,
}

#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct Counts {
    pub open_workflows: u64,
    pub closed_workflows: u64,
    pub history_events: u64,
    pub history_bytes: u64,
    pub activities: u64,
    pub nexus_operations: u64,
    pub schedules: u64,
    pub deployments: u64,
    pub nexus_endpoints: u64,
    pub search_attributes: u64,
    pub queue_limits: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// Such as `workflow` or `schedule`.
    pub kind: &'static str,
    pub id: String,
    /// Empty for what has no runs.
    pub run_id: String,
    pub reason: String,
}

/// How far a pass is with the executions.
#[derive(Debug, Clone, Copy)]
pub struct Progress {
    pub done: u64,
    /// An estimate, because the source may serve.
    pub total: u64,
}

impl Report {
    pub fn add_problem(&mut self, kind: &'static str, id: &str, run_id: &str, reason: String) {
        self.problem_count += 1;
        if self.problems.len() < NAMED_MAX {
            self.problems.push(Problem {
                kind,
                id: id.to_owned(),
                run_id: run_id.to_owned(),
                reason,
            });
        }
    }

    pub fn add_note(&mut self, note: String) {
        if self.notes.len() < NAMED_MAX && !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }
}

impl Counts {
    pub(crate) fn add_history(&mut self, events: i64, bytes: i64) {
        self.history_events = self.history_events.saturating_add(events.unsigned_abs());
        self.history_bytes = self.history_bytes.saturating_add(bytes.unsigned_abs());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_counts_the_problems_that_it_does_not_name() {
        let mut report = Report::default();
        (0..=NAMED_MAX).for_each(|_| report.add_problem("workflow", "a", "", String::new()));
        assert_eq!(
            (report.problems.len(), report.problem_count),
            (NAMED_MAX, 1_001)
        );
    }
}
