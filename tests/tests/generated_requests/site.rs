//! The places of a request that can get an edge value.

use crate::generated_requests::rpc::POOL;
use crate::generated_requests::{edge, usual};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use rand::seq::{IndexedRandom, IteratorRandom};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeMap;

/// The messages that workers send inside an `Any`.
pub(crate) const BODIES: [&str; 3] = ["Acceptance", "Response", "Rejection"];

pub(crate) fn body(name: &str) -> MessageDescriptor {
    let name = format!("temporal.api.update.v1.{name}");
    POOL.get_message_by_name(&name).unwrap()
}

/// A kind of edge values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Edge {
    /// A text that names something.
    Id,
    /// An id of this length, which no key can hold.
    LongId(usize),
    /// Any other text, or bytes.
    Text,
    /// A text that the server parses, with typing mistakes.
    Typed,
    /// A megabyte, which is within the limits.
    Large,
    Integer,
    Float,
    /// Any value of an enum or a bool.
    Choice,
    /// A duration or a time.
    Time,
    /// A message is empty or absent.
    Empty,
    /// A list or a map has many elements.
    Many,
    /// A message contains itself many times.
    Deep,
}

impl Edge {
    pub(crate) fn is_chosen(self) -> bool {
        let names = crate::generated_requests::setting("REQUESTS_EDGES", String::new());
        names
            .split(',')
            .any(|name| format!("{self:?}").starts_with(name))
    }
}

/// Returns whether the server only stores or refuses a field, or checks it alike for all RPCs.
fn is_dull(path: &[FieldDescriptor]) -> bool {
    let endings = [
        "links",
        "callbacks",
        "failure_info",
        "override",
        "skipping_config",
        "state_propagation",
        "session_options",
        "heartbeat",
        "markers",
    ];
    let is_dull = |field: &FieldDescriptor| {
        field.name() == "key" || endings.iter().any(|ending| field.name().ends_with(ending))
    };
    path[0].name() == "namespace" || path.iter().any(is_dull)
}

/// A field, after the fields that lead to it, and its kind of edge values.
pub(crate) type Site<'a> = (&'a [FieldDescriptor], Edge);

#[derive(Default)]
pub(crate) struct Sites(BTreeMap<Edge, Vec<Vec<FieldDescriptor>>>);

impl Sites {
    pub(crate) fn of(request: &MessageDescriptor) -> Self {
        let mut sites = Self::default();
        sites.walk(request, &mut Vec::new());
        sites
    }

    /// Counts the sites outside of payloads, which are all alike.
    pub(crate) fn count(&self) -> usize {
        let in_payload = |field: &FieldDescriptor| field.parent_message().name() == "Payload";
        let paths = self.0.values().flatten();
        paths.filter(|path| !path.iter().any(in_payload)).count()
    }

    /// Chooses the kind first, so that one float among a hundred texts gets its turn.
    pub(crate) fn choose(&self, random: &mut ChaCha8Rng) -> Option<Site<'_>> {
        let kinds = self.0.keys().filter(|edge| edge.is_chosen());
        self.choose_of(*kinds.choose(random)?, random)
    }

    /// Returns the ids that may become a part of a key.
    pub(crate) fn ids(&self) -> impl Iterator<Item = &[FieldDescriptor]> {
        let paths = self.0.get(&Edge::Id).into_iter().flatten();
        paths.map(Vec::as_slice).filter(|path| !is_dull(path))
    }

    /// Prefers outer fields, because the server reads those and only stores most others.
    pub(crate) fn choose_of(&self, edge: Edge, random: &mut ChaCha8Rng) -> Option<Site<'_>> {
        let weight = |path: &Vec<FieldDescriptor>| {
            let depth = path.len().max(if edge == Edge::Many { 1 } else { 3 });
            (if is_dull(path) { 10_000 } else { 40_000 }) / depth.pow(3)
        };
        let path = self.0.get(&edge)?.choose_weighted(random, weight).ok()?;
        Some((path, edge))
    }

    fn walk(&mut self, message: &MessageDescriptor, path: &mut Vec<FieldDescriptor>) {
        for field in message.fields() {
            path.push(field.clone());
            let mut edges = self.edges_of(&field, path);
            edges.extend((field.is_list() || field.is_map()).then_some(Edge::Many));
            edges.extend((!edge::samples(&field).is_empty()).then_some(Edge::Typed));
            for edge in edges {
                self.0.entry(edge).or_default().push(path.clone());
            }
            path.pop();
        }
    }

    /// Also walks into the field's message.
    fn edges_of(&mut self, field: &FieldDescriptor, path: &mut Vec<FieldDescriptor>) -> Vec<Edge> {
        let inner = match field.kind() {
            Kind::Message(inner) => inner,
            Kind::String | Kind::Bytes if usual::is_id(field) => return vec![Edge::Id],
            Kind::String | Kind::Bytes => return vec![Edge::Text, Edge::Large],
            Kind::Float | Kind::Double => return vec![Edge::Float],
            Kind::Bool | Kind::Enum(_) => return vec![Edge::Choice],
            _ => return vec![Edge::Integer],
        };
        match inner.name() {
            "Duration" | "Timestamp" => return vec![Edge::Time],
            "Any" => BODIES.iter().for_each(|name| self.walk(&body(name), path)),
            _ if inner == *field.parent_message() => return vec![Edge::Deep],
            _ if path.iter().any(|outer| *outer.parent_message() == inner) => {}
            _ => self.walk(&inner, path),
        }
        vec![Edge::Empty]
    }
}
