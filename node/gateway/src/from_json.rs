//! Encodes a message from protobuf's JSON, with Temporal's short payloads.
//!
//! Each value is encoded as soon as it is read, so the memory of a request stays near its size.

use crate::json_text::Json;
use crate::payload::{self, Payloads};
use crate::schema::{PAYLOAD, PAYLOADS, is_well_known, pool};
use prost::Message;
use prost_reflect::{DynamicMessage, EnumDescriptor, FieldDescriptor, Kind, MessageDescriptor};
use serde_json::Value;

/// The node's decoder has the same limit.
const DEPTH_MAX: usize = 100;
/// Limits the fields and list elements outside payloads, as the node does for gRPC.
const VALUES_MAX: usize = 250_000;
/// Limits a time, a duration or a field mask. The paths of a mask are not counted one by one.
const WELL_KNOWN_BYTES_MAX: usize = 64 << 10;

/// Why a request cannot be encoded. Texts of the sender are cut.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("the body is not valid JSON: {0}")]
    Syntax(#[from] serde_json::Error),
    #[error("{message} has no field {key:.100}")]
    UnknownField { message: String, key: String },
    #[error("{0} is given twice, or with a field that excludes it")]
    Twice(String),
    #[error("invalid value for {name}: {why:.200}")]
    Value { name: String, why: String },
    #[error("the request exceeds the limit of {DEPTH_MAX} levels of nested messages")]
    TooDeep,
    #[error("the request exceeds the limit of {VALUES_MAX} fields and list elements")]
    TooManyValues,
}

pub(crate) fn invalid(name: &str, why: impl ToString) -> ReadError {
    ReadError::Value {
        name: name.to_owned(),
        why: why.to_string(),
    }
}

fn is_long_list(json: Json<'_>) -> bool {
    let is_known = |(key, _): (Json<'_>, _)| key.string().is_some_and(|name| name == "payloads");
    json.members().is_some_and(|mut all| all.all(is_known))
}

type Encoded = Result<Vec<u8>, ReadError>;

/// Encodes a message that another server wrote, with long payloads. That server may be newer, so
/// unknown fields are left out. The name is a full one, such as `temporal.api.failure.v1.Failure`.
#[must_use]
pub fn from_text(name: &str, text: &[u8]) -> Option<Vec<u8>> {
    let mut encoder = Encoder::new(Payloads::Long);
    encoder.skips_unknown = true;
    let message = pool().get_message_by_name(name)?;
    encoder.message(&message, Json::parse(text).ok()?).ok()
}

/// Encodes the parts of one request.
#[derive(Debug)]
pub(crate) struct Encoder {
    payloads: Payloads,
    skips_unknown: bool,
    depth: usize,
    values: usize,
}

impl Encoder {
    pub(crate) fn new(payloads: Payloads) -> Self {
        Self {
            payloads,
            skips_unknown: false,
            depth: 0,
            values: 0,
        }
    }

    pub(crate) fn message(&mut self, message: &MessageDescriptor, json: Json<'_>) -> Encoded {
        match (message.full_name(), self.payloads) {
            (PAYLOAD, Payloads::Short) => Ok(payload::read(json).encode_to_vec()),
            (PAYLOADS, Payloads::Short) if json.elements().is_some() => {
                let list = message.get_field(1).expect("Payloads has this field");
                self.field(&list, json)
            }
            (PAYLOADS, Payloads::Short) if !is_long_list(json) => {
                Err(invalid("payloads", r#"expected a list, such as ["a", 1]"#))
            }
            _ if self.depth == DEPTH_MAX => Err(ReadError::TooDeep),
            _ => {
                self.depth += 1;
                let encoded = self.fields(message, json);
                self.depth -= 1;
                encoded
            }
        }
    }

    fn fields(&mut self, message: &MessageDescriptor, json: Json<'_>) -> Encoded {
        let members = json.members();
        let members = members.ok_or_else(|| invalid(message.name(), "expected an object"))?;
        let (mut out, mut seen, mut oneofs) = (Vec::new(), Vec::new(), Vec::new());
        for (key, value) in members {
            let field = key.string().and_then(|name| field_named(message, &name));
            if field.is_none() && self.skips_unknown {
                continue;
            }
            let field = field.ok_or_else(|| ReadError::UnknownField {
                message: message.name().to_owned(),
                key: key.text().to_owned(),
            })?;
            let oneof = field.containing_oneof().filter(|_| !value.is_null());
            if seen.contains(&field.number()) || oneof.iter().any(|it| oneofs.contains(it)) {
                return Err(ReadError::Twice(field.json_name().to_owned()));
            }
            seen.push(field.number());
            oneofs.extend(oneof);
            if !value.is_null() {
                out.extend(self.field(&field, value)?);
            }
        }
        Ok(out)
    }

    fn field(&mut self, field: &FieldDescriptor, json: Json<'_>) -> Encoded {
        let expected = |what| invalid(field.json_name(), what);
        let mut out = Vec::new();
        match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                let members = json.members();
                let members = members.ok_or_else(|| expected("expected an object"))?;
                // Temporal drops such an entry, too.
                for (key, value) in members.filter(|(_, value)| !value.is_null()) {
                    let mut pair = self.single(&entry.map_entry_key_field(), key)?;
                    pair.extend(self.single(&entry.map_entry_value_field(), value)?);
                    out.extend(delimited(field, &pair));
                }
            }
            _ if field.is_list() => {
                let elements = json.elements();
                for element in elements.ok_or_else(|| expected("expected an array"))? {
                    out.extend(self.single(field, element)?);
                }
            }
            _ => return self.single(field, json),
        }
        Ok(out)
    }

    /// Encodes the value of a field, or one element of a list.
    pub(crate) fn single(&mut self, field: &FieldDescriptor, json: Json<'_>) -> Encoded {
        self.values += 1;
        if self.values > VALUES_MAX {
            return Err(ReadError::TooManyValues);
        }
        match field.kind() {
            Kind::Message(message) if !is_well_known(&message) => {
                Ok(delimited(field, &self.message(&message, json)?))
            }
            Kind::Message(_) if json.text().len() > WELL_KNOWN_BYTES_MAX => {
                let why = format!("exceeds the limit of {WELL_KNOWN_BYTES_MAX} bytes");
                Err(invalid(field.json_name(), why))
            }
            Kind::Enum(values) => match json.string().and_then(|it| old_name(&values, &it)) {
                Some(number) => scalar(field, &number.to_string()),
                None => scalar(field, json.text()),
            },
            _ => scalar(field, json.text()),
        }
    }
}

/// Finds a field by its name in camel case or in snake case.
pub(crate) fn field_named(message: &MessageDescriptor, name: &str) -> Option<FieldDescriptor> {
    let field = message.get_field_by_json_name(name);
    field.or_else(|| message.get_field_by_name(name))
}

/// Returns a field with this content.
pub(crate) fn delimited(field: &FieldDescriptor, content: &[u8]) -> Vec<u8> {
    use prost::encoding::{WireType, encode_key, encode_varint};
    let mut out = Vec::new();
    encode_key(field.number(), WireType::LengthDelimited, &mut out);
    encode_varint(content.len() as u64, &mut out);
    out.extend_from_slice(content);
    out
}

/// Lets the library read a value, as the only field of its message.
fn scalar(field: &FieldDescriptor, value: &str) -> Encoded {
    let name = Value::from(field.json_name());
    let object = match field.is_list() {
        true => format!("{{{name}:[{value}]}}"),
        false => format!("{{{name}:{value}}}"),
    };
    let mut reader = serde_json::Deserializer::from_str(&object);
    match DynamicMessage::deserialize(field.parent_message().clone(), &mut reader) {
        Ok(message) => Ok(message.encode_to_vec()),
        Err(error) => {
            // The position is one in the text above, which the sender does not know.
            let why = error.to_string();
            let why = why.rsplit_once(" at line ").map_or(&*why, |(why, _)| why);
            Err(invalid(field.json_name(), why))
        }
    }
}

/// Finds a value by the name that older histories have, such as `AllowDuplicate`.
fn old_name(values: &EnumDescriptor, name: &str) -> Option<i32> {
    let whole = format!("{}{name}", values.name());
    let mut values = values.values();
    let found = values.find(|value| value.name().replace('_', "").eq_ignore_ascii_case(&whole));
    found.map(|value| value.number())
}
