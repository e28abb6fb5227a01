//! Encodes the variables of a path and the parameters of a query as fields of a request.
//!
//! Protobuf merges encoded parts that follow each other, and the last value of a field counts.

use crate::from_json::{Encoder, ReadError, delimited, field_named, invalid};
use crate::json_text::Json;
use crate::payload::Payloads;
use crate::schema::is_well_known;
use percent_encoding::percent_decode_str;
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use serde_json::Value;
use std::collections::BTreeSet;

/// Limits the parts of a name such as `execution.runId`.
const NAME_PARTS_MAX: usize = 16;

/// Encodes a variable of the path. An empty one is written too, so that it replaces the body's.
pub(crate) fn variable(
    request: &MessageDescriptor,
    name: &str,
    segment: &str,
) -> Result<Vec<u8>, ReadError> {
    let fields = resolve(request, name)?.ok_or_else(|| invalid(name, "no such field"))?;
    Ok(wrap(&fields, unescape(name, segment)?.into_bytes()))
}

/// Encodes the parameters of a query. Ignores unknown names, as Temporal does.
pub(crate) fn query(request: &MessageDescriptor, query: &str) -> Result<Vec<u8>, ReadError> {
    let (mut out, mut seen) = (Vec::new(), BTreeSet::new());
    let mut encoder = Encoder::new(Payloads::Long);
    for pair in query.replace('+', " ").split('&') {
        let (name, text) = pair.split_once('=').unwrap_or((pair, ""));
        let (name, text) = (unescape("the query", name)?, unescape("the query", text)?);
        let fields = resolve(request, &name)?.unwrap_or_default();
        let Some((field, outer)) = fields.split_last() else {
            continue;
        };
        let numbers: Vec<_> = fields.iter().map(FieldDescriptor::number).collect();
        if !seen.insert(numbers) && !field.is_list() {
            return Err(ReadError::Twice(name));
        }
        // Base64 has no spaces, so each one was a `+` of a page token that a script pasted.
        let is_base64 = field.kind() == Kind::Bytes;
        let text = if is_base64 {
            text.replace(' ', "+")
        } else {
            text
        };
        let value = json_of(field, text)?.to_string();
        let encoded = encoder.single(field, Json::parse(value.as_bytes())?)?;
        out.extend(wrap(outer, encoded));
    }
    Ok(out)
}

/// Returns the fields that a name with dots leads through, or `None` if one does not exist.
fn resolve(
    request: &MessageDescriptor,
    name: &str,
) -> Result<Option<Vec<FieldDescriptor>>, ReadError> {
    let mut fields: Vec<FieldDescriptor> = Vec::new();
    for part in name.split('.') {
        let message = match fields.last().map(|outer| (outer, outer.kind())) {
            None => request.clone(),
            Some(_) if fields.len() == NAME_PARTS_MAX => {
                let why = format!("a name has more than {NAME_PARTS_MAX} parts");
                return Err(invalid("the query", why));
            }
            Some((outer, Kind::Message(message))) if !outer.is_list() && !outer.is_map() => message,
            Some((outer, _)) => return Err(invalid(outer.json_name(), "it has no fields")),
        };
        let Some(field) = field_named(&message, part) else {
            return Ok(None);
        };
        fields.push(field);
    }
    Ok(Some(fields))
}

/// Puts content into nested fields. The outermost comes first.
fn wrap(fields: &[FieldDescriptor], content: Vec<u8>) -> Vec<u8> {
    let inside_out = fields.iter().rev();
    inside_out.fold(content, |content, field| delimited(field, &content))
}

/// Returns the JSON value that a text stands for. Protobuf's JSON takes most values as strings.
fn json_of(field: &FieldDescriptor, text: String) -> Result<Value, ReadError> {
    let refused = |why| Err(invalid(field.json_name(), why));
    match field.kind() {
        Kind::Bool => match text.as_str() {
            "1" | "t" | "T" | "true" | "True" | "TRUE" => Ok(true.into()),
            "0" | "f" | "F" | "false" | "False" | "FALSE" => Ok(false.into()),
            _ => refused("expected true or false"),
        },
        Kind::Enum(values) => {
            let numbered = || values.get_value(text.parse().ok()?);
            match values.get_value_by_name(&text).or_else(numbered) {
                Some(value) => Ok(value.number().into()),
                None => refused("expected the name or the number of one of its values"),
            }
        }
        Kind::Message(message) if !is_well_known(&message) => {
            refused("it is a message; name one of its fields after a dot")
        }
        _ => Ok(text.into()),
    }
}

/// Decodes percent signs once. Refuses a malformed text, which would name something else.
fn unescape(name: &str, text: &str) -> Result<String, ReadError> {
    let is_escape = |after: &str| after.bytes().take_while(u8::is_ascii_hexdigit).count() >= 2;
    if !text.split('%').skip(1).all(is_escape) {
        return Err(invalid(name, "write a percent sign as %25"));
    }
    let decoded = percent_decode_str(text).decode_utf8();
    Ok(decoded.map_err(|error| invalid(name, error))?.into_owned())
}
