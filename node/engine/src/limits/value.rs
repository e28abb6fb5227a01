//! Reads single values of the dynamic configuration, as Temporal does.

use crate::budget::MUTATION_STEPS;
use crate::read::visibility::parse_duration_with_days;
use crate::retry::RetryDefaults;
use crate::time::{SPAN_MAX, Span};
use serde_json::Value;
use std::collections::BTreeMap;

/// The values that a key accepts, for error messages.
pub(super) type Expected = &'static str;

/// Limits the characters of a value in a message.
const SHOWN_MAX: usize = 200;
const ATTRIBUTE_COUNT_MAX: u64 = 1_000;
/// The record of a run holds all its attributes, and each change of the run writes that record.
const ATTRIBUTE_BYTES_MAX: u64 = 64 * 1024;
const ALL_ATTRIBUTES_BYTES_MAX: u64 = 1024 * 1024;
/// Limits both coefficients of a retry policy.
const COEFFICIENT_MAX: f64 = 1e9;

/// Formats a value for a message.
pub(super) fn shown(value: &Value) -> String {
    format!("{:.SHOWN_MAX$}", value.to_string())
}

pub(super) fn check_rate(value: &Value) -> Result<(), Expected> {
    let rate = value.as_f64().filter(|rate| *rate >= 0.0);
    rate.map(drop).ok_or("a number, not negative")
}

pub(super) fn check_texts(value: &Value) -> Result<(), Expected> {
    let list = value
        .as_array()
        .filter(|it| it.iter().all(Value::is_string));
    list.map(drop).ok_or("a list of texts")
}

pub(super) fn check_addresses(value: &Value) -> Result<(), Expected> {
    let is_valid = |(name, value): (&String, &&Value)| match name.as_str() {
        "pattern" => value.as_str().is_some_and(|it| !it.contains(['/', '@'])),
        "allowinsecure" => value.is_boolean(),
        _ => false,
    };
    let is_entry = |entry: &Value| {
        let fields = lower_case_fields(entry);
        fields.is_some_and(|it| it.contains_key("pattern") && it.iter().all(is_valid))
    };
    let list = value.as_array().filter(|list| list.iter().all(is_entry));
    let expected = r#"a list such as [{"Pattern": "*.example.com:8443", "AllowInsecure": false}]"#;
    list.map(drop).ok_or(expected)
}

pub(super) fn mutation_steps(value: &Value) -> Result<u64, Expected> {
    let steps = value.as_u64();
    let steps = steps.filter(|steps| (1..=MUTATION_STEPS).contains(steps));
    steps.ok_or("a whole number from 1 to 100000")
}

pub(super) fn attribute_count(value: &Value) -> Result<usize, Expected> {
    up_to(value, ATTRIBUTE_COUNT_MAX).ok_or("a whole number from 0 to 1000")
}

pub(super) fn attribute_bytes(value: &Value) -> Result<usize, Expected> {
    up_to(value, ATTRIBUTE_BYTES_MAX).ok_or("a whole number from 0 to 65536")
}

pub(super) fn all_attributes_bytes(value: &Value) -> Result<usize, Expected> {
    up_to(value, ALL_ATTRIBUTES_BYTES_MAX).ok_or("a whole number from 0 to 1048576")
}

pub(super) fn up_to(value: &Value, most: u64) -> Option<usize> {
    let number = value.as_u64().filter(|number| *number <= most)?;
    usize::try_from(number).ok()
}

/// Reads a duration with units, days included. A number, also in quotes, means seconds.
pub(super) fn span(value: &Value) -> Result<Span, Expected> {
    let of_seconds = |seconds: f64| {
        // The cast saturates, and the range below refuses such a value.
        (seconds >= 0.0).then_some((seconds * 1e9).round() as i64)
    };
    let nanos = match value {
        Value::String(text) => text
            .parse()
            .map_or_else(|_| parse_duration_with_days(text), of_seconds),
        Value::Number(number) => number.as_f64().and_then(of_seconds),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    };
    nanos
        .filter(|nanos| (0..=SPAN_MAX.0).contains(nanos))
        .map(Span)
        .ok_or("a duration like \"10s\" or \"1d\", or seconds, up to 100 years")
}

/// Reads the defaults of a retry policy. As in Temporal, a missing field keeps its usual default, and
/// an unknown field has no effect.
pub(super) fn retry_defaults(value: &Value) -> Result<RetryDefaults, Expected> {
    let fields = lower_case_fields(value).ok_or(
        "an object with InitialIntervalInSeconds, MaximumIntervalCoefficient, BackoffCoefficient and MaximumAttempts",
    )?;
    let coefficient = |value: &Value| {
        let number = value.as_f64();
        number.filter(|number| (1.0..=COEFFICIENT_MAX).contains(number))
    };
    let mut defaults = RetryDefaults::default();
    if let Some(value) = fields.get("initialintervalinseconds") {
        let interval = span(value).ok().filter(|span| !span.is_zero());
        defaults.initial_interval =
            interval.ok_or("an InitialIntervalInSeconds above 0 and up to 100 years")?;
    }
    if let Some(value) = fields.get("maximumintervalcoefficient") {
        let factor =
            coefficient(value).ok_or("a MaximumIntervalCoefficient from 1 to 1000000000")?;
        // Temporal drops the fraction, too.
        defaults.maximum_interval_factor = factor as i64;
    }
    if let Some(value) = fields.get("backoffcoefficient") {
        defaults.backoff_coefficient =
            coefficient(value).ok_or("a BackoffCoefficient from 1 to 1000000000")?;
    }
    if let Some(value) = fields.get("maximumattempts") {
        let attempts = value.as_u64().and_then(|number| number.try_into().ok());
        defaults.maximum_attempts =
            attempts.ok_or("a whole number from 0 to 2147483647 as MaximumAttempts")?;
    }
    Ok(defaults)
}

/// Returns the fields of an object by their names in lower case. Returns `None` for other values, and
/// if two names differ only in case: the order of an object's fields must not decide anything.
pub(super) fn lower_case_fields(value: &Value) -> Option<BTreeMap<String, &Value>> {
    let given = value.as_object()?;
    let fields: BTreeMap<_, _> = given
        .iter()
        .map(|(name, value)| (name.to_ascii_lowercase(), value))
        .collect();
    (fields.len() == given.len()).then_some(fields)
}
