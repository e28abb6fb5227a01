//! Cuts long chains of causes in failures.
//!
//! Protobuf libraries decode 100 levels of messages. Events, histories and answers wrap a failure,
//! so a chain that fits into a request can be too deep to be read back. The descriptors say where
//! a message can contain a failure, so new fields need no code here.

use crate::fields::{ANY_VALUE, next_field, put_field, read_any};
use crate::proto::Proto;
use crate::schema;
use bytes::Bytes;
use prost::{DecodeError, Message, Name};
use prost_types::FileDescriptorSet;
use serde::{Deserialize, Deserializer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;
use steadfast_proto::temporal::failure::v1::Failure;

/// Limits the failures in a chain. The other 20 levels are for the messages around and inside them.
pub const FAILURES_MAX: u32 = 80;
/// The message of the failure that replaces the end of a longer chain.
pub const REMOVED: &str =
    "Further causes were removed: the chain exceeds the limit of 80 failures.";
/// Limits the levels that are searched. Nothing decodes deeper ones.
const LEVELS_MAX: u32 = 128;

const FAILURE: &str = "temporal.api.failure.v1.Failure";
const ANY: &str = "google.protobuf.Any";

/// A type of message that can contain a failure.
struct Holder {
    name: String,
    /// The tags of the fields that can contain one, each with its type's place in [`HOLDERS`].
    fields: BTreeMap<u32, usize>,
}

/// Sorted by name.
static HOLDERS: LazyLock<Vec<Holder>> = LazyLock::new(|| {
    let set = FileDescriptorSet::decode(steadfast_proto::TEMPORAL_DESCRIPTORS);
    let messages = schema::field_types(&set.expect("a test decodes them"));
    let mut names = BTreeSet::from([FAILURE, ANY]);
    let mut known = 0;
    while std::mem::replace(&mut known, names.len()) < names.len() {
        for (name, fields) in &messages {
            if fields
                .values()
                .flatten()
                .any(|inner| names.contains(&**inner))
            {
                names.insert(name);
            }
        }
    }
    let names: Vec<&str> = names.into_iter().collect();
    let place = |inner: &Option<String>| names.binary_search(&inner.as_deref()?).ok();
    let holder = |name: &&str| {
        let fields = messages.get(*name).into_iter().flatten();
        Holder {
            name: (*name).to_owned(),
            fields: fields
                .filter_map(|(tag, inner)| Some((*tag, place(inner)?)))
                .collect(),
        }
    };
    names.iter().map(holder).collect()
});

impl Holder {
    fn named(name: &str) -> Option<&'static Self> {
        let found = HOLDERS.binary_search_by(|holder| holder.name.as_str().cmp(name));
        found.ok().map(|place| &HOLDERS[place])
    }

    /// Returns the type of the message in an encoded `Any`.
    fn packed(any: &[u8]) -> Option<&'static Self> {
        let (name, _) = read_any(any)?;
        Self::named(name)
    }

    /// Returns an encoded message with shorter chains; `None` if no chain is too long. `failures`
    /// counts the failures around the message.
    fn cut(&self, bytes: &[u8], level: u32, failures: u32) -> Option<Vec<u8>> {
        let failures = failures + u32::from(self.name == FAILURE);
        // Each level takes at least two bytes, so most messages are too short to need a search.
        if bytes.len() / 2 + (failures as usize) < FAILURES_MAX as usize {
            return None;
        }
        let packed = (self.name == ANY).then(|| Self::packed(bytes)).flatten();
        let (mut rest, mut changed, mut copied) = (bytes, Vec::new(), 0);
        while level < LEVELS_MAX
            && let Some(field) = next_field(&mut rest)
        {
            let inner = self.fields.get(&field.tag).map(|place| &HOLDERS[*place]);
            let inner = inner.or(packed.filter(|_| field.tag == ANY_VALUE));
            let (Some(inner), Some(content)) = (inner, field.content) else {
                continue;
            };
            if failures == FAILURES_MAX {
                let message = REMOVED.to_owned();
                return Some(
                    Failure {
                        message,
                        ..Failure::default()
                    }
                    .encode_to_vec(),
                );
            }
            if let Some(content) = inner.cut(content, level + 1, failures) {
                let end = bytes.len() - rest.len();
                changed.extend(&bytes[copied..end - field.bytes.len()]);
                put_field(field.tag, &content, &mut changed);
                copied = end;
            }
        }
        (copied > 0).then(|| [&changed, &bytes[copied..]].concat())
    }
}

/// Cuts the chains in an encoded message. Copies nothing if none is too long.
#[must_use]
pub fn cut<M: Name>(bytes: Bytes) -> Bytes {
    let cut = Holder::named(&M::full_name()).and_then(|holder| holder.cut(&bytes, 0, 0));
    cut.map_or(bytes, Bytes::from)
}

/// Cuts the chains in the encoded request of a method; `None` if none is too long.
#[must_use]
pub fn cut_request(method: &str, request: &[u8]) -> Option<Vec<u8>> {
    let name = ["temporal.api.workflowservice.v1.", method, "Request"].concat();
    Holder::named(&name)?.cut(request, 0, 0)
}

/// Decodes a stored message. Older releases stored chains that are too deep for that. Only these
/// are cut, because all others must give the same results as in those releases.
pub(crate) fn decode<M: Name + Default>(bytes: Bytes) -> Result<M, DecodeError> {
    M::decode(bytes.clone()).or_else(|_| M::decode(cut::<M>(bytes)))
}

/// As [`decode`], for a field of a record.
pub(crate) fn deserialize<'de, D: Deserializer<'de>, M: Name + Default>(
    deserializer: D,
) -> Result<Option<Proto<M>>, D::Error> {
    let bytes = Option::<Bytes>::deserialize(deserializer)?;
    let message = bytes.map(|bytes| decode(bytes).map(Proto));
    message.transpose().map_err(serde::de::Error::custom)
}
