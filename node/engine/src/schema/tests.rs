use super::*;
use crate::mutation::Proposed;
use crate::read::memory::Memory;
use crate::tables::Record;
use crate::{ENGINE_VERSION, Timestamp};
use prost_types::field_descriptor_proto::Type;
use steadfast_proto::temporal::common::v1::{Payload, Payloads, WorkflowType};
use steadfast_proto::temporal::history::v1::History;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::update::v1::{Acceptance, Request};
use steadfast_proto::temporal::workflowservice::v1::StartWorkflowExecutionRequest;
use xxhash_rust::xxh3::xxh3_64;

/// The engine version and the checksum of each version of Temporal's messages. Add lines, but never
/// change any.
const RECORDED: &[(u32, u64)] = &[(1, 0xb311_2e7a_6304_d8c2), (4, 0x865a_36fb_dc91_3f63)];

fn descriptors(bytes: &[u8]) -> FileDescriptorSet {
    FileDescriptorSet::decode(bytes).unwrap()
}

#[test]
fn temporal_s_messages_change_only_with_a_new_engine_version() {
    let found = SCHEMAS
        .iter()
        .map(|(since, bytes)| (*since, xxh3_64(bytes)));
    assert_eq!(
        found.collect::<Vec<_>>(),
        RECORDED,
        "CONTRIBUTING.md says how to take other messages"
    );
    assert!(SCHEMAS.is_sorted_by(|(one, _), (next, _)| one < next));
    assert!(SCHEMAS.iter().all(|(since, _)| *since <= ENGINE_VERSION));
    for versions in SCHEMAS.windows(2) {
        let [older, newer] = [0, 1].map(|index| descriptors(versions[index].1));
        assert_eq!(changed_fields(&older, &newer), [""; 0], "{}", versions[1].0);
    }
}

/// Returns the fields that a newer version lacks or encodes in another way. Old and new programs
/// would store different bytes.
fn changed_fields(older: &FileDescriptorSet, newer: &FileDescriptorSet) -> Vec<String> {
    let kind = |field: &FieldDescriptorProto| {
        let name = field.type_name().to_owned();
        let in_oneof = field.oneof_index.is_some();
        (field.r#type(), field.label(), name, in_oneof)
    };
    let newer = messages(newer);
    let kept = |message: &str, field: &FieldDescriptorProto| {
        let fields = newer.get(message).map(|message| message.field.iter());
        let mut fields = fields.into_iter().flatten();
        fields.any(|new| new.number() == field.number() && kind(new) == kind(field))
    };
    let mut changed = Vec::new();
    for (name, message) in messages(older) {
        let lost = message.field.iter().filter(|field| !kept(&name, field));
        changed.extend(lost.map(|field| format!("{name}.{}", field.name())));
    }
    changed
}

/// Two fields that the older messages of these tests lack.
const NEW: [(&str, &str); 2] = [
    ("StartWorkflowExecutionRequest", "identity"),
    ("Payload", "data"),
];

/// Returns today's messages without the fields in [`NEW`].
fn older_descriptors() -> FileDescriptorSet {
    let mut set = descriptors(steadfast_proto::TEMPORAL_DESCRIPTORS);
    let mut removed = 0;
    for message in set.file.iter_mut().flat_map(|file| &mut file.message_type) {
        let name = message.name().to_owned();
        let before = message.field.len();
        message
            .field
            .retain(|field| !NEW.contains(&(name.as_str(), field.name())));
        removed += before - message.field.len();
    }
    assert_eq!(removed, NEW.len());
    set
}

#[test]
fn a_removed_or_changed_field_is_found() {
    let newest = descriptors(steadfast_proto::TEMPORAL_DESCRIPTORS);
    let (older, mut other) = (older_descriptors(), newest.clone());
    assert_eq!(changed_fields(&older, &newest), [""; 0]);
    let lost = [
        "temporal.api.common.v1.Payload.data",
        "temporal.api.workflowservice.v1.StartWorkflowExecutionRequest.identity",
    ];
    assert_eq!(changed_fields(&newest, &older), lost);
    let messages = other
        .file
        .iter_mut()
        .flat_map(|file| &mut file.message_type);
    let fields = messages.filter(|message| message.name() == "Payload");
    for field in fields.flat_map(|message| &mut message.field) {
        field.set_label(prost_types::field_descriptor_proto::Label::Optional);
    }
    assert_eq!(changed_fields(&newest, &other).len(), 2);
}

fn start(workflow_id: &str, with_new_fields: bool) -> StartWorkflowExecutionRequest {
    let given = |text: &'static str| if with_new_fields { text } else { "" };
    StartWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_id: workflow_id.to_owned(),
        workflow_type: Some(WorkflowType {
            name: "pays".to_owned(),
        }),
        task_queue: Some(TaskQueue {
            name: "bills".to_owned(),
            ..Default::default()
        }),
        input: Some(payloads(given("three"))),
        identity: given("me").to_owned(),
        request_id: workflow_id.to_owned(),
        ..Default::default()
    }
}

fn payloads(data: &'static str) -> Payloads {
    let payload = Payload {
        metadata: [("encoding".to_owned(), "plain".into())].into(),
        data: data.into(),
        ..Default::default()
    };
    Payloads {
        payloads: vec![payload],
    }
}

#[test]
fn new_fields_are_stored_only_once_the_engine_version_is_raised() {
    let older = [Schema::new(ENGINE_VERSION, &older_descriptors())];
    // A new program, and an old one, which drops new fields when it decodes an entry.
    let (mut new, mut old) = (Memory::default(), Memory::default());
    let first = Mutation::Bootstrap {
        cluster_id: "c".to_owned(),
        namespaces: vec!["default".to_owned()],
        config: Vec::new(),
        search_attributes: Vec::new(),
    };
    new.apply_with(1, first.clone(), &older).unwrap();
    old.apply_with(1, first, &[]).unwrap();
    let entry = |with_new_fields| {
        let request = start("before", with_new_fields);
        Mutation::StartWorkflowExecution(Proto(request))
    };
    new.apply_with(2, entry(true), &older).unwrap();
    old.apply_with(2, entry(false), &[]).unwrap();
    assert!(new.0 == old.0, "the replicas differ");

    let raise = Mutation::RaiseEngineVersion(ENGINE_VERSION);
    new.apply_with(3, raise, &older).unwrap();
    let after = Mutation::StartWorkflowExecution(Proto(start("after", true)));
    new.apply_with(4, after, &older).unwrap();
    let stored = new.0.values().filter_map(|record| match &**record {
        Record::HistoryBatch(batch) => Some(History::decode(&*batch.events).unwrap()),
        _ => None,
    });
    let stored: Vec<_> = stored.map(|history| format!("{history:?}")).collect();
    let with = |text| {
        stored
            .iter()
            .filter(|history| history.contains(text))
            .count()
    };
    assert_eq!((with("plain"), with("three"), with("\"me\"")), (2, 1, 1));
}

#[test]
fn messages_that_a_request_holds_as_bytes_lose_new_fields_as_well() {
    let older = Schema::new(ENGINE_VERSION, &older_descriptors());
    let acceptance = |data| Acceptance {
        accepted_request_sequencing_event_id: 7,
        accepted_request: Some(Request {
            input: Some(steadfast_proto::temporal::update::v1::Input {
                args: Some(payloads(data)),
                ..Default::default()
            }),
            ..Default::default()
        }),
        ..Default::default()
    };
    let memory = Memory::default();
    let mut set = WriteSet::new(&memory, Timestamp(1), [0; 16], Vec::new()).unwrap();
    let bytes = acceptance("three").encode_to_vec();
    assert_eq!(
        set.decode::<Acceptance>(&bytes).unwrap(),
        acceptance("three")
    );
    set.older_schema = Some(&older);
    assert_eq!(set.decode::<Acceptance>(&bytes).unwrap(), acceptance(""));
    // Malformed bytes give the error that an old program gives.
    let cut = &bytes[..bytes.len() - 1];
    let error = Acceptance::decode(cut).unwrap_err();
    assert_eq!(set.decode::<Acceptance>(cut).unwrap_err(), error);
}

#[test]
fn today_s_messages_know_every_field_of_the_recorded_mutations() {
    let newest = descriptors(steadfast_proto::TEMPORAL_DESCRIPTORS);
    let schema = Schema::new(ENGINE_VERSION, &newest);
    let recorded = include_str!("../../tests/model/stored/471853f/encodings.txt");
    let mut mutations = 0;
    for line in recorded.lines().filter(|line| line.starts_with("mutation")) {
        let (name, hex) = line.rsplit_once(' ').unwrap();
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
        let proposed: Proposed = bincode::deserialize(&bytes).unwrap();
        assert_eq!(
            schema.known_part(&proposed.mutation),
            *proposed.mutation,
            "{name}"
        );
        mutations += 1;
    }
    assert!(mutations > 20, "{mutations} mutations");
}

/// Encodes a message with each of its fields, down to a depth. Lists of numbers are packed.
fn filled(types: &BTreeMap<String, &DescriptorProto>, name: &str, depth: u32) -> Vec<u8> {
    let mut fields: Vec<_> = types[name].field.iter().collect();
    fields.sort_by_key(|field| field.number());
    let mut bytes = Vec::new();
    for field in fields {
        let content = match field.r#type() {
            Type::Message if depth > 0 => filled(types, &field.type_name()[1..], depth - 1),
            Type::Message => Vec::new(),
            // As a message, these bytes would be the field 1.
            _ => vec![8, 1],
        };
        put_field(field.number().try_into().unwrap(), &content, &mut bytes);
    }
    bytes
}

#[test]
fn each_older_message_loses_exactly_its_newer_fields() {
    let newest = descriptors(steadfast_proto::TEMPORAL_DESCRIPTORS);
    let newest = messages(&newest);
    for (schema, (_, older)) in OLDER.iter().zip(SCHEMAS) {
        let older = descriptors(older);
        let (older, mut shortened) = (messages(&older), 0);
        for name in older.keys().filter(|name| name.starts_with("temporal.")) {
            let whole = filled(&newest, name, 4);
            let known = schema.known_fields(name, &whole, DEPTH_MAX);
            assert!(known == filled(&older, name, 4), "{name}");
            shortened += usize::from(known != whole);
        }
        assert!(shortened > 0);
    }
}
