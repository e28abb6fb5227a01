//! Refuses oversized requests before they are decoded. Two bytes can decode to a kilobyte, so the
//! limit of bytes alone bounds neither memory nor work.
//!
//! Temporal's descriptors tell where the lists and ids are, so a new RPC needs no change here.

use super::route::types;
use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{FieldDescriptorProto, FileDescriptorSet};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use steadfast_engine::fields::{next_field, read_any};

/// Limits the nested messages and the elements of all lists of a request. 4 MiB of commands from
/// an SDK have fewer.
const PARTS_MAX: usize = 250_000;
/// Limits the elements of a list or a map. A whole history has about as many events.
const ELEMENTS_MAX: usize = 51_200;
/// Limits the lists of enum values and [`SHORT_LISTS`].
const SHORT_LIST_MAX: usize = 1_000;
/// The server reads these lists again for each activity, workflow or key.
const SHORT_LISTS: [&str; 5] = [
    "paths",
    "non_retryable_error_types",
    "operations",
    "set_fairness_weight_overrides",
    "unset_fairness_weight_overrides",
];
/// The executions of a batch job are small, and the job takes a few at a time.
const LONG_LISTS: [&str; 2] = ["executions", "target_executions"];
/// The server keeps these ids in keys, in the record of a run or in the leader's memory. Other ids
/// have their own checks, with Temporal's messages.
const IDS: [&str; 6] = [
    "binary_checksum",
    "build_id",
    "deployment_name",
    "deployment_series_name",
    "protocol_instance_id",
    "series_name",
];
/// Most handlers check these ids with Temporal's messages, but commands and workers' messages hold
/// them too. They are refused here only if no key of the state can hold them.
const KEYS: [&str; 2] = ["namespace", "request_id"];
const KEY_BYTES_MAX: usize = 4_000;
/// A request or an id of this many bytes is within all limits here.
const SMALL_BYTES: usize = 1_000;
/// The decoder refuses messages that are half as deep. An `Any` is decoded on its own.
const DEPTH_MAX: u32 = 200;

static SHAPES: LazyLock<Shapes> = LazyLock::new(Shapes::new);

/// The limit that a request exceeds.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Oversize {
    #[error("the request exceeds the limit of {PARTS_MAX} nested messages and list elements")]
    Parts,
    #[error("{field} exceeds the limit of {limit} elements")]
    Elements { field: &'static str, limit: usize },
    #[error("{field} exceeds the limit of {limit} bytes")]
    Id { field: &'static str, limit: usize },
}

/// Checks the request of one of Temporal's methods. Malformed bytes pass, because the decoder
/// reports them. `id_bytes_max` reads the configuration, and is called only for a long id.
pub(super) fn check(
    method: &str,
    request: &[u8],
    id_bytes_max: &dyn Fn() -> usize,
) -> Result<(), Oversize> {
    check_shape(SHAPES.requests.get(method), request, id_bytes_max)
}

/// As [`check`], for the message with this full name.
pub(super) fn check_message(
    name: &str,
    message: &[u8],
    id_bytes_max: &dyn Fn() -> usize,
) -> Result<(), Oversize> {
    check_shape(
        SHAPES.by_name.get(&format!(".{name}")),
        message,
        id_bytes_max,
    )
}

fn check_shape(
    shape: Option<&usize>,
    request: &[u8],
    id_bytes_max: &dyn Fn() -> usize,
) -> Result<(), Oversize> {
    if request.len() <= SMALL_BYTES {
        return Ok(());
    }
    let mut walk = Walk {
        parts: 0,
        id_bytes_max,
    };

    shape.map_or(Ok(()), |shape| walk.message(*shape, request, 0))
}

/// The fields of Temporal's messages. A shape is an index of `fields`.
struct Shapes {
    fields: Vec<BTreeMap<u32, Field>>,
    by_name: BTreeMap<String, usize>,
    requests: BTreeMap<String, usize>,
}

struct Field {
    name: String,
    content: Content,
    /// Is set for a list or a map.
    elements_max: Option<usize>,
}

#[derive(Clone, Copy)]
enum Content {
    Message(usize),
    Any,
    /// An id that may have this many bytes, or `limit.maxIDLength` if that is more.
    Id(usize),
    Bytes,
    Number,
}

impl Shapes {
    fn new() -> Self {
        let set =
            FileDescriptorSet::decode(steadfast_proto::TEMPORAL_DESCRIPTORS).unwrap_or_default();
        let types = types(&set);
        let by_name: BTreeMap<String, usize> = types.keys().cloned().zip(0..).collect();
        let fields = types.values().map(|message| {
            let fields = message.field.iter().map(|field| {
                (
                    field.number().cast_unsigned(),
                    Field::new(message.name(), field, &by_name),
                )
            });
            fields.collect()
        });
        let services = set.file.iter().flat_map(|file| &file.service);
        let requests = services
            .flat_map(|service| &service.method)
            .filter_map(|method| {
                Some((method.name().to_owned(), *by_name.get(method.input_type())?))
            });
        Self {
            fields: fields.collect(),
            requests: requests.collect(),
            by_name,
        }
    }
}

impl Field {
    fn new(message: &str, field: &FieldDescriptorProto, shapes: &BTreeMap<String, usize>) -> Self {
        let name = format!("{message}.{}", field.name());
        let is_in = |names: &[&str]| names.contains(&field.name());
        let content = match (field.r#type(), shapes.get(field.type_name())) {
            _ if field.type_name() == ".google.protobuf.Any" => Content::Any,
            (_, Some(shape)) => Content::Message(*shape),
            (Type::String, _) if is_in(&IDS) => Content::Id(SMALL_BYTES),
            (Type::String, _) if is_in(&KEYS) => Content::Id(KEY_BYTES_MAX),
            (Type::String | Type::Bytes | Type::Message, _) => Content::Bytes,
            _ => Content::Number,
        };
        let elements_max = if field.r#type() == Type::Enum || is_in(&SHORT_LISTS) {
            SHORT_LIST_MAX
        } else if is_in(&LONG_LISTS) {
            PARTS_MAX
        } else {
            ELEMENTS_MAX
        };
        let elements_max = (field.label() == Label::Repeated).then_some(elements_max);
        Self {
            name,
            content,
            elements_max,
        }
    }
}

struct Walk<'a> {
    parts: usize,
    id_bytes_max: &'a dyn Fn() -> usize,
}

impl Walk<'_> {
    fn message(&mut self, shape: usize, mut rest: &[u8], depth: u32) -> Result<(), Oversize> {
        let is_small = rest.len() <= SMALL_BYTES;
        let mut lengths = BTreeMap::<u32, usize>::new();
        while depth < DEPTH_MAX
            && let Some(encoded) = next_field(&mut rest)
        {
            let (number, bytes) = (encoded.tag, encoded.content);
            let Some(field) = SHAPES.fields[shape].get(&number) else {
                continue;
            };
            let elements = match (field.content, bytes) {
                // Each number of a packed list ends with a byte below 128.
                (Content::Number, Some(packed)) => {
                    packed.iter().filter(|byte| **byte < 128).count()
                }
                (_, Some(_) | None) => 1,
            };
            if let Some(limit) = field.elements_max.filter(|_| !is_small) {
                let length = lengths.entry(number).or_default();
                *length += elements;
                if *length > limit {
                    return Err(Oversize::Elements {
                        field: &field.name,
                        limit,
                    });
                }
            }
            if field.elements_max.is_some() || matches!(field.content, Content::Message(_)) {
                self.parts += elements;
            }
            if self.parts > PARTS_MAX {
                return Err(Oversize::Parts);
            }
            self.content(field, bytes.unwrap_or_default(), depth + 1)?;
        }
        Ok(())
    }

    fn content(&mut self, field: &'static Field, bytes: &[u8], depth: u32) -> Result<(), Oversize> {
        match field.content {
            Content::Message(shape) => self.message(shape, bytes, depth),
            Content::Any => {
                unpack(bytes).map_or(Ok(()), |(shape, value)| self.message(shape, value, depth))
            }
            Content::Id(allowed) if bytes.len() > allowed => {
                let limit = (self.id_bytes_max)().max(allowed);
                if bytes.len() > limit {
                    return Err(Oversize::Id {
                        field: &field.name,
                        limit,
                    });
                }
                Ok(())
            }
            Content::Id(_) | Content::Bytes | Content::Number => Ok(()),
        }
    }
}

/// Returns the shape and the bytes of the message in an `Any`, without a copy.
fn unpack(any: &[u8]) -> Option<(usize, &[u8])> {
    let (name, value) = read_any(any)?;
    Some((*SHAPES.by_name.get(&format!(".{name}"))?, value?))
}

#[cfg(test)]
mod tests;
