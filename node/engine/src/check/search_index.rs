//! Checks the search index: each execution has exactly the postings of its tags, and is counted once.

use super::{Report, for_each};
use crate::execution_counts::shown;
use crate::read::namespace;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::keys::{execution_count_key, execution_counts};
use crate::tables::{Key, Record, RowFields, Tables, VisibilityRow, keys};
use crate::visibility::{stored_attributes, tags};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn check(tables: &dyn Tables, report: &mut Report) -> Result<(), Fault> {
    let has_index = namespace::meta(tables)?.follows(Rule::SearchIndex);
    if !has_index || tables.get(&keys::index_progress_key())?.is_some() {
        return Ok(());
    }
    let mut postings = BTreeSet::new();
    for_each(tables, &keys::index_prefix(), |key, _| {
        postings.insert(key.clone());
    })?;
    let mut rows: Vec<(Key, VisibilityRow)> = Vec::new();
    for_each(tables, &keys::lists_prefix(), |key, record| {
        if let Record::Visibility(row) = record {
            rows.push((key.clone(), row.clone()));
        }
    })?;
    let mut counts = BTreeMap::<Key, u64>::new();
    for (key, row) in rows {
        let Some(attributes) = stored_attributes(tables, &row.run)? else {
            continue;
        };
        let is_current = [RowFields::default(), RowFields::of(&attributes)].contains(&row.added);
        report.require(is_current, || {
            format!("{}: its row has other search attributes", row.run.id)
        });
        let count = execution_count_key(&row, row.status, shown(&attributes));
        *counts.entry(count).or_default() += 1;
        for tag in tags(&row, &attributes) {
            let found = postings.remove(&keys::posting_key(tag, &key));
            report.require(found, || {
                format!("{}/{}: not in the search index", row.run.id, row.run.number)
            });
        }
    }
    let mut kept = BTreeMap::new();
    for_each(tables, &execution_counts(), |key, record| {
        if let Record::ExecutionCount(count) = record {
            kept.insert(key.clone(), *count);
        }
    })?;
    report.require(counts == kept, || {
        format!("the counts of executions are {kept:?}, but should be {counts:?}")
    });
    report.require(postings.is_empty(), || {
        format!("{} postings of no execution", postings.len())
    });
    Ok(())
}
