//! Checks standalone Nexus operations: their attempts, due times and rows in the list.

use super::Report;
use crate::nexus::stored;
use crate::reply::Fault;
use crate::tables::keys::visibility_key;
use crate::tables::{NexusRun, Record, Tables};

pub(super) fn check(tables: &dyn Tables, run: &NexusRun, report: &mut Report) -> Result<(), Fault> {
    let name = || format!("operation {}/{}", run.run.id, run.run.number);
    let key = visibility_key(&run.run, run.operation.scheduled_at, run.closed_at);
    let is_listed = match tables.get(&key)?.as_deref() {
        Some(Record::Visibility(row)) => row.run_id == run.run_id && row.status == run.status,
        Some(_) | None => false,
    };
    report.require(is_listed, || {
        format!("{}: its row is not in the list", name())
    });
    let (is_open, operations) = (run.closed_at.is_none(), stored::all(tables, &run.run)?);
    let agrees = run.outcome.is_none() == is_open && operations.len() == usize::from(is_open);
    report.require(agrees, || {
        format!("{}: it needs either attempts or an outcome", name())
    });
    for operation in operations.iter().filter(|_| run.quarantined.is_empty()) {
        super::nexus::check_operation(tables, &run.run, operation, report)?;
    }
    Ok(())
}
