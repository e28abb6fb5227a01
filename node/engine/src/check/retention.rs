//! Checks the executions that have a retention of their own, or that a newer run has replaced.

use super::{Report, for_each};
use crate::id::RunRef;
use crate::reply::Fault;
use crate::retention;
use crate::tables::{DueKind, Record, Tables, keys};
use std::collections::BTreeSet;

pub(super) fn check<'a>(
    tables: &dyn Tables,
    runs: impl Iterator<Item = &'a RunRef>,
    report: &mut Report,
) -> Result<(), Fault> {
    let mut without_item = BTreeSet::new();
    for run in runs {
        let Some(own) = retention::own(tables, run)? else {
            continue;
        };
        let is_marked = own.retention.is_some() || own.is_replaced;
        report.require(own.is_closed || !is_marked, || {
            format!("{}/{}: an open run has {own:?}", run.id, run.number)
        });
        without_item.extend(own.retention.map(|_| run.clone()));
    }
    if without_item.is_empty() {
        return Ok(());
    }
    // A quarantine holds the item in another index.
    for_each(tables, &keys::indexes_prefix(), |_, record| {
        if let Record::Due(due) = record
            && due.kind == DueKind::Retention
        {
            without_item.remove(&due.run);
        }
    })?;
    report.require(without_item.is_empty(), || {
        format!("nothing ends the retention of {without_item:?}")
    });
    Ok(())
}
