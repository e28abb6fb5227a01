//! Finds the parts of a list in which the rows of a condition can be.

use super::attribute::Attribute;
use super::expression::Condition;
use super::parser::Operator;
use super::value::Value;
use crate::start_period::{SHORT, StartPeriod};
use crate::tables::{SortKey, Tag};
use crate::time::Timestamp;
use std::ops::Range;

/// A search that would merge more parts reads the whole list instead.
const PARTS_MAX: usize = 1_000;
/// Limits the selections that a search intersects. Further conditions are checked row by row.
const SELECTIONS_MAX: usize = 16;

/// A part of a list that contains all rows of a condition, and maybe others.
#[derive(Debug, Clone)]
pub(super) enum Selection {
    /// The rows with sort keys in a range.
    Range(Range<SortKey>),
    /// The rows with a tag and with sort keys in a range.
    Tagged(Tag, Range<SortKey>),
    /// The rows of all these parts.
    Any(Vec<Selection>),
}

impl Selection {
    fn tagged(tag: Tag) -> Self {
        Self::Tagged(tag, SortKey::FIRST..SortKey::END)
    }

    /// Returns whether the search index is needed.
    pub(super) fn needs_index(&self) -> bool {
        match self {
            Self::Range(_) => false,
            Self::Tagged(..) => true,
            Self::Any(parts) => parts.iter().any(Self::needs_index),
        }
    }

    fn any(parts: Vec<Self>) -> Option<Self> {
        let merged = Self::Any(parts);
        (merged.parts() <= PARTS_MAX).then_some(merged)
    }

    pub(super) fn parts(&self) -> usize {
        match self {
            Self::Range(_) | Self::Tagged(..) => 1,
            Self::Any(parts) => parts.iter().map(Self::parts).sum(),
        }
    }
}

impl Condition {
    /// Returns selections of which each contains all rows of the condition.
    pub(super) fn selections(&self) -> Vec<Selection> {
        match self {
            Self::And(terms) => terms
                .iter()
                .flat_map(Self::selections)
                .take(SELECTIONS_MAX)
                .collect(),
            Self::Or(terms) if terms.len() > PARTS_MAX => Vec::new(),
            Self::In { values, .. } if values.len() > PARTS_MAX => Vec::new(),
            Self::Or(terms) => {
                let parts = terms
                    .iter()
                    .map(|term| term.selections().into_iter().next());
                let parts = parts.collect::<Option<Vec<_>>>();
                parts.and_then(Selection::any).into_iter().collect()
            }
            Self::In { attribute, values } => {
                let parts = values.iter().map(|value| equal(attribute, value));
                let parts = parts.collect::<Option<Vec<_>>>();
                parts.and_then(Selection::any).into_iter().collect()
            }
            Self::Between {
                attribute,
                low,
                high,
            } => between(attribute, Some(low), Some(high)),
            Self::Compare {
                attribute,
                operator,
                value,
            } => match operator {
                Operator::Equal => match equal(attribute, value) {
                    Some(selection) => vec![selection],
                    None => between(attribute, Some(value), Some(value)),
                },
                Operator::Less | Operator::LessOrEqual => between(attribute, None, Some(value)),
                Operator::Greater | Operator::GreaterOrEqual => {
                    between(attribute, Some(value), None)
                }
                Operator::NotEqual => Vec::new(),
            },
            Self::Not(_) | Self::StartsWith { .. } | Self::Like { .. } | Self::IsNull { .. } => {
                Vec::new()
            }
        }
    }
}

/// Returns the rows whose attribute has a value; `None` if no index helps.
fn equal(attribute: &Attribute, value: &Value) -> Option<Selection> {
    let Value::Keyword(text) = value else {
        return None;
    };
    if attribute.is_status() {
        return match text.as_str() {
            "Running" | "Paused" => Some(Selection::Range(SortKey::FIRST..SortKey::CLOSED)),
            closed => Some(Selection::tagged(Tag::status(closed))),
        };
    }
    if attribute.is_type() {
        return Some(Selection::tagged(Tag::execution_type(text)));
    }
    let name = attribute.indexed_name()?;
    let parts = [Tag::attribute(name, text), Tag::MANY_VALUES];
    Some(Selection::Any(parts.map(Selection::tagged).to_vec()))
}

/// Returns the rows whose start or close time is between two times, which are included.
fn between(attribute: &Attribute, low: Option<&Value>, high: Option<&Value>) -> Vec<Selection> {
    let time = |value: Option<&Value>| match value {
        Some(Value::Int(at)) => Some(Timestamp(*at)),
        Some(Value::Keyword(_) | Value::Double(_) | Value::Bool(_) | Value::List(_)) | None => None,
    };
    let (low, high) = (time(low), time(high));
    if attribute.is_close_time() {
        return vec![closed_between(low, high)];
    }
    if !attribute.is_start_time() {
        return Vec::new();
    }
    started(low, high)
}

/// Returns the rows that closed between two times, which are included.
pub(super) fn closed_between(low: Option<Timestamp>, high: Option<Timestamp>) -> Selection {
    let first = high.map_or(SortKey::CLOSED, SortKey::closed_until);
    let end = low.map_or(SortKey::END, |low| SortKey::closed_until(before(low)));
    Selection::Range(first..end)
}

/// Returns the open rows that started between two times, which are included.
pub(super) fn open_between(low: Option<Timestamp>, high: Option<Timestamp>) -> Selection {
    let first = high.map_or(SortKey::FIRST, SortKey::open_until);
    let end = low.map_or(SortKey::CLOSED, |low| SortKey::open_until(before(low)));
    Selection::Range(first..end)
}

/// Returns selections of which each contains all rows that started between two times.
pub(super) fn started(low: Option<Timestamp>, high: Option<Timestamp>) -> Vec<Selection> {
    let since = low.map(started_since);
    let until = high.map(|high| started_between(low.unwrap_or_default(), high));
    since.into_iter().chain(until).collect()
}

/// Returns the last time before this one.
fn before(at: Timestamp) -> Timestamp {
    Timestamp(at.0.saturating_sub(1))
}

fn started_since(low: Timestamp) -> Selection {
    // An execution closes after its start.
    Selection::Any(vec![
        Selection::Range(SortKey::FIRST..SortKey::open_until(before(low))),
        Selection::Range(SortKey::CLOSED..SortKey::closed_until(before(low))),
    ])
}

fn started_between(low: Timestamp, high: Timestamp) -> Selection {
    let open = SortKey::open_until(high)..SortKey::CLOSED;
    let short = SortKey::closed_until(high.after(SHORT))..SortKey::closed_until(before(low));
    let ranges = [open, short].map(Selection::Range).into_iter();
    let periods = StartPeriod::cover(low, high).into_iter();
    let long = periods.map(|period| Selection::tagged(Tag::started_in(period)));
    Selection::Any(ranges.chain(long).collect())
}
