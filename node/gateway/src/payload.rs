//! The short form of a payload: its JSON value in place of its metadata and data.

use crate::json_text::Json;
use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;
use steadfast_proto::temporal::common::v1::Payload;

const ENCODING: &str = "encoding";
const MESSAGE_TYPE: &str = "messageType";
const NULL: &[u8] = b"binary/null";
const PLAIN: &[u8] = b"json/plain";
const PROTOBUF: &[u8] = b"json/protobuf";
/// This key marks the short form of a protobuf message.
const TYPE_KEY: &str = "_protoMessageType";
/// Temporal writes this for null, because protobuf's JSON takes `null` for a missing value.
const WRITTEN_NULL: &[u8] = br#"{"metadata":{"encoding":"YmluYXJ5L251bGw="}}"#;
/// An object with more metadata is a user's value. SDKs and codecs write a few entries.
const METADATA_MAX: usize = 1_000;

/// How JSON holds payloads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Payloads {
    /// As their JSON values, where they have one.
    Short,
    /// As metadata and data in Base64.
    Long,
}

/// Returns the short form, unless it would lose something or be read as another payload.
pub(crate) fn write(payload: &Payload) -> Option<Vec<u8>> {
    if !payload.external_payloads.is_empty() {
        return None;
    }
    let encoding = &payload.metadata.get(ENCODING)?[..];
    let entries = payload.metadata.len();
    if (encoding, entries) == (NULL, 1) && payload.data.is_empty() {
        return Some(WRITTEN_NULL.to_vec());
    }
    let message_type = match (encoding, entries) {
        (PLAIN, 1) => None,
        (PROTOBUF, 2) => Some(std::str::from_utf8(payload.metadata.get(MESSAGE_TYPE)?).ok()?),
        _ => return None,
    };
    let value = Json::parse(&payload.data).ok()?;
    if message_type_of(value).is_some() || read_long(value).is_some() {
        return None;
    }
    let mut out = Vec::new();
    match message_type {
        None if value.is_null() => out.extend(WRITTEN_NULL),
        None => value.write_compact(&mut out),
        Some(name) => {
            let first = format!("\"{TYPE_KEY}\":{}", serde_json::Value::from(name));
            out = object(first.as_bytes(), value.members()?);
        }
    }
    Some(out)
}

/// Reads a payload in either form.
pub(crate) fn read(value: Json<'_>) -> Payload {
    if value.is_null() {
        return payload(NULL, Vec::new());
    }
    read_long(value)
        .or_else(|| read_message(value))
        .unwrap_or_else(|| {
            let mut data = Vec::new();
            value.write_compact(&mut data);
            payload(PLAIN, data)
        })
}

fn read_long(value: Json<'_>) -> Option<Payload> {
    let (mut payload, mut has_data) = (Payload::default(), false);
    for (key, value) in value.members()? {
        match key.string()?.as_str() {
            "data" => (payload.data, has_data) = (base64(value)?, true),
            "metadata" => {
                for (key, value) in value.members()? {
                    payload.metadata.insert(key.string()?, base64(value)?);
                    if payload.metadata.len() > METADATA_MAX {
                        return None;
                    }
                }
            }
            _ => return None,
        }
    }
    let is_null = payload.metadata.get(ENCODING)? == NULL;
    (has_data || is_null).then_some(payload)
}

fn read_message(value: Json<'_>) -> Option<Payload> {
    let name = message_type_of(value)?;
    let fields = value.members()?.filter(|(key, _)| !is_type_key(*key));
    let mut payload = payload(PROTOBUF, object(b"", fields));
    payload.metadata.insert(MESSAGE_TYPE.into(), name.into());
    Some(payload)
}

fn message_type_of(value: Json<'_>) -> Option<String> {
    let (_, name) = value.members()?.find(|(key, _)| is_type_key(*key))?;
    name.string()
}

fn is_type_key(key: Json<'_>) -> bool {
    key.string().is_some_and(|key| key == TYPE_KEY)
}

/// Returns an object of the members. `first` is empty, or the text of one more member.
fn object<'a>(first: &[u8], members: impl Iterator<Item = (Json<'a>, Json<'a>)>) -> Vec<u8> {
    let mut out = [b"{", first].concat();
    for (key, value) in members {
        if out.len() > 1 {
            out.push(b',');
        }
        key.write_compact(&mut out);
        out.push(b':');
        value.write_compact(&mut out);
    }
    out.push(b'}');
    out
}

fn payload(encoding: &'static [u8], data: Vec<u8>) -> Payload {
    Payload {
        metadata: [(ENCODING.to_owned(), Bytes::from_static(encoding))].into(),
        data: data.into(),
        ..Payload::default()
    }
}

/// Takes both alphabets, with and without padding, as protobuf's JSON does.
fn base64(value: Json<'_>) -> Option<Bytes> {
    const LENIENT: GeneralPurpose = GeneralPurpose::new(
        &STANDARD,
        GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent),
    );
    let text = value.string()?.replace('-', "+").replace('_', "/");
    LENIENT.decode(text).ok().map(Bytes::from)
}
