//! Reads and writes the fields of an encoded protobuf message, without decoding the message.

use prost::encoding::{self, DecodeContext, WireType};

const ANY_TYPE_URL: u32 = 1;
pub(crate) const ANY_VALUE: u32 = 2;

/// A field of an encoded message.
#[derive(Debug)]
pub struct Field<'a> {
    pub tag: u32,
    /// The whole field.
    pub(crate) bytes: &'a [u8],
    /// The content, if its length is encoded in front of it.
    pub content: Option<&'a [u8]>,
}

/// Takes the next field; `None` at the end or at malformed bytes.
pub fn next_field<'a>(rest: &mut &'a [u8]) -> Option<Field<'a>> {
    // The decoder would allocate an error at the end of each message.
    if rest.is_empty() {
        return None;
    }
    let mut after = *rest;
    let (tag, wire_type) = encoding::decode_key(&mut after).ok()?;
    let mut content = after;
    encoding::skip_field(wire_type, tag, &mut after, DecodeContext::default()).ok()?;
    let (bytes, after) = rest.split_at(rest.len() - after.len());
    content = &content[..content.len() - after.len()];
    let is_delimited = wire_type == WireType::LengthDelimited;
    if is_delimited {
        encoding::decode_varint(&mut content).ok()?;
    }
    *rest = after;
    Some(Field {
        tag,
        bytes,
        content: is_delimited.then_some(content),
    })
}

/// Appends a field that holds an encoded message.
pub(crate) fn put_field(tag: u32, content: &[u8], into: &mut Vec<u8>) {
    encoding::encode_key(tag, WireType::LengthDelimited, into);
    encoding::encode_varint(content.len() as u64, into);
    into.extend(content);
}

/// Returns the full type name and the bytes of the message in an encoded `Any`.
#[must_use]
pub fn read_any(mut any: &[u8]) -> Option<(&str, Option<&[u8]>)> {
    let (mut type_url, mut value) = (None, None);
    while let Some(field) = next_field(&mut any) {
        match field.tag {
            ANY_TYPE_URL => type_url = field.content,
            ANY_VALUE => value = field.content,
            _ => {}
        }
    }
    let name = str::from_utf8(type_url?).ok()?.rsplit('/').next()?;
    Some((name, value))
}
