//! Checks that each large part has its record, and each such record its holder.

use super::{Report, for_each};
use crate::id::RunRef;
use crate::reply::Fault;
use crate::tables::large_part::part_keys;
use crate::tables::{Record, Tables, keys};

pub(super) fn check(tables: &dyn Tables, run: &RunRef, report: &mut Report) -> Result<(), Fault> {
    let mut named = match tables.get(&keys::run_key(run))?.as_deref() {
        Some(Record::Run(holder)) => part_keys(run, &**holder),
        Some(_) | None => Vec::new(),
    };
    for_each(tables, &keys::activity_prefix(run), |_, record| {
        if let Record::Activity(holder) = record {
            named.extend(part_keys(run, &**holder));
        }
    })?;
    let prefix = keys::large_part_prefix(run);
    let stored = tables.keys(&prefix, &keys::prefix_end(&prefix), named.len() + 1, false)?;
    report.require(stored == named, || {
        format!(
            "{}/{}: its large parts and their records differ",
            run.id, run.number
        )
    });
    Ok(())
}
