//! Writes the bytes of a request from its descriptor.

use crate::generated_requests::edge::{self, one};
use crate::generated_requests::site::{self, Edge, Site};
use crate::generated_requests::usual::{self, Usual};
use bytes::Bytes;
use prost::Message;
use prost::encoding::{self, WireType};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use rand::Rng;
use rand::seq::IteratorRandom;
use rand_chacha::ChaCha8Rng;

/// The elements of a list stay below the limit of a request.
const LIST_BYTES_MAX: usize = 4_000_000;
/// Each fresh id ends with this text. Each copy in a long list has its number there.
const COPY: &str = "-copy000";

/// What names the live objects of a case.
#[derive(Debug, Clone, Default)]
pub(crate) struct Names {
    pub(crate) namespace: String,
    /// The id of the workflow, and of its queue, activity, timer and so on.
    pub(crate) id: String,
    pub(crate) run_id: String,
    pub(crate) task_token: Bytes,
    /// Whether the activity has no workflow.
    pub(crate) standalone: bool,
}

pub(crate) struct Writer<'a> {
    names: &'a Names,
    random: &'a mut ChaCha8Rng,
    /// The share of the optional fields that are set.
    optional: f64,
    /// The type of the body of the current protocol message.
    body: Option<MessageDescriptor>,
    /// The option that has an edge value. The field mask names it.
    option: Option<String>,
    /// Describes the edge values.
    pub(crate) notes: Vec<String>,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(names: &'a Names, random: &'a mut ChaCha8Rng, optional: f64) -> Self {
        Self {
            names,
            random,
            optional,
            body: None,
            option: None,
            notes: Vec::new(),
        }
    }

    /// Writes a message with edge values at these sites.
    pub(crate) fn message(&mut self, message: &MessageDescriptor, sites: &[Site<'_>]) -> Vec<u8> {
        self.prepare(message, sites);
        let variants = self.variants(message, sites);
        let mut out = Vec::new();
        for field in message.fields() {
            let here = sites.iter().filter(|(path, _)| path[0] == field);
            let inner: Vec<Site<'_>> = here.map(|(path, edge)| (&path[1..], *edge)).collect();
            if let Some((_, edge)) = inner.iter().find(|(path, _)| path.is_empty()) {
                let note = self.edge(&field, *edge, &mut out);
                self.notes.push(note);
            } else if field.name() == "operations" {
                self.each_variant(&field, &inner, &mut out);
            } else if field.name() == "command_type" {
                put_number(&field, command_type(&field, &variants[0]), &mut out);
            } else if !inner.is_empty() || variants.contains(&field) || self.is_set(&field, sites) {
                self.usual(&field, &inner, &mut out);
            }
        }
        out
    }

    /// Makes the choices on which several fields must agree.
    fn prepare(&mut self, message: &MessageDescriptor, sites: &[Site<'_>]) {
        match (message.name(), sites.first()) {
            ("Message", Some(([_, inner, ..], _))) => {
                self.body = Some(inner.parent_message().clone());
            }
            ("Message", _) => self.body = Some(site::body(one(&site::BODIES, self.random))),
            ("ActivityOptions" | "WorkflowExecutionOptions", Some((path, _))) => {
                self.option = Some(path[0].name().replace("task_queue", "task_queue.name"));
            }
            _ => {}
        }
    }

    /// Chooses one field of each oneof.
    fn variants(
        &mut self,
        message: &MessageDescriptor,
        sites: &[Site<'_>],
    ) -> Vec<FieldDescriptor> {
        let chosen = message.oneofs().filter_map(|oneof| {
            let is_site = |field: &FieldDescriptor| sites.iter().any(|(path, _)| path[0] == *field);
            let mut usual = oneof
                .fields()
                .filter(|field| usual::of(field) != Usual::Unset);
            oneof
                .fields()
                .find(is_site)
                .or_else(|| match message.name() {
                    // Activities fail only with the first kind of failure.
                    "Failure" => usual.next(),
                    // Workflows mostly ask for the first two: activities and timers.
                    "Command" if self.random.random_bool(0.4) => usual.take(2).choose(self.random),
                    _ => usual.choose(self.random),
                })
        });
        chosen.collect()
    }

    fn is_set(&mut self, field: &FieldDescriptor, sites: &[Site<'_>]) -> bool {
        let selects = |(path, _): &Site<'_>| {
            ["visibility_query", "target_executions"].contains(&path[0].name())
        };
        match usual::of(field) {
            _ if field.containing_oneof().is_some() => false,
            _ if field.name() == "executions" => !sites.iter().any(selects),
            _ if field.name() == "workflow_id" => !self.names.standalone,
            Usual::Unset => false,
            Usual::Optional => self.random.random_bool(self.optional),
            _ => true,
        }
    }

    /// Writes a list with one element for each field of the elements' oneof.
    fn each_variant(&mut self, list: &FieldDescriptor, sites: &[Site<'_>], out: &mut Vec<u8>) {
        for field in list.kind().as_message().unwrap().fields() {
            let here = sites
                .iter()
                .filter(|(path, _)| path[0] == field && path.len() > 1);
            let inner: Vec<Site<'_>> = here.map(|(path, edge)| (&path[1..], *edge)).collect();
            let mut element = Vec::new();
            self.usual(&field, &inner, &mut element);
            put_bytes(list, &element, out);
        }
    }

    fn usual(&mut self, field: &FieldDescriptor, sites: &[Site<'_>], out: &mut Vec<u8>) {
        let number = |default| match usual::of(field) {
            Usual::Number(number) => number,
            _ => default,
        };
        match field.kind() {
            Kind::Message(inner) => {
                let bytes = match inner.name() {
                    "Duration" => time((number(usual::DURATION), 0)),
                    "Timestamp" => time((number(usual::TIME), 0)),
                    "Any" => self.any(sites),
                    _ => self.message(&inner, sites),
                };
                put_bytes(field, &bytes, out);
            }
            Kind::String | Kind::Bytes => put_bytes(field, &self.usual_bytes(field), out),
            Kind::Float | Kind::Double => put_float(field, 50.0, out),
            Kind::Bool | Kind::Enum(_) => put_number(field, number(1), out),
            _ => put_number(field, number(3), out),
        }
    }

    fn any(&mut self, sites: &[Site<'_>]) -> Vec<u8> {
        let body = self.body.clone().unwrap_or_else(|| site::body("Response"));
        let type_url = format!("type.googleapis.com/{}", body.full_name());
        let value = self.message(&body, sites);
        prost_types::Any { type_url, value }.encode_to_vec()
    }

    fn usual_bytes(&mut self, field: &FieldDescriptor) -> Vec<u8> {
        // Only the live update is accepted, so only that one can get a response.
        let responds = self
            .body
            .as_ref()
            .is_some_and(|body| body.name() == "Response")
            && ["protocol_instance_id", "update_id"].contains(&field.name());
        let option = self.option.clone().filter(|_| field.name() == "paths");
        let text = match usual::of(field) {
            Usual::TaskToken => return self.names.task_token.to_vec(),
            Usual::Text(text) => option.unwrap_or_else(|| text.to_owned()),
            Usual::Fresh if !responds => format!("n{:x}{COPY}", self.random.random::<u64>()),
            Usual::Live | Usual::Fresh => self.names.id.clone(),
            Usual::Namespace => self.names.namespace.clone(),
            Usual::RunId => self.names.run_id.clone(),
            Usual::Unset | Usual::Optional | Usual::Required | Usual::Number(_) => "text".into(),
        };
        text.into_bytes()
    }

    /// Writes an edge value, and describes it.
    fn edge(&mut self, field: &FieldDescriptor, edge: Edge, out: &mut Vec<u8>) -> String {
        match edge {
            Edge::Id | Edge::LongId(_) | Edge::Text | Edge::Typed | Edge::Large => {
                let bytes = self.edge_bytes(field, edge);
                put_bytes(field, &bytes, out);
                let start = String::from_utf8_lossy(&bytes[..bytes.len().min(80)]);
                format!("{} bytes {:.90}", bytes.len(), format!("{start:?}"))
            }
            Edge::Integer | Edge::Choice => {
                let number = match field.kind() {
                    Kind::Enum(values) if self.random.random_bool(0.7) => {
                        values.values().choose(self.random).unwrap().number().into()
                    }
                    Kind::Bool => (usual::of(field) != Usual::Number(1)).into(),
                    _ => one(edge::INTEGERS, self.random),
                };
                put_number(field, number, out);
                number.to_string()
            }
            Edge::Float => {
                let number = one(edge::FLOATS, self.random);
                put_float(field, number, out);
                format!("{number:e}")
            }
            Edge::Time => {
                let value = one(edge::TIMES, self.random);
                put_bytes(field, &time(value), out);
                format!("{value:?}")
            }
            Edge::Empty if self.random.random() => "absent".to_owned(),
            Edge::Empty => {
                put_bytes(field, &[], out);
                "empty".to_owned()
            }
            Edge::Many => format!("{} elements", self.many(field, out)),
            Edge::Deep => format!("{} levels", self.deep(field, out)),
        }
    }

    fn edge_bytes(&mut self, field: &FieldDescriptor, edge: Edge) -> Vec<u8> {
        let usual = self.usual_bytes(field);
        let start = String::from_utf8_lossy(&usual).into_owned();
        let text = if edge == Edge::Large {
            edge::padded(&start, " ", 1_000_000)
        } else if let Edge::LongId(length) = edge {
            edge::padded(&start, "x", length)
        } else if edge == Edge::Typed {
            let sample = one(edge::samples(field), self.random);
            match self.random.random() {
                true => edge::mistype(sample, self.random),
                false => sample.to_owned(),
            }
        } else if field.kind() == Kind::Bytes && self.random.random() {
            return edge::damage(usual, self.random);
        } else {
            edge::text(&start, self.random)
        };
        text.into_bytes()
    }

    /// Writes copies of one element, each with fresh ids. Returns their number.
    fn many(&mut self, field: &FieldDescriptor, out: &mut Vec<u8>) -> usize {
        let wanted = one(edge::COUNTS, self.random);
        let mut element = Vec::new();
        match field.kind() {
            Kind::Message(_) | Kind::String if wanted == usize::MAX => {
                put_bytes(field, &[], &mut element);
            }
            _ => self.usual(field, &[], &mut element),
        }
        let count = wanted.min(LIST_BYTES_MAX / element.len());
        let is_id = |at: &usize| element[*at..].starts_with(COPY.as_bytes());
        let ids: Vec<usize> = (0..element.len()).filter(is_id).collect();
        let mut copies = element.repeat(count);
        for at in ids {
            for (number, copy) in copies.chunks_mut(element.len()).enumerate() {
                copy[at..at + COPY.len()].copy_from_slice(format!("{number:08}").as_bytes());
            }
        }
        out.append(&mut copies);
        count
    }

    /// Writes a chain of messages. Returns its depth as a field of a request.
    fn deep(&mut self, field: &FieldDescriptor, out: &mut Vec<u8>) -> usize {
        let depth = one(edge::DEPTHS, self.random);
        let mut chain = Vec::new();
        for _ in 1..depth {
            let inner = std::mem::take(&mut chain);
            put_bytes(field, &inner, &mut chain);
        }
        out.append(&mut chain);
        depth
    }
}

/// Returns the type that belongs to the attributes of a command.
fn command_type(field: &FieldDescriptor, attributes: &FieldDescriptor) -> i64 {
    let name = attributes.name().trim_end_matches("_command_attributes");
    let name = format!("COMMAND_TYPE_{}", name.to_uppercase());
    let value = field.kind().as_enum().unwrap().get_value_by_name(&name);
    value.unwrap().number().into()
}

/// Durations and times have the same encoding.
fn time((seconds, nanos): (i64, i32)) -> Vec<u8> {
    prost_types::Duration { seconds, nanos }.encode_to_vec()
}

fn put_bytes(field: &FieldDescriptor, bytes: &[u8], out: &mut Vec<u8>) {
    encoding::encode_key(field.number(), WireType::LengthDelimited, out);
    encoding::encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
}

fn put_number(field: &FieldDescriptor, number: i64, out: &mut Vec<u8>) {
    encoding::int64::encode(field.number(), &number, out);
}

fn put_float(field: &FieldDescriptor, number: f64, out: &mut Vec<u8>) {
    match field.kind() {
        Kind::Float => encoding::float::encode(field.number(), &(number as f32), out),
        _ => encoding::double::encode(field.number(), &number, out),
    }
}
