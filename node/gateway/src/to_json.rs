//! Writes a message as protobuf's JSON, with Temporal's short payloads.

use crate::payload::{self, Payloads};
use crate::schema::{ANY, PAYLOAD, PAYLOADS, is_well_known, pool};
use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::{DynamicMessage, Kind, MapKey, ReflectMessage, Value};
use serde::Serialize;

/// The decoder limits the nesting of messages, but starts again for the content of each `Any`.
const NESTED_ANY_MAX: usize = 3;

/// Why a message has no JSON form.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum JsonError {
    #[error("{0} is not a message of Temporal's API")]
    UnknownMessage(String),
    #[error("the message cannot be decoded: {0}")]
    Malformed(#[from] prost::DecodeError),
    #[error("the message holds more than {NESTED_ANY_MAX} nested values of the type Any")]
    TooDeep,
    #[error("the message cannot be written as JSON: {0}")]
    Unwritable(#[from] serde_json::Error),
}

/// Returns an encoded message of Temporal's API as the HTTP API shows it. The name is a full one,
/// such as `temporal.api.history.v1.HistoryEvent`.
///
/// The JSON is compact. Short payloads keep their numbers and the order of their keys.
pub fn to_text(name: &str, encoded: &[u8], payloads: Payloads) -> Result<Vec<u8>, JsonError> {
    let mut writer = Writer {
        out: Vec::new(),
        payloads,
        open_anys: 0,
    };
    writer.message(&decode(name, encoded)?)?;
    Ok(writer.out)
}

fn decode(name: &str, encoded: &[u8]) -> Result<DynamicMessage, JsonError> {
    let descriptor = pool().get_message_by_name(name);
    let descriptor = descriptor.ok_or_else(|| JsonError::UnknownMessage(name.to_owned()))?;
    Ok(DynamicMessage::decode(descriptor, encoded)?)
}

type Written = Result<(), JsonError>;

struct Writer {
    out: Vec<u8>,
    payloads: Payloads,
    open_anys: usize,
}

impl Writer {
    fn message(&mut self, message: &DynamicMessage) -> Written {
        let descriptor = message.descriptor();
        let short = match (descriptor.full_name(), self.payloads) {
            (PAYLOAD, Payloads::Short) => short_payload(message),
            (PAYLOADS, Payloads::Short) => short_payloads(message),
            (ANY, _) => return self.any(message),
            _ if is_well_known(&descriptor) => return self.plain(message),
            _ => None,
        };
        if let Some(short) = short {
            self.out.extend(short);
            return Ok(());
        }
        self.out.push(b'{');
        self.fields(message)
    }

    /// Writes the fields that are set, and closes the object.
    fn fields(&mut self, message: &DynamicMessage) -> Written {
        for field in message.descriptor().fields() {
            if message.has_field(&field) {
                self.key(field.json_name())?;
                self.value(&field.kind(), &message.get_field(&field))?;
            }
        }
        self.out.push(b'}');
        Ok(())
    }

    fn any(&mut self, any: &DynamicMessage) -> Written {
        if self.open_anys == NESTED_ANY_MAX {
            return Err(JsonError::TooDeep);
        }
        let (url, content) = (any.get_field_by_number(1), any.get_field_by_number(2));
        let url = url.as_deref().and_then(Value::as_str).unwrap_or_default();
        let content = content.as_deref().and_then(Value::as_bytes);
        let name = url.rsplit('/').next().unwrap_or_default();
        let content = decode(name, content.map_or(&[], |bytes| &bytes[..]))?;
        self.out.push(b'{');
        self.key("@type")?;
        self.plain(url)?;
        self.open_anys += 1;
        if is_well_known(&content.descriptor()) {
            self.key("value")?;
            self.message(&content)?;
            self.out.push(b'}');
        } else {
            self.fields(&content)?;
        }
        self.open_anys -= 1;
        Ok(())
    }

    fn value(&mut self, kind: &Kind, value: &Value) -> Written {
        match value {
            Value::Bool(value) => self.plain(value),
            Value::I32(value) => self.plain(value),
            Value::U32(value) => self.plain(value),
            Value::I64(value) => self.plain(&value.to_string()),
            Value::U64(value) => self.plain(&value.to_string()),
            Value::F32(value) => self.float(*value),
            Value::F64(value) => self.float(*value),
            Value::String(value) => self.plain(value),
            Value::Bytes(value) => self.plain(&BASE64_STANDARD.encode(value)),
            Value::EnumNumber(number) => {
                match kind.as_enum().and_then(|it| it.get_value(*number)) {
                    Some(known) => self.plain(known.name()),
                    None => self.plain(number),
                }
            }
            Value::Message(message) => self.message(message),
            Value::List(elements) => {
                self.out.push(b'[');
                for element in elements {
                    self.separate();
                    self.value(kind, element)?;
                }
                self.out.push(b']');
                Ok(())
            }
            Value::Map(entries) => {
                let entry = kind.as_message().expect("a map is a list of messages");
                let kind = entry.map_entry_value_field().kind();
                let mut entries: Vec<_> = entries.iter().collect();
                entries.sort_by_key(|(key, _)| *key);
                self.out.push(b'{');
                for (key, value) in entries {
                    self.key(&key_text(key))?;
                    self.value(&kind, value)?;
                }
                self.out.push(b'}');
                Ok(())
            }
        }
    }

    fn float(&mut self, value: impl Into<f64> + Serialize + Copy) -> Written {
        match value.into() {
            f64::INFINITY => self.plain("Infinity"),
            f64::NEG_INFINITY => self.plain("-Infinity"),
            wide if wide.is_nan() => self.plain("NaN"),
            _ => {
                self.plain(&value)?;
                // Temporal writes whole numbers without a fraction.
                if self.out.ends_with(b".0") {
                    self.out.truncate(self.out.len() - 2);
                }
                Ok(())
            }
        }
    }

    fn key(&mut self, key: &str) -> Written {
        self.separate();
        self.plain(key)?;
        self.out.push(b':');
        Ok(())
    }

    fn separate(&mut self) {
        if !matches!(self.out.last(), Some(b'{' | b'[')) {
            self.out.push(b',');
        }
    }

    fn plain(&mut self, value: &(impl Serialize + ?Sized)) -> Written {
        Ok(serde_json::to_writer(&mut self.out, value)?)
    }
}

fn short_payload(message: &DynamicMessage) -> Option<Vec<u8>> {
    payload::write(&message.transcode_to().ok()?)
}

/// Returns an array, if all payloads have a short form.
fn short_payloads(message: &DynamicMessage) -> Option<Vec<u8>> {
    let payloads = message.get_field_by_number(1)?;
    let payloads = payloads.as_list()?.iter();
    let short = payloads.map(|payload| short_payload(payload.as_message()?));
    let joined = short.collect::<Option<Vec<_>>>()?.join(&b',');
    Some([b"[", &joined[..], b"]"].concat())
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(key) => key.to_string(),
        MapKey::I32(key) => key.to_string(),
        MapKey::I64(key) => key.to_string(),
        MapKey::U32(key) => key.to_string(),
        MapKey::U64(key) => key.to_string(),
        MapKey::String(key) => key.clone(),
    }
}
