//! Writes the rows of the lists of executions, and the postings that index them.

use crate::execution::is_set_by_server;
use crate::execution_counts::{self, Counted, shown};
use crate::id::{ExecutionKind, RunRef};
use crate::proto::Proto;
use crate::read::visibility::status_name_of;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::start_period::{SHORT, StartPeriod};
use crate::tables::{
    DueKind, Key, Record, RowFields, Tables, Tag, VisibilityRow, WriteSet, keys, wrong_record,
};
use std::collections::{BTreeMap, BTreeSet};
use steadfast_proto::temporal::common::v1::Payload;

/// An execution with more values of search attributes has [`Tag::MANY_VALUES`] instead of their
/// tags. So a mutation writes a limited number of postings.
const TAGS_MAX: usize = 32;
/// Limits the rows that one step adds to the index of an older cluster.
const ROWS_MAX: usize = 128;
pub(crate) type SearchAttributes = BTreeMap<String, Proto<Payload>>;

/// Returns described search attributes as a record holds them.
pub(crate) fn stored_form(
    described: Option<&steadfast_proto::temporal::common::v1::SearchAttributes>,
) -> SearchAttributes {
    let fields = described.into_iter().flat_map(|it| &it.indexed_fields);
    fields
        .map(|(name, value)| (name.clone(), Proto::detached(value)))
        .collect()
}

/// Writes the row of an execution that is new, has changed its status, or has closed. `before` is the
/// status in the row so far; `None` if the execution is new.
pub(crate) fn put_row(
    set: &mut WriteSet<'_>,
    mut row: VisibilityRow,
    before: Option<i32>,
    attributes: &SearchAttributes,
) -> Result<(), Fault> {
    if set.follows(Rule::AttributesInRows) {
        row.added = RowFields::of(attributes);
    }
    let key = |at| keys::visibility_key(&row.run, row.started_at, at);
    let (open, current) = (key(None), key(row.closed_at));
    if before != Some(row.status) && set.follows(Rule::SearchIndex) {
        let after = Counted::new(&current, &row, attributes);
        let before = before.map(|status| Counted {
            key: &open,
            status,
            ..after
        });
        execution_counts::replace(set, before, Some(after))?;
    }
    if set.follows(Rule::SearchIndex) {
        for tag in lasting_tags(&row, attributes) {
            if row.closed_at.is_some() {
                set.delete(keys::posting_key(tag, &open));
            }
            set.put_posting(keys::posting_key(tag, &current));
        }
        for tag in closing_tags(&row) {
            set.put_posting(keys::posting_key(tag, &current));
        }
    }
    if row.closed_at.is_some() {
        set.delete(open);
    }
    set.put(current, Record::Visibility(row));
    Ok(())
}

/// Deletes the row of an execution that is being deleted.
pub(crate) fn delete_row(
    set: &mut WriteSet<'_>,
    key: Key,
    attributes: &SearchAttributes,
) -> Result<(), Fault> {
    if set.follows(Rule::SearchIndex)
        && let Some(record) = set.get(&key)?
    {
        let Record::Visibility(row) = &*record else {
            return Err(wrong_record(&record));
        };
        for tag in tags(row, attributes) {
            set.delete(keys::posting_key(tag, &key));
        }
        let counted = Counted::new(&key, row, attributes);
        execution_counts::replace(set, Some(counted), None)?;
    }
    set.delete(key);
    Ok(())
}

/// Changes the row, the postings and the count of an open execution whose search attributes have changed.
pub(crate) fn change_attributes(
    set: &mut WriteSet<'_>,
    row: &Key,
    before: &SearchAttributes,
    after: &SearchAttributes,
) -> Result<(), Fault> {
    if !set.follows(Rule::SearchIndex) {
        return Ok(());
    }
    if shown(before) != shown(after)
        && let Some(Record::Visibility(stored)) = set.get(row)?.as_deref()
    {
        let counted = [before, after].map(|attributes| Counted::new(row, stored, attributes));
        let [before, after] = counted.map(Some);
        execution_counts::replace(set, before, after)?;
    }
    if set.follows(Rule::AttributesInRows)
        && let copies = RowFields::of(after)
        && copies != RowFields::of(before)
        && let Some(Record::Visibility(stored)) = set.get(row)?.as_deref()
    {
        let mut changed = stored.clone();
        changed.added = copies;
        set.put(row.clone(), Record::Visibility(changed));
    }
    let (before, after) = (attribute_tags(before), attribute_tags(after));
    for tag in before.difference(&after) {
        set.delete(keys::posting_key(*tag, row));
    }
    for tag in after.difference(&before) {
        set.put_posting(keys::posting_key(*tag, row));
    }
    Ok(())
}

/// Returns all tags of an execution.
pub(crate) fn tags(row: &VisibilityRow, attributes: &SearchAttributes) -> BTreeSet<Tag> {
    let mut tags = lasting_tags(row, attributes);
    tags.extend(closing_tags(row));
    tags
}

/// Returns the tags that an execution has from its start.
fn lasting_tags(row: &VisibilityRow, attributes: &SearchAttributes) -> BTreeSet<Tag> {
    let mut tags = attribute_tags(attributes);
    tags.insert(Tag::execution_type(&row.workflow_type));
    tags
}

/// Returns the tags that an execution gets when it closes. Open executions need no tag for their
/// status and start, because they are a part of the list of their own, in the order of their starts.
fn closing_tags(row: &VisibilityRow) -> impl Iterator<Item = Tag> {
    let length = row
        .closed_at
        .map(|closed_at| closed_at.since(row.started_at));
    let status = length.map(|_| Tag::status(status_name_of(row)));
    let is_long = length.is_some_and(|length| length >= SHORT);
    let periods = StartPeriod::all_of(row.started_at).filter(move |_| is_long);
    status.into_iter().chain(periods.map(Tag::started_in))
}

fn attribute_tags(attributes: &SearchAttributes) -> BTreeSet<Tag> {
    let mut tags = BTreeSet::new();
    for (name, payload) in attributes {
        if is_set_by_server(name) {
            continue;
        }
        let values = match serde_json::from_slice(&payload.data) {
            Ok(serde_json::Value::Array(values)) => values,
            Ok(value) => vec![value],
            Err(_) => Vec::new(),
        };
        let words = values.iter().filter_map(serde_json::Value::as_str);
        tags.extend(words.map(|word| Tag::attribute(name, word)));
        if tags.len() > TAGS_MAX {
            return BTreeSet::from([Tag::MANY_VALUES]);
        }
    }
    tags
}

/// Begins to index the executions that a cluster has from older rules.
pub(crate) fn begin_index(set: &mut WriteSet<'_>) -> Result<(), Fault> {
    let lists = keys::lists_prefix();
    if set.scan_prefix(&lists, 1, false)?.is_empty() {
        return Ok(());
    }
    go_on_after(set, &lists);
    Ok(())
}

fn go_on_after(set: &mut WriteSet<'_>, row: &Key) {
    set.put(
        keys::index_progress_key(),
        Record::IndexProgress(row.to_vec()),
    );
    let no_run = RunRef::workflow(crate::id::NamespaceNumber(0), String::new(), 0);
    set.add_due(set.now, no_run, DueKind::SearchIndex);
}

/// Adds the next rows to the index. Searches use it once all rows are in.
pub(crate) fn continue_index(set: &mut WriteSet<'_>) -> Result<(), Fault> {
    let progress = set.get(&keys::index_progress_key())?;
    let Some(Record::IndexProgress(after)) = progress.as_deref() else {
        return Ok(());
    };
    let from = keys::key_after(after);
    let end = keys::prefix_end(&keys::lists_prefix());
    let most = set.slice(ROWS_MAX);
    let rows = set.scan(&from, &end, most, false)?;
    for (key, record) in &rows {
        let Record::Visibility(row) = &**record else {
            return Err(wrong_record(record));
        };
        let Some(attributes) = stored_attributes(&*set, &row.run)? else {
            continue;
        };
        for tag in tags(row, &attributes) {
            set.put_posting(keys::posting_key(tag, key));
        }
        execution_counts::add(set, &Counted::new(key, row, &attributes), 1)?;
    }
    match rows.last().filter(|_| rows.len() == most) {
        Some((last, _)) => go_on_after(set, last),
        None => set.delete(keys::index_progress_key()),
    }
    Ok(())
}

/// Returns the search attributes of an execution; `None` for kinds that have no index.
pub(crate) fn stored_attributes(
    tables: &dyn Tables,
    run: &RunRef,
) -> Result<Option<SearchAttributes>, Fault> {
    if !is_indexed(run.kind) {
        return Ok(None);
    }
    Ok(match tables.get(&keys::run_key(run))?.as_deref() {
        Some(Record::Run(run)) => Some(run.search_attributes.clone()),
        Some(Record::NexusRun(run)) => Some(run.search_attributes.clone()),
        Some(Record::ActivityRun(run)) => Some(run.search_attributes.clone()),
        Some(other) => return Err(wrong_record(other)),
        None => None,
    })
}

/// Returns whether the executions of a kind have postings. There are few schedules and batch jobs.
pub(crate) fn is_indexed(kind: ExecutionKind) -> bool {
    match kind {
        ExecutionKind::Workflow | ExecutionKind::Activity | ExecutionKind::NexusOperation => true,
        ExecutionKind::Schedule | ExecutionKind::BatchJob => false,
    }
}
