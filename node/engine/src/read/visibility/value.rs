//! Values of columns and literals: types, parsing and comparing.

use crate::time::Timestamp;
use std::cmp::Ordering;
use steadfast_proto::temporal::enums::v1::IndexedValueType;

/// A value. Datetimes and durations are in nanoseconds.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Value {
    Keyword(String),
    Int(i64),
    Double(f64),
    Bool(bool),
    List(Vec<String>),
}

impl Value {
    /// Returns about how many bytes a comparison reads.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Keyword(text) => text.len(),
            Self::List(words) => size_of_val(words.as_slice()),
            Self::Int(_) | Self::Double(_) | Self::Bool(_) => 8,
        }
    }

    /// Parses a time. Before 1678 and after 2261, its nanoseconds fit only a Double.
    pub(super) fn from_time(text: &str) -> Option<Self> {
        let time = parse_timestamp(text)?;
        let whole = time.seconds.checked_mul(1_000_000_000);
        let exact = whole.and_then(|whole| whole.checked_add(time.nanos.into()));
        let far = || Self::Double(as_double(time.seconds) * 1e9 + f64::from(time.nanos));
        Some(exact.map_or_else(far, Self::Int))
    }

    /// Compares values of one type. Int and Double also compare with each other.
    pub(super) fn order(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Keyword(one), Self::Keyword(two)) => Some(one.cmp(two)),
            (Self::Int(one), Self::Int(two)) => Some(one.cmp(two)),
            (Self::Bool(one), Self::Bool(two)) => Some(one.cmp(two)),
            (Self::Double(one), Self::Double(two)) => one.partial_cmp(two),
            (Self::Int(one), Self::Double(two)) => order_mixed(*one, *two),
            (Self::Double(one), Self::Int(two)) => order_mixed(*two, *one).map(Ordering::reverse),
            (
                Self::Keyword(_) | Self::Int(_) | Self::Double(_) | Self::Bool(_) | Self::List(_),
                _,
            ) => None,
        }
    }

    /// Converts a search attribute's JSON payload to its type. Returns `None` for null, for an
    /// empty list, and for values of other types, which are refused before they are stored.
    pub(super) fn from_json(data: &[u8], value_type: IndexedValueType) -> Option<Self> {
        let mut values = json_values(data)?;
        if value_type == IndexedValueType::KeywordList {
            let words = values.into_iter().map(|value| match value {
                Json::Text(text) => Some(text),
                Json::Bare(_) => None,
            });
            return words
                .collect::<Option<Vec<_>>>()
                .filter(|words| !words.is_empty())
                .map(Self::List);
        }
        match (value_type, values.pop()?) {
            (IndexedValueType::Datetime, Json::Text(text)) => Self::from_time(&text),
            (IndexedValueType::Keyword | IndexedValueType::Text, Json::Text(text)) => {
                Some(Self::Keyword(text))
            }
            (IndexedValueType::Int, Json::Bare(word)) => word.parse().ok().map(Self::Int),
            (IndexedValueType::Double, Json::Bare(word)) => word.parse().ok().map(Self::Double),
            (IndexedValueType::Bool, Json::Bare(word)) => word.parse().ok().map(Self::Bool),
            (_, Json::Text(_) | Json::Bare(_)) => None,
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "the callers allow for it")]
fn as_double(value: i64) -> f64 {
    value as f64
}

/// Compares exactly, although several large Ints round to the same Double.
#[expect(
    clippy::cast_possible_truncation,
    reason = "counts only if the Double is whole"
)]
fn order_mixed(int: i64, double: f64) -> Option<Ordering> {
    let rounded = as_double(int).partial_cmp(&double)?;
    Some(rounded.then(i128::from(int).cmp(&(double as i128))))
}

/// A JSON string, or the text of another JSON scalar.
enum Json {
    Text(String),
    Bare(String),
}

/// Returns the scalars of a JSON scalar or of a flat JSON list, without nulls.
fn json_values(data: &[u8]) -> Option<Vec<Json>> {
    let values = match serde_json::from_slice(data).ok()? {
        serde_json::Value::Array(values) => values,
        scalar => vec![scalar],
    };
    let read = values.into_iter().filter_map(|value| match value {
        serde_json::Value::String(text) => Some(Json::Text(text)),
        serde_json::Value::Null => None,
        other => Some(Json::Bare(other.to_string())),
    });
    Some(read.collect())
}

/// Parses an RFC 3339 time as nanoseconds since 1970.
pub(crate) fn parse_time(text: &str) -> Option<i64> {
    parse_timestamp(text).map(|time| Timestamp::from_proto(&time).0)
}

fn parse_timestamp(text: &str) -> Option<prost_types::Timestamp> {
    let separated = text
        .as_bytes()
        .get(10)
        .is_some_and(|byte| matches!(byte, b'T' | b't'));
    let zoned =
        text.ends_with(['Z', 'z']) || text.get(19..).is_some_and(|rest| rest.contains(['+', '-']));
    if !separated || !zoned {
        return None;
    }
    text.parse().ok()
}

/// Parses a duration as nanoseconds: Go's form ("1h2m3.5s"), "hh:mm:ss", or a number of
/// nanoseconds.
pub(crate) fn parse_duration(text: &str) -> Option<i64> {
    if let Ok(nanos) = text.parse() {
        return Some(nanos);
    }
    let parts: Vec<&str> = text.split(':').collect();
    if let [hours, minutes, seconds] = parts[..] {
        let (hours, minutes, seconds): (i64, i64, i64) = (
            hours.parse().ok()?,
            minutes.parse().ok()?,
            seconds.parse().ok()?,
        );
        return (hours
            .checked_mul(3_600)?
            .checked_add(minutes.checked_mul(60)?)?
            .checked_add(seconds)?)
        .checked_mul(1_000_000_000);
    }
    go_duration(text, &[]).map(whole_nanos)
}

/// As [`parse_duration`], but also takes days. The configuration uses it, so a change needs a rule.
pub(crate) fn parse_duration_with_days(text: &str) -> Option<i64> {
    parse_duration(text).or_else(|| go_duration(text, &[("d", 86_400e9)]).map(whole_nanos))
}

/// As [`parse_duration`], but also takes days, a plus sign, and fractions after "hh:mm:ss". The
/// configuration does not use it, because its rules belong to the engine version.
pub(super) fn parse_filter_duration(text: &str) -> Option<i64> {
    let text = text.strip_prefix('+').unwrap_or(text);
    let with_units = match text.splitn(3, ':').collect::<Vec<_>>()[..] {
        [hours, minutes, seconds] => format!("{hours}h{minutes}m{seconds}s"),
        _ => text.to_owned(),
    };
    let nanos = go_duration(&with_units, &[("d", 86_400e9), ("\u{3bc}s", 1e3)]);
    nanos
        .map(f64::round)
        .map(whole_nanos)
        .or_else(|| text.parse().ok())
}

fn go_duration(text: &str, more_units: &[(&str, f64)]) -> Option<f64> {
    const UNITS: &[(&str, f64)] = &[
        ("ns", 1.0),
        ("us", 1e3),
        ("µs", 1e3),
        ("ms", 1e6),
        ("s", 1e9),
        ("m", 60e9),
        ("h", 3_600e9),
    ];
    let (mut rest, sign) = match text.strip_prefix('-') {
        Some(rest) => (rest, -1.0),
        None => (text, 1.0),
    };
    if rest.is_empty() {
        return None;
    }
    let mut total = 0.0;
    while !rest.is_empty() {
        let digits = rest.find(|next: char| !(next.is_ascii_digit() || next == '.'))?;
        let amount: f64 = rest[..digits].parse().ok()?;
        rest = &rest[digits..];
        let unit_end = rest
            .find(|next: char| next.is_ascii_digit() || next == '.')
            .unwrap_or(rest.len());
        let mut units = UNITS.iter().chain(more_units);
        let (_, factor) = units.find(|(unit, _)| *unit == &rest[..unit_end])?;
        total += amount * factor;
        rest = &rest[unit_end..];
    }
    Some(sign * total)
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "saturates, and no run lasts that long"
)]
fn whole_nanos(nanos: f64) -> i64 {
    nanos as i64
}
