//! Invariants of the state, which must hold after every mutation. Tests check them after each step,
//! `inspect` checks them on a stopped node. `apply` calls nothing here.

mod activity;
mod batch;
mod callback;
mod deployment;
mod history;
mod index;
mod large_part;
mod leftovers;
mod nexus;
mod nexus_execution;
mod notification;
mod outbox;
mod packs;
mod pending;
mod places;
mod retention;
mod run;
mod schedule;
mod search_index;
mod update;
mod versioning;

use crate::reply::Fault;
use crate::tables::{Key, Record, Records, Run, Tables, keys};

/// Limits the violations in a report: one is enough to show that the state is wrong.
const VIOLATIONS_MAX: usize = 20;

/// Checks the whole state and returns the violations. Reads every record.
pub fn check_state(tables: &dyn Tables) -> Result<Vec<String>, Fault> {
    check_all(tables, Report::default())
}

/// As [`check_state`], with the invariants that rules before engine version 4 break: what is deleted
/// is gone, and a reset loses no child. An upgrade does not mend such a state.
pub fn check_state_strictly(tables: &dyn Tables) -> Result<Vec<String>, Fault> {
    let mut report = Report {
        is_strict: true,
        ..Report::default()
    };
    leftovers::check(tables, &mut report)?;
    check_all(tables, report)
}

fn check_all(tables: &dyn Tables, mut report: Report) -> Result<Vec<String>, Fault> {
    let mut runs = Vec::new();
    let mut activities = Vec::new();
    let mut operations = Vec::new();
    let mut schedules = Vec::new();
    let mut batch_jobs = Vec::new();
    for_each(tables, &keys::executions_prefix(), |_, record| {
        if let Record::Run(run) = record {
            runs.push(run.clone());
        } else if let Record::ActivityRun(run) = record {
            activities.push(run.clone());
        } else if let Record::NexusRun(run) = record {
            operations.push(run.clone());
        } else if let Record::Schedule(schedule) = record {
            schedules.push(schedule.clone());
        } else if let Record::BatchJob(job) = record {
            batch_jobs.push(job.clone());
        }
    })?;
    for run in &runs {
        run::check(tables, run, &mut report)?;
        if !run.is_moved() {
            history::check(tables, run, &mut report)?;
        }
    }
    for run in &activities {
        activity::check(tables, run, &mut report)?;
    }
    for run in &operations {
        nexus_execution::check(tables, run, &mut report)?;
    }
    for schedule in &schedules {
        schedule::check(tables, schedule, &mut report)?;
    }
    for job in &batch_jobs {
        batch::check(tables, job, &mut report)?;
    }
    index::check(tables, &runs, &mut report)?;
    versioning::check(tables, &runs, &mut report)?;
    places::check(tables, &runs, &mut report)?;
    pending::check_quarantine_index(tables, &mut report)?;
    nexus::check_endpoints(tables, &mut report)?;
    deployment::check(tables, &mut report)?;
    search_index::check(tables, &mut report)?;
    notification::check(tables, &mut report)?;
    packs::check(tables, &runs, &mut report)?;
    // The pack of an overdue run ends its retention.
    let workflows = runs.iter().filter(|run| !run.packing().is_overdue);
    let workflows = workflows.map(|run| &run.run);
    let standalone = activities.iter().map(|run| &run.run);
    retention::check(tables, workflows.chain(standalone), &mut report)?;
    Ok(report.violations)
}

/// Checks one run, but not its history or the indexes that point to it. This is cheap enough to run
/// after each mutation. Errors in a history are permanent, so [`check_state`] finds them later.
pub fn check_run(tables: &dyn Tables, run: &Run) -> Result<Vec<String>, Fault> {
    let mut report = Report::default();
    run::check(tables, run, &mut report)?;
    Ok(report.violations)
}

#[derive(Debug, Default)]
struct Report {
    violations: Vec<String>,
    /// See [`check_state_strictly`].
    is_strict: bool,
}

impl Report {
    /// Notes a violation unless the condition holds.
    fn require(&mut self, holds: bool, text: impl FnOnce() -> String) {
        if !holds && self.violations.len() < VIOLATIONS_MAX {
            self.violations.push(text());
        }
    }
}

/// Calls `visit` for each record under a prefix. Reads one slice at a time.
fn for_each(
    tables: &dyn Tables,
    prefix: &[u8],
    mut visit: impl FnMut(&Key, &Record),
) -> Result<(), Fault> {
    for found in Records::under(tables, prefix) {
        let (key, record) = found?;
        visit(&key, &record);
    }
    Ok(())
}

fn count(tables: &dyn Tables, prefix: &[u8]) -> Result<u64, Fault> {
    let mut number = 0;
    for_each(tables, prefix, |_, _| number += 1)?;
    Ok(number)
}
