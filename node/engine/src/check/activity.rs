//! Checks standalone activities: their attempts, due times and rows in the list.

use super::{Report, pending};
use crate::execution::activity::timeout::expected_due_items;
use crate::read;
use crate::reply::Fault;
use crate::tables::keys::{due_key, visibility_key};
use crate::tables::{ActivityRun, Record, Tables};

pub(super) fn check(
    tables: &dyn Tables,
    run: &ActivityRun,
    report: &mut Report,
) -> Result<(), Fault> {
    let name = || format!("activity {}/{}", run.run.id, run.run.number);
    let key = visibility_key(&run.run, run.scheduled_at, run.closed_at);
    let is_listed = match tables.get(&key)?.as_deref() {
        Some(Record::Visibility(row)) => row.run_id == run.run_id && row.status == run.status,
        Some(_) | None => false,
    };
    report.require(is_listed, || {
        format!("{}: its row is not in the list", name())
    });
    report.require(run.outcome.is_some() == run.closed_at.is_some(), || {
        format!("{}: only a closed activity has an outcome", name())
    });
    super::large_part::check(tables, &run.run, report)?;
    let activity = read::activity::attempts(tables, run)?;
    if run.quarantined.is_empty() {
        let (totals, may_wait) = (activity.added.callbacks, run.closed_at.is_none());
        super::callback::check(tables, &run.run, totals, may_wait, report)?;
    }
    if run.closed_at.is_some() {
        for (at, kind) in expected_due_items(&activity) {
            let is_due = tables.get(&due_key(at, &run.run, &kind))?.is_some();
            report.require(!is_due, || {
                format!("{}: {kind:?} is due after its end", name())
            });
        }
    } else if run.quarantined.is_empty() {
        pending::check(tables, &run.run, report)?;
    }
    Ok(())
}
