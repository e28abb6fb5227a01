//! Protobuf messages inside serde records, stored as their encoded bytes.

use bytes::Bytes;
use prost::Message;
use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::ops::{Deref, DerefMut};
use steadfast_proto::temporal::common::v1::{Payload, Payloads};

/// A protobuf message that serde writes as its encoded bytes. Decoding copies the bytes once, so
/// that long-lived state keeps no receive buffer in memory.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Proto<M>(pub M);

impl<M: Message + Default> Proto<M> {
    /// Returns a copy that shares no bytes with its source, for long-lived records. Otherwise a
    /// 40-byte memo could keep a whole request in memory.
    #[must_use]
    pub fn detached(message: &M) -> Self {
        let copy = M::decode(Bytes::from(message.encode_to_vec()));
        assert!(copy.is_ok(), "what was just encoded can be decoded");
        Self(copy.unwrap_or_default())
    }
}

/// Encodes a text as a JSON payload, as Temporal's default data converter does.
pub(crate) fn json_payload(text: &str) -> Payload {
    let encoding = ("encoding".to_owned(), "json/plain".into());
    Payload {
        metadata: [encoding].into(),
        data: serde_json::Value::from(text).to_string().into(),
        ..Payload::default()
    }
}

/// Returns whether Temporal leaves a value out of a new memo. It keeps JSON's `null`.
pub(crate) fn is_no_value(payload: &Payload) -> bool {
    match payload.metadata.get("encoding").map(|name| &name[..]) {
        Some(b"binary/null") => true,
        Some(b"json/plain") => payload.data == "[]",
        Some(_) | None => false,
    }
}

/// As [`json_payload`], for fields that hold several payloads.
pub(crate) fn json_payloads(text: &str) -> Payloads {
    Payloads {
        payloads: vec![json_payload(text)],
    }
}

/// Encodes the value of a search attribute of the type KeywordList.
pub(crate) fn keyword_list_payload(values: &[String]) -> Payload {
    attribute_payload("KeywordList", values.into())
}

pub(crate) fn keyword_payload(value: &str) -> Payload {
    attribute_payload("Keyword", value.into())
}

fn attribute_payload(value_type: &'static str, value: serde_json::Value) -> Payload {
    let metadata = [("encoding", "json/plain"), ("type", value_type)];
    Payload {
        metadata: metadata
            .map(|(key, value)| (key.to_owned(), value.into()))
            .into(),
        data: value.to_string().into(),
        ..Payload::default()
    }
}

impl<M> Deref for Proto<M> {
    type Target = M;
    fn deref(&self) -> &M {
        &self.0
    }
}

impl<M> std::borrow::Borrow<M> for Proto<M> {
    fn borrow(&self) -> &M {
        &self.0
    }
}

impl<M> DerefMut for Proto<M> {
    fn deref_mut(&mut self) -> &mut M {
        &mut self.0
    }
}

impl<M> From<M> for Proto<M> {
    fn from(message: M) -> Self {
        Self(message)
    }
}

impl<M: Message> Serialize for Proto<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0.encode_to_vec())
    }
}

impl<'de, M: Message + Default> Deserialize<'de> for Proto<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct BytesVisitor;
        impl Visitor<'_> for BytesVisitor {
            type Value = Bytes;
            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("protobuf bytes")
            }
            fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
                Ok(Bytes::copy_from_slice(bytes))
            }
        }
        let bytes = deserializer.deserialize_bytes(BytesVisitor)?;
        M::decode(bytes).map(Self).map_err(D::Error::custom)
    }
}
