//! Search attributes of runs: checks names and values, and sets the `type` metadata.

use crate::proto::Proto;
use crate::read::visibility::{PREDEFINED_ATTRIBUTES, SYSTEM_ATTRIBUTES, parse_time};
use crate::reply::Refusal;
use crate::routing::VERSION_ATTRIBUTES;
use crate::rules::Rule;
use crate::tables::{Meta, Namespace, WriteSet};
use serde_json::Value;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::{Payload, SearchAttributes};
use steadfast_proto::temporal::enums::v1::IndexedValueType;

const CANNOT_BE_SET: &str = "attribute can't be set in SearchAttributes";

/// Limits the search attributes of one request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SearchAttributeLimits {
    /// `frontend.searchAttributesNumberOfKeysLimit`.
    pub(crate) count_max: usize,
    /// `frontend.searchAttributesSizeOfValueLimit`: the bytes of one value.
    pub(crate) value_bytes_max: usize,
    /// `frontend.searchAttributesTotalSizeLimit`: the bytes of all names and values.
    pub(crate) total_bytes_max: usize,
}

impl Default for SearchAttributeLimits {
    fn default() -> Self {
        Self {
            count_max: 100,
            value_bytes_max: 2 * 1024,
            total_bytes_max: 40 * 1024,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SearchAttributeError {
    /// A name or value does not fit; Temporal's text.
    #[error("{0}")]
    Invalid(String),
    /// A size limit is exceeded. If a command causes this, its workflow is terminated. Temporal's
    /// text.
    #[error("{0}")]
    TooLarge(String),
}

/// Checks attributes and adds the `type` metadata to each value, as Temporal writes them into
/// events. Values that remove their attribute (see [`removes_attribute`]) stay in the result.
pub(crate) fn normalise(
    set: &WriteSet<'_>,
    namespace: &Namespace,
    fields: &BTreeMap<String, Payload>,
) -> Result<BTreeMap<String, Payload>, SearchAttributeError> {
    let limits = set.limits_in(&namespace.name).search_attributes;
    if fields.len() > limits.count_max {
        let text = format!(
            "number of search attributes {} exceeds limit {}",
            fields.len(),
            limits.count_max
        );
        return Err(SearchAttributeError::Invalid(text));
    }
    let mut typed = BTreeMap::new();
    for (name, payload) in fields {
        let value_type = type_of(namespace, name).map_err(SearchAttributeError::Invalid)?;
        check_value(&set.meta, name, value_type, payload).map_err(SearchAttributeError::Invalid)?;
        let mut payload = payload.clone();
        set_type(&mut payload, value_type);
        typed.insert(name.clone(), payload);
    }
    check_sizes(limits, fields).map_err(SearchAttributeError::TooLarge)?;
    Ok(typed)
}

/// As [`normalise`], but for a new run: leaves out values that remove their attribute.
pub(crate) fn normalise_for_new_run(
    set: &WriteSet<'_>,
    namespace: &Namespace,
    fields: &BTreeMap<String, Payload>,
) -> Result<BTreeMap<String, Payload>, SearchAttributeError> {
    let mut typed = normalise(set, namespace, fields)?;
    typed.retain(|_, payload| !removes_attribute(payload));
    Ok(typed)
}

/// Returns the search attributes of a new execution as its record stores them, each with its type.
///
/// # Errors
/// INVALID_ARGUMENT with Temporal's text.
pub(crate) fn stored(
    set: &WriteSet<'_>,
    namespace: &Namespace,
    given: Option<&SearchAttributes>,
) -> Result<BTreeMap<String, Proto<Payload>>, Refusal> {
    let Some(given) = given else {
        return Ok(BTreeMap::new());
    };
    let typed = normalise_for_new_run(set, namespace, &given.indexed_fields)
        .map_err(|error| Refusal::InvalidArgument(error.to_string()))?;
    let typed = typed.into_iter();
    Ok(typed
        .map(|(name, payload)| (name, Proto(payload)))
        .collect())
}

/// Prepares attributes that were stored as a client sent them for a description: leaves out the
/// cleared ones and adds the types, without which SDKs hide a value.
pub(crate) fn describe(namespace: &Namespace, fields: &mut BTreeMap<String, Payload>) {
    fields.retain(|_, payload| !removes_attribute(payload));
    for (name, payload) in fields {
        wrap_plain_string(namespace, name, payload);
        // The namespace may have lost the attribute since.
        if let Ok(value_type) = type_of(namespace, name) {
            set_type(payload, value_type);
        }
    }
}

/// Makes a list of a plain string in a KeywordList. Older rules stored such values, and they must
/// not stop the runs that inherit them.
fn wrap_plain_string(namespace: &Namespace, name: &str, payload: &mut Payload) {
    if payload.data.trim_ascii_start().starts_with(b"\"")
        && type_of(namespace, name) == Ok(IndexedValueType::KeywordList)
    {
        payload.data = [b"[", &payload.data[..], b"]"].concat().into();
    }
}

/// As [`normalise_for_new_run`], for a child or the next run of a run that has the attributes `own`.
pub(crate) fn normalise_passed_on(
    set: &WriteSet<'_>,
    namespace: &Namespace,
    own: &BTreeMap<String, Proto<Payload>>,
    fields: &BTreeMap<String, Payload>,
) -> Result<BTreeMap<String, Payload>, SearchAttributeError> {
    check_version_attributes(set, own, fields)?;
    let mut fields = fields.clone();
    for (name, payload) in &mut fields {
        let is_own = own.get(name).is_some_and(|own| own.data == payload.data);
        if is_own && set.follows(Rule::ListsRefuseStrings) {
            wrap_plain_string(namespace, name, payload);
        }
    }
    normalise_for_new_run(set, namespace, &fields)
}

/// Refuses a command that changes one of the [`VERSION_ATTRIBUTES`]. It may repeat the value of its run,
/// because SDKs pass all search attributes on.
pub(crate) fn check_version_attributes(
    set: &WriteSet<'_>,
    own: &BTreeMap<String, Proto<Payload>>,
    fields: &BTreeMap<String, Payload>,
) -> Result<(), SearchAttributeError> {
    let is_changed = |name: &&str| match (fields.get(*name), own.get(*name)) {
        (Some(given), Some(own)) => given.data != own.data,
        (Some(given), None) => !removes_attribute(given),
        (None, _) => false,
    };
    match VERSION_ATTRIBUTES.into_iter().find(is_changed) {
        Some(name) if set.follows(Rule::ReservedNamesInCommands) => Err(
            SearchAttributeError::Invalid(format!("{name} {CANNOT_BE_SET}")),
        ),
        Some(_) | None => Ok(()),
    }
}

/// Returns whether Temporal adds the command to this text of an error.
pub(crate) fn names_command(set: &WriteSet<'_>, text: &str) -> bool {
    text.starts_with("invalid value")
        || text.ends_with(CANNOT_BE_SET) && set.follows(Rule::ReservedNamesInCommands)
}

/// Applies [`wrap_plain_string`] to the attributes of a start that was accepted earlier.
pub(crate) fn wrap_plain_strings(
    meta: &Meta,
    namespace: &Namespace,
    stored: &mut SearchAttributes,
) {
    if meta.follows(Rule::ListsRefuseStrings) {
        for (name, payload) in &mut stored.indexed_fields {
            wrap_plain_string(namespace, name, payload);
        }
    }
}

fn set_type(payload: &mut Payload, value_type: IndexedValueType) {
    let name = format!("{value_type:?}");
    payload.metadata.insert("type".to_owned(), name.into());
}

/// Returns whether a value removes its attribute. Null and an empty list do.
#[must_use]
pub fn removes_attribute(payload: &Payload) -> bool {
    let encoding = payload
        .metadata
        .get("encoding")
        .map(|encoding| &encoding[..]);
    if encoding == Some(b"binary/null".as_slice()) || payload.data.is_empty() {
        return true;
    }
    match serde_json::from_slice(&payload.data) {
        Ok(Value::Null) => true,
        Ok(Value::Array(values)) => values.is_empty(),
        Ok(Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Object(_)) | Err(_) => {
            false
        }
    }
}

fn type_of(namespace: &Namespace, name: &str) -> Result<IndexedValueType, String> {
    if let Some(value_type) = namespace.search_attributes.get(name) {
        return Ok(IndexedValueType::try_from(*value_type).unwrap_or(IndexedValueType::Keyword));
    }
    if SYSTEM_ATTRIBUTES.iter().any(|(known, _)| *known == name) {
        return Err(format!("{name} {CANNOT_BE_SET}"));
    }
    let predefined = PREDEFINED_ATTRIBUTES
        .iter()
        .find(|(known, _)| *known == name);
    predefined
        .map(|(_, value_type)| *value_type)
        .ok_or_else(|| {
            let namespace = &namespace.name;
            format!("Namespace {namespace} has no mapping defined for search attribute {name}")
        })
}

fn check_value(
    meta: &Meta,
    name: &str,
    value_type: IndexedValueType,
    payload: &Payload,
) -> Result<(), String> {
    let invalid = |shown: String| {
        Err(format!(
            "invalid value for search attribute {name} of type {value_type:?}: {shown}"
        ))
    };
    let encoding = payload
        .metadata
        .get("encoding")
        .map(|encoding| &encoding[..]);
    if encoding == Some(b"binary/null".as_slice()) {
        return Ok(());
    }
    let value = match encoding {
        Some(b"json/plain") => serde_json::from_slice::<Value>(&payload.data).ok(),
        Some(_) | None => None,
    };
    let Some(value) = value else {
        return invalid(format!("value from <{}>", payload_text(payload)));
    };
    let fits = match &value {
        Value::Null => true,
        Value::Array(values) if value_type == IndexedValueType::KeywordList => {
            values.iter().all(Value::is_string)
        }
        Value::Array(values) => {
            values.len() <= 1 && values.iter().all(|value| fits_scalar(value, value_type))
        }
        Value::String(_) if value_type == IndexedValueType::KeywordList => {
            !meta.follows(Rule::ListsRefuseStrings)
        }
        scalar => fits_scalar(scalar, value_type),
    };
    if fits {
        Ok(())
    } else {
        invalid(go_text(&value))
    }
}

fn fits_scalar(value: &Value, value_type: IndexedValueType) -> bool {
    match (value_type, value) {
        (IndexedValueType::Text | IndexedValueType::Keyword, Value::String(_))
        | (IndexedValueType::Bool, Value::Bool(_))
        | (IndexedValueType::Double, Value::Number(_)) => true,
        (IndexedValueType::Int, Value::Number(number)) => number.is_i64(),
        (IndexedValueType::Datetime, Value::String(text)) => parse_time(text).is_some(),
        _ => false,
    }
}

fn check_sizes(
    limits: SearchAttributeLimits,
    fields: &BTreeMap<String, Payload>,
) -> Result<(), String> {
    let (value_max, total_max) = (limits.value_bytes_max, limits.total_bytes_max);
    let mut total = 0_usize;
    for (name, payload) in fields {
        let size = payload.data.len();
        if size > value_max {
            return Err(format!(
                "search attribute {name} value size {size} exceeds size limit {value_max}"
            ));
        }
        total = total.saturating_add(name.len()).saturating_add(size);
    }
    if total > total_max {
        return Err(format!(
            "total size of search attributes {total} exceeds size limit {total_max}"
        ));
    }
    Ok(())
}

/// Formats a payload as Go's protobuf does.
fn payload_text(payload: &Payload) -> String {
    let mut text = String::new();
    for (key, value) in &payload.metadata {
        let value = String::from_utf8_lossy(value);
        push_field(
            &mut text,
            &format!("metadata:{{key:{key:?} value:{value:?}}}"),
        );
    }
    if !payload.data.is_empty() {
        push_field(
            &mut text,
            &format!("data:{:?}", String::from_utf8_lossy(&payload.data)),
        );
    }
    text
}

fn push_field(text: &mut String, field: &str) {
    if !text.is_empty() {
        text.push(' ');
    }
    text.push_str(field);
}

/// Formats a JSON value as Go's `%v` does, because people read it in Temporal's messages.
fn go_text(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::Bool(value) => value.to_string(),
        Value::Number(number) => go_number(number.as_f64().unwrap_or_default()),
        Value::String(text) => text.clone(),
        Value::Array(values) => {
            let values: Vec<String> = values.iter().map(go_text).collect();
            format!("[{}]", values.join(" "))
        }
        Value::Object(fields) => {
            let fields: BTreeMap<&String, &Value> = fields.iter().collect();
            let shown = fields
                .iter()
                .map(|(key, value)| format!("{key}:{}", go_text(value)));
            format!("map[{}]", shown.collect::<Vec<_>>().join(" "))
        }
    }
}

/// Formats a number in its shortest form. Uses an exponent of at least two digits if it is below -4
/// or above 5.
fn go_number(number: f64) -> String {
    let scientific = format!("{number:e}");
    let Some((digits, exponent)) = scientific.split_once('e') else {
        return scientific;
    };
    let exponent: i32 = exponent.parse().unwrap_or_default();
    if (-4..6).contains(&exponent) {
        return format!("{number}");
    }
    let sign = if exponent < 0 { '-' } else { '+' };
    format!("{digits}e{sign}{:02}", exponent.abs())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read::memory::Memory;

    fn namespace() -> Namespace {
        let mut namespace = crate::namespace::new_with_defaults("shop", String::new());
        let attributes = [
            ("Count", IndexedValueType::Int),
            ("Tags", IndexedValueType::KeywordList),
        ];
        for (name, value_type) in attributes {
            namespace
                .search_attributes
                .insert(name.to_owned(), value_type as i32);
        }
        namespace
    }

    static EMPTY: Memory = Memory(BTreeMap::new());

    fn set(engine_version: u32) -> WriteSet<'static> {
        let mut set = WriteSet::new(&EMPTY, crate::Timestamp(0), [0; 16], Vec::new()).unwrap();
        set.meta.engine_version = engine_version;
        set
    }

    fn one(name: &str, json: &str) -> BTreeMap<String, Payload> {
        let mut payload = Payload {
            data: json.to_owned().into(),
            ..Payload::default()
        };
        payload
            .metadata
            .insert("encoding".to_owned(), "json/plain".into());
        BTreeMap::from([(name.to_owned(), payload)])
    }

    fn text(name: &str, json: &str) -> String {
        match normalise(&set(3), &namespace(), &one(name, json)) {
            Ok(typed) => String::from_utf8_lossy(&typed[name].metadata["type"]).into_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn values_get_their_type_or_temporals_text() {
        assert_eq!(text("Count", "5"), "Int");
        assert_eq!(text("Count", "[5]"), "Int");
        assert_eq!(text("Count", "null"), "Int");
        assert_eq!(text("Tags", "[\"a\"]"), "KeywordList");
        let invalid = "invalid value for search attribute Count of type Int: ";
        assert_eq!(text("Count", "[5,6]"), format!("{invalid}[5 6]"));
        assert_eq!(text("Count", "{\"a\":1}"), format!("{invalid}map[a:1]"));
        assert_eq!(
            text("CloseTime", "1"),
            "CloseTime attribute can't be set in SearchAttributes"
        );
        assert_eq!(
            text("Other", "1"),
            "Namespace shop has no mapping defined for search attribute Other"
        );
    }

    #[test]
    fn a_list_refuses_a_plain_string_from_version_3_on() {
        assert!(normalise(&set(2), &namespace(), &one("Tags", "\"a\"")).is_ok());
        let refused = "invalid value for search attribute Tags of type KeywordList: a";
        assert_eq!(text("Tags", "\"a\""), refused);
    }

    #[test]
    fn a_run_passes_on_only_the_plain_string_that_it_has() {
        let own = [(
            "Tags".to_owned(),
            Proto(one("Tags", "\"a\"")["Tags"].clone()),
        )]
        .into();
        let pass = |json| normalise_passed_on(&set(3), &namespace(), &own, &one("Tags", json));
        assert_eq!(pass("\"a\"").unwrap()["Tags"].data, "[\"a\"]");
        assert!(pass("\"b\"").is_err());
    }

    #[test]
    fn a_value_that_is_not_json_is_shown_whole() {
        let shown = text("Count", "{oops");
        assert!(shown.ends_with(
            "value from <metadata:{key:\"encoding\" value:\"json/plain\"} data:\"{oops\">"
        ));
    }

    #[test]
    fn numbers_are_shown_as_go_does() {
        assert_eq!(go_number(1.704_164_645e18), "1.704164645e+18");
        assert_eq!(go_number(1.5), "1.5");
        assert_eq!(go_number(100_000.0), "100000");
        assert_eq!(go_number(0.000_01), "1e-05");
    }

    #[test]
    fn null_and_empty_lists_unset() {
        for json in ["null", "[]"] {
            assert!(
                normalise_for_new_run(&set(3), &namespace(), &one("Tags", json))
                    .unwrap()
                    .is_empty()
            );
        }
    }

    #[test]
    fn a_command_can_only_repeat_the_version_of_its_run() {
        const NAME: &str = "TemporalWorkerDeployment";
        let own = one(NAME, "\"a\"")
            .into_iter()
            .map(|(name, it)| (name, Proto(it)))
            .collect();
        let none = BTreeMap::new();
        let passes = |version, own, json| {
            normalise_passed_on(&set(version), &namespace(), own, &one(NAME, json)).is_ok()
        };
        assert!(passes(4, &own, "\"a\"") && passes(4, &none, "null") && passes(3, &own, "\"b\""));
        assert!(
            !passes(4, &own, "\"b\"") && !passes(4, &own, "null") && !passes(4, &none, "\"a\"")
        );
    }
}
