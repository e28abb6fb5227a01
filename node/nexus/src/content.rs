//! Converts a payload to the body and the `content-` headers of a message, and back.

use crate::message::{CONTENT_PREFIX, CONTENT_TYPE, JSON, Message};
use bytes::Bytes;
use prost::Message as _;
use std::collections::BTreeMap;
use steadfast_proto::temporal::common::v1::Payload;

const ENCODING: &str = "encoding";
const MESSAGE_TYPE: &str = "messageType";
/// The encoding of content that Temporal does not know. The metadata holds its headers.
const UNKNOWN: &str = "unknown/nexus-content";
/// The media type of a whole encoded payload.
const WHOLE: &str = "application/x-temporal-payload";
const PROTOBUF: &str = "application/x-protobuf";
const BYTES: &str = "application/octet-stream";
/// Limits the headers that a payload's metadata becomes.
const UNKNOWN_HEADERS_MAX: usize = 20;

/// Returns a message from which [`read`] restores the payload.
#[must_use]
pub fn write(payload: Option<&Payload>) -> Message {
    let Some(payload) = payload else {
        return Message::default();
    };
    let plain = write_plain(payload);
    let plain = plain.filter(|plain| read(plain).is_ok_and(|restored| restored == *payload));
    plain.unwrap_or_else(|| {
        let mut whole = Message {
            body: payload.encode_to_vec().into(),
            ..Message::default()
        };
        whole.set_static(CONTENT_TYPE, WHOLE);
        whole
    })
}

fn write_plain(payload: &Payload) -> Option<Message> {
    let text = |key: &str| str::from_utf8(payload.metadata.get(key)?).ok();
    let named = text(MESSAGE_TYPE).map(|name| format!("; message-type=\"{name}\""));
    let named = named.unwrap_or_default();
    let mut message = Message {
        body: payload.data.clone(),
        ..Message::default()
    };
    let content_type = match text(ENCODING)? {
        "json/plain" => JSON.to_owned(),
        "json/protobuf" => format!("{JSON}; format=protobuf{named}"),
        "binary/protobuf" => format!("{PROTOBUF}{named}"),
        "binary/plain" => BYTES.to_owned(),
        "binary/null" => return Some(message),
        UNKNOWN => {
            let keys = payload.metadata.keys().filter(|key| *key != ENCODING);
            for key in keys.take(UNKNOWN_HEADERS_MAX) {
                let name = format!("{CONTENT_PREFIX}{key}");
                message.set(&name, text(key)?).ok()?;
            }
            return Some(message);
        }
        _ => return None,
    };
    message.set(CONTENT_TYPE, &content_type).ok()?;
    Some(message)
}

/// Returns the payload of a message.
pub fn read(message: &Message) -> Result<Payload, String> {
    let encoding = message.header("content-encoding");
    if !encoding.is_empty() && encoding != "identity" {
        return Err(format!("unsupported content encoding: {encoding:.100}"));
    }
    let headers = message.first_values();
    let headers = headers.filter_map(|(name, it)| Some((name.strip_prefix(CONTENT_PREFIX)?, it)));
    // Many proxies add a security policy, which says nothing about the payload.
    let headers =
        headers.filter(|(name, _)| !matches!(*name, "length" | ENCODING | "security-policy"));
    let mut headers: Vec<(&str, &str)> = headers.collect();
    let known = match headers[..] {
        [] if message.body.is_empty() => Some(vec![(ENCODING, "binary/null")]),
        [("type", WHOLE)] => {
            let payload = Payload::decode(message.body.clone());
            return payload.map_err(|error| format!("invalid payload: {error}"));
        }
        [("type", content_type)] => metadata_of(content_type),
        _ => None,
    };
    headers.push((ENCODING, UNKNOWN));
    let metadata = known.unwrap_or(headers).into_iter();
    let metadata = metadata.map(|(key, it)| (key.to_owned(), Bytes::from(it.to_owned())));
    Ok(Payload {
        metadata: metadata.collect(),
        data: message.body.clone(),
        ..Payload::default()
    })
}

/// Returns `None` for a type that is unknown, or that has unknown parameters.
fn metadata_of(content_type: &str) -> Option<Vec<(&str, &str)>> {
    let mut parts = content_type.split(';').map(str::trim);
    let media_type = parts.next()?.to_ascii_lowercase();
    let mut parameters = BTreeMap::new();
    for part in parts {
        let (key, value) = part.split_once('=')?;
        let unquoted = value.strip_prefix('"').and_then(|it| it.strip_suffix('"'));
        let value = Some(unquoted.unwrap_or(value)).filter(|it| !it.contains(['"', '\\']))?;
        parameters.insert(key.to_ascii_lowercase(), value);
    }
    // JSON is always UTF-8, and many clients say so.
    parameters.retain(|key, it| !(key == "charset" && it.eq_ignore_ascii_case("utf-8")));
    let (format, name) = (
        parameters.remove("format"),
        parameters.remove("message-type"),
    );
    let encoding = match (media_type.as_str(), format, name) {
        (JSON, None, None) => "json/plain",
        (JSON, Some("protobuf"), _) => "json/protobuf",
        (PROTOBUF, None, _) => "binary/protobuf",
        (BYTES, None, None) => "binary/plain",
        _ => return None,
    };
    let mut metadata = vec![(ENCODING, encoding)];
    metadata.extend(name.map(|name| (MESSAGE_TYPE, name)));
    parameters.is_empty().then_some(metadata)
}
