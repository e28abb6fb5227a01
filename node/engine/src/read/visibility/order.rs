//! The order that `ORDER BY` asks for, and the place of a row in it.

use super::attribute::Attribute;
use super::literal::type_name;
use super::parser::{Direction, invalid};
use super::selection::{Selection, closed_between, open_between, started};
use super::value::Value;
use super::{Candidate, QueryError};
use crate::id::ExecutionKind;
use crate::reply::Fault;
use crate::tables::Namespace;
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};
use steadfast_proto::temporal::enums::v1::IndexedValueType;

/// Limits the attributes of an order.
const ATTRIBUTES_MAX: usize = 3;
/// A Keyword sorts by this many of its first bytes, so that a page token stays small. The default
/// limits allow no longer id and no longer search attribute.
const KEYWORD_BYTES_MAX: usize = 2_048;
const PRESENT: u8 = 0;
const MISSING: u8 = 1;

/// The place of a row in an order. Places compare as their rows do.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SortPosition {
    /// The row's values, its start time and its run's number, as bytes that sort as they do.
    rank: Vec<u8>,
    started_at: Timestamp,
    closed_at: Option<Timestamp>,
}

/// One to three attributes. The start time and then the run's number break ties.
#[derive(Debug, Clone)]
pub struct Order(Vec<(Attribute, Direction)>);

impl Order {
    /// Returns `None` for a query without `ORDER BY`.
    pub(super) fn new(
        kind: ExecutionKind,
        namespace: &Namespace,
        columns: &[(String, Direction)],
    ) -> Result<Option<Self>, QueryError> {
        if columns.len() > ATTRIBUTES_MAX {
            let text = format!("'ORDER BY' takes at most {ATTRIBUTES_MAX} search attributes");
            return Err(invalid(text));
        }
        let resolve = |(name, direction): &(String, Direction)| {
            let attribute = Attribute::named(kind, namespace, name)?;
            if attribute.is_multi_valued() {
                let value_type = type_name(attribute.value_type);
                return Err(invalid(format!(
                    "cannot sort by search attribute '{name}' of type {value_type}"
                )));
            }
            Ok((attribute, *direction))
        };
        let attributes: Vec<_> = columns.iter().map(resolve).collect::<Result<_, _>>()?;
        Ok((!attributes.is_empty()).then_some(Self(attributes)))
    }

    fn first(&self) -> &Attribute {
        &self.0[0].0
    }

    /// The direction of the first attribute, which is also that of ties.
    pub(super) fn direction(&self) -> Direction {
        self.0[0].1
    }

    /// Returns whether the keys of the list and its index lead to the rows of a page.
    pub(super) fn is_by_time(&self) -> bool {
        self.first().is_start_time() || self.first().is_close_time()
    }

    /// Returns whether each page has to read this row.
    pub(super) fn always_reads(&self, candidate: &Candidate<'_>) -> bool {
        let is_open = candidate.row().closed_at.is_none();
        !self.is_by_time() || is_open && self.first().is_close_time() && self.0.len() > 1
    }

    pub(super) fn position(&self, candidate: &Candidate<'_>) -> Result<SortPosition, Fault> {
        let mut rank = Vec::with_capacity(64);
        for (attribute, direction) in &self.0 {
            let Some(value) = attribute.value_of(candidate)? else {
                rank.push(MISSING);
                continue;
            };
            rank.push(PRESENT);
            write(&mut rank, attribute.value_type, &value, *direction);
        }
        let row = candidate.row();
        for tie in [row.started_at.0, row.run.number.cast_signed()] {
            let (kind, value) = (IndexedValueType::Int, Value::Int(tie));
            write(&mut rank, kind, &value, self.direction());
        }
        candidate.work.spend(2 + rank.len() as u64 / 64);
        Ok(SortPosition {
            rank,
            started_at: row.started_at,
            closed_at: row.closed_at,
        })
    }

    /// Returns parts of the list that each contain all rows from one place to another.
    pub(super) fn between(
        &self,
        from: Option<&SortPosition>,
        to: Option<&SortPosition>,
    ) -> Vec<Selection> {
        let low_and_high = |from, to| match self.direction() {
            Direction::Ascending => (from, to),
            Direction::Descending => (to, from),
        };
        let start = |place: Option<&SortPosition>| place.map(|place| place.started_at);
        if self.first().is_start_time() {
            let (low, high) = low_and_high(start(from), start(to));
            return started(low, high);
        }
        if !self.first().is_close_time() {
            return Vec::new();
        }
        // Open executions have no close time, so they come last.
        let close = |place: Option<&SortPosition>| place.and_then(|place| place.closed_at);
        let mut parts = Vec::new();
        if from.is_none() || close(from).is_some() {
            let (low, high) = low_and_high(close(from), close(to));
            parts.push(closed_between(low, high));
        }
        if close(to).is_none() {
            let from = from.filter(|from| from.closed_at.is_none());
            let (low, high) = match self.0.len() {
                1 => low_and_high(start(from), start(to)),
                _ => (None, None),
            };
            parts.push(open_between(low, high));
        }
        vec![Selection::Any(parts)]
    }
}

/// Appends bytes that sort as the value does. The bytes of one value never begin with those of
/// another value of its type.
fn write(rank: &mut Vec<u8>, value_type: IndexedValueType, value: &Value, direction: Direction) {
    let begin = rank.len();
    let whole = |number: i128| (number.cast_unsigned() ^ (1 << 127)).to_be_bytes();
    match value {
        Value::Keyword(text) => {
            // UTF-8 has no byte 255, so the shift frees the 0 for the end.
            rank.extend(text.bytes().take(KEYWORD_BYTES_MAX).map(|byte| byte + 1));
            rank.push(0);
        }
        Value::Int(number) => rank.extend(whole(i128::from(*number))),
        // A far time is a whole Double, and sorts among the Ints of near times.
        Value::Double(nanos) if value_type == IndexedValueType::Datetime => {
            rank.extend(whole(*nanos as i128));
        }
        Value::Double(number) => {
            let magnitude = i128::from(number.abs().to_bits());
            rank.extend(whole(if *number < 0.0 { -magnitude } else { magnitude }));
        }
        Value::Bool(flag) => rank.push(u8::from(*flag)),
        Value::List(_) => unreachable!("an order has no KeywordList"),
    }
    if direction == Direction::Descending {
        rank[begin..].iter_mut().for_each(|byte| *byte = !*byte);
    }
}
