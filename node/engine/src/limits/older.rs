//! The keys and plain values that all engine versions read. Old log entries depend on these functions,
//! so they accept no further key or value.

use super::{BUFFERED_BYTES_MAX, BUFFERED_EVENTS_MAX};
use crate::read::visibility::parse_duration;
use crate::tables::Limits;
use crate::time::{SPAN_MAX, Span};
use serde_json::Value;
use std::collections::BTreeMap;

/// Maximum of `limit.maxIDLength`, in bytes. A key of the state has at most 8 KiB, and may hold two
/// ids.
const ID_BYTES_MAX: u64 = 4_000;
/// The values that a key with a duration accepts, for error messages.
const DURATION: &str = "a duration like \"10s\", or seconds";

/// Returns the limits of a configuration. An invalid value leaves the default. Values are checked
/// before they are stored, so an invalid one can only come from an older engine version.
#[must_use]
pub fn limits_of(raw: &BTreeMap<String, String>) -> Limits {
    let mut limits = Limits::default();
    for (key, json) in raw {
        if let Ok(value) = serde_json::from_str(json) {
            let set = set_limit(&mut limits, &key.to_lowercase(), &value);
            debug_assert!(set.is_ok() || !json.is_empty());
        }
    }
    limits
}

/// Checks whether a plain value can be set under a key in every engine version.
///
/// # Errors
/// A text that says what is wrong.
pub fn check_value(key: &str, json: &str) -> Result<(), String> {
    if key.is_empty() {
        return Err("the key of a dynamic configuration value is empty".to_owned());
    }
    let value = serde_json::from_str(json).map_err(|error| format!("{key}: not JSON: {error}"))?;
    let lower = key.to_lowercase();
    set_limit(&mut Limits::default(), &lower, &value)
        .and_then(|()| check_new_value(&lower, &value))
        .map_err(|expected| format!("{key}: expected {expected}, got {json}"))
}

/// Refuses new values that [`limits_of`] must still accept, because clusters of the first release
/// may have stored them.
pub(super) fn check_new_value(key: &str, value: &Value) -> Result<(), &'static str> {
    match (key, value) {
        ("limit.maxidlength", Value::Number(_)) if count(value)? > ID_BYTES_MAX => {
            Err("a whole number from 0 to 4000")
        }
        ("history.maxbufferedquerycount", _) => count(value).map(|_| ()),
        ("worker.batcherrps", _) if value.as_f64().is_none_or(|rate| rate <= 0.0) => {
            Err("a number above 0")
        }
        ("matching.enablefairness", _) => switch(value).map(drop),
        // Temporal reads "10" as seconds, but `span` reads it as nanoseconds.
        (
            "history.workflowidreuseminimalinterval" | "matching.backlognegligibleage",
            Value::String(text),
        ) if text.parse().is_ok_and(|number: i64| number != 0) => Err(DURATION),
        _ => Ok(()),
    }
}

/// Sets one limit; the error names the type that the key needs.
pub(super) fn set_limit(limits: &mut Limits, key: &str, value: &Value) -> Result<(), &'static str> {
    match key {
        "limit.blobsize.error" => limits.blob_bytes_max = count(value)?,
        "limit.memosize.error" => limits.memo_bytes_max = count(value)?,
        "limit.historycount.error" => limits.history_count_max = signed(value)?,
        "limit.historysize.error" => limits.history_bytes_max = signed(value)?,
        "limit.historycount.suggestcontinueasnew" => limits.history_count_suggest = signed(value)?,
        "limit.historysize.suggestcontinueasnew" => limits.history_bytes_suggest = signed(value)?,
        "limit.numpendingactivities.error" => limits.pending_activities_max = count(value)?,
        "limit.numpendingchildexecutions.error" => limits.pending_children_max = count(value)?,
        "limit.numpendingsignals.error" => limits.pending_signals_max = count(value)?,
        "limit.numpendingcancelrequests.error" => {
            limits.pending_cancel_requests_max = count(value)?
        }
        "system.enablecrossnamespacecommands" => limits.cross_namespace_commands = switch(value)?,
        "history.maximumsignalsperexecution" => limits.signals_max = signed(value)?,
        "history.maximumbufferedeventsbatch" => {
            limits.buffered_events_max = buffered_events(value)?
        }
        "history.maximumbufferedeventssizeinbytes" => {
            limits.buffered_bytes_max = buffered_bytes(value)?
        }
        "history.maxinflightupdates" => limits.open_updates_max = count(value)?,
        "history.maxinflightupdatepayloads" => limits.open_update_bytes_max = count(value)?,
        "history.maxtotalupdates" => limits.updates_max = count(value)?,
        "history.maxtotalupdates.suggestcontinueasnewthreshold" => {
            limits.updates_suggest_per_mille = per_mille(value)?
        }
        "history.discardspeculativeworkflowtaskmaximumeventscount" => {
            limits.discarded_events_max = signed(value)?
        }
        "limit.maxidlength" => limits.id_length_max = count(value)?,
        "history.workflowidreuseminimalinterval" => {
            limits.workflow_id_reuse_interval = span(value)?
        }
        "system.enableactivityeagerexecution" => limits.eager_activities = switch(value)?,
        "matching.backlognegligibleage" => limits.backlog_negligible_age = span(value)?,
        "system.enableeagerworkflowstart" => limits.eager_start = switch(value)?,
        _ => {}
    }
    Ok(())
}

fn signed(value: &Value) -> Result<i64, &'static str> {
    value
        .as_i64()
        .filter(|number| *number >= 0)
        .ok_or("a whole number, not negative")
}

fn count(value: &Value) -> Result<u64, &'static str> {
    value.as_u64().ok_or("a whole number, not negative")
}

fn buffered_events(value: &Value) -> Result<u64, &'static str> {
    let within = |number: &u64| *number <= u64::from(BUFFERED_EVENTS_MAX);
    let number = value.as_u64().filter(within);
    number.ok_or("a whole number from 0 to 5000")
}

fn buffered_bytes(value: &Value) -> Result<u64, &'static str> {
    let within = |number: &u64| *number <= BUFFERED_BYTES_MAX;
    let number = value.as_u64().filter(within);
    number.ok_or("a whole number from 0 to 67108864")
}

/// Converts a fraction from 0 to 1 to thousandths, rounded up.
fn per_mille(value: &Value) -> Result<u64, &'static str> {
    const EXPECTED: &str = "a number from 0 to 1";
    let fraction = value
        .as_f64()
        .filter(|fraction| (0.0..=1.0).contains(fraction))
        .ok_or(EXPECTED)?;
    (0..=1_000_u32)
        .find(|thousandths| f64::from(*thousandths) >= fraction * 1_000.0)
        .map(u64::from)
        .ok_or(EXPECTED)
}

fn switch(value: &Value) -> Result<bool, &'static str> {
    value.as_bool().ok_or("true or false")
}

/// Parses a duration in Go's form ("1.5s") or as a number of seconds.
fn span(value: &Value) -> Result<Span, &'static str> {
    let nanos = match value {
        Value::String(text) => parse_duration(text),
        Value::Number(number) => number
            .as_i64()
            .and_then(|seconds| seconds.checked_mul(1_000_000_000)),
        Value::Null | Value::Bool(_) | Value::Array(_) | Value::Object(_) => None,
    };
    nanos
        .filter(|nanos| (0..=SPAN_MAX.0).contains(nanos))
        .map(Span)
        .ok_or(DURATION)
}
