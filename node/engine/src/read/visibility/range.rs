//! Searches a list with a filter, without reading rows that the filter can't select.

use super::expression::{Condition, Filter};
use super::parser::Direction;
use super::search::{Found, search};
use super::selection::Selection;
use super::value::Value;
use super::{Candidate, backward};
use crate::id::{ExecutionKind, NamespaceNumber, RunRef};
use crate::read::namespace;
use crate::read::target::runs;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::tables::keys::{index_progress_key, run_key, visibility_key, visibility_prefix};
use crate::tables::{Key, Record, SortKey, Tables};
use crate::visibility::is_indexed;

/// An id with more runs is searched through the whole list.
const RUNS_MAX: usize = 400;

/// A part of a list.
#[derive(Debug)]
pub struct Slice<'tables> {
    pub rows: Vec<Candidate<'tables>>,
    /// The search continues after this key. `None` if no later row can match.
    pub searched: Option<Key>,
}

/// How a sort goes through the list.
#[derive(Debug, Clone)]
pub(super) struct Route {
    /// The list's own order has the latest times first.
    pub(super) direction: Direction,
    /// The search may skip the rows that are not in all of these.
    pub(super) within: Vec<Selection>,
}

impl Route {
    pub(super) const WHOLE_LIST: Self = Self {
        direction: Direction::Descending,
        within: Vec::new(),
    };
}

impl Filter {
    /// Returns the next rows after the key `after` that may match, usually at most `limit`. The
    /// caller still checks each of them.
    pub fn slice<'tables>(
        &self,
        tables: &'tables dyn Tables,
        kind: ExecutionKind,
        namespace: NamespaceNumber,
        after: Option<&Key>,
        limit: usize,
    ) -> Result<Slice<'tables>, Fault> {
        let Route { direction, .. } = self.route;
        if let Some(id) = self.id()
            && let Some(mut rows) = rows_of(tables, kind, namespace, id)?
        {
            rows.retain(|row| {
                after.is_none_or(|after| match direction {
                    Direction::Descending => row.key() > after,
                    Direction::Ascending => row.key() < after,
                })
            });
            let searched = None;
            return Ok(Slice { rows, searched });
        }
        let list = visibility_prefix(kind, namespace);
        let selections = self.selections(tables, kind)?;
        let Found { rows, searched } = match direction {
            Direction::Descending => {
                let from = match after {
                    Some(key) if key.starts_with(&list) => SortKey::of(key).successor(),
                    // The key comes from a client, and may be of another list.
                    Some(key) if *key > list => SortKey::END,
                    Some(_) | None => SortKey::FIRST,
                };
                search(tables, &list, &selections, from, limit)?
            }
            Direction::Ascending => {
                let before = after.map_or(SortKey::END, SortKey::of);
                backward::search(tables, &list, &selections, before, limit)?
            }
        };
        let searched = searched.map(|searched| searched.under(&list));
        Ok(Slice { rows, searched })
    }

    /// Returns parts of the list that each contain all matching rows.
    fn selections(
        &self,
        tables: &dyn Tables,
        kind: ExecutionKind,
    ) -> Result<Vec<Selection>, Fault> {
        let condition = self.condition.as_ref();
        let mut selections = condition.map(Condition::selections).unwrap_or_default();
        selections.extend_from_slice(&self.route.within);
        if selections.iter().any(Selection::needs_index) {
            let has_index = has_index(tables, kind)?;
            selections.retain(|selection| has_index || !selection.needs_index());
        }
        Ok(selections)
    }

    /// Returns the id that all matching executions have.
    fn id(&self) -> Option<&str> {
        let required = match &self.condition {
            Some(Condition::And(terms)) => &terms[..],
            Some(other) => std::slice::from_ref(other),
            None => &[],
        };
        required.iter().find_map(|condition| {
            let (attribute, value) = condition.equality()?;
            match value {
                Value::Keyword(id) if attribute.is_id() => Some(id.as_str()),
                Value::Keyword(_)
                | Value::Int(_)
                | Value::Double(_)
                | Value::Bool(_)
                | Value::List(_) => None,
            }
        })
    }
}

/// Returns whether the index and the counts of executions are complete.
pub(super) fn has_index(tables: &dyn Tables, kind: ExecutionKind) -> Result<bool, Fault> {
    Ok(is_indexed(kind)
        && namespace::meta(tables)?.follows(Rule::SearchIndex)
        && tables.get(&index_progress_key())?.is_none())
}

/// Returns the rows of one id in the order of the list. Returns `None` if the id has too many runs.
fn rows_of<'tables>(
    tables: &'tables dyn Tables,
    kind: ExecutionKind,
    namespace: NamespaceNumber,
    id: &str,
) -> Result<Option<Vec<Candidate<'tables>>>, Fault> {
    let mut rows = Vec::new();
    for (count, run) in runs(tables, kind, namespace, id).enumerate() {
        if count == RUNS_MAX {
            return Ok(None);
        }
        if let Some(key) = row_key(tables, &run?)?
            && let Some(record) = tables.get(&key)?
        {
            rows.push(Candidate::new(tables, key, record)?);
        }
    }
    rows.sort_by(|one, two| one.key().cmp(two.key()));
    Ok(Some(rows))
}

/// Returns the key of a run's row in the list.
fn row_key(tables: &dyn Tables, run: &RunRef) -> Result<Option<Key>, Fault> {
    let Some(record) = tables.get(&run_key(run))? else {
        return Ok(None);
    };
    let (started_at, closed_at) = match &*record {
        Record::Run(run) => {
            let closed_at = run.close.as_ref().map(|close| close.at);
            (run.times.started_at, closed_at)
        }
        Record::ActivityRun(run) => (run.scheduled_at, run.closed_at),
        Record::NexusRun(run) => (run.operation.scheduled_at, run.closed_at),
        Record::Schedule(schedule) => (schedule.created_at, None),
        _ => return Ok(None),
    };
    Ok(Some(visibility_key(run, started_at, closed_at)))
}
