//! Reads what comes from another cluster: the steps of an import, files, and tokens.

use super::memory::Memory;
use prost::Message;
use std::sync::LazyLock;
use steadfast_engine::import::{ForeignTask, callback_token};
use steadfast_engine::mutation::{ProposalId, Proposed};
use steadfast_engine::tables::{Tables, keys};
use steadfast_engine::{ENGINE_VERSION, Mutation, Record, Timestamp, apply, read, resume};
use steadfast_import::file::{self, Choices};
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{ImportEnd, ImportRequest};

/// Encoded steps, one on each line. The first begins the import.
const STEPS: &str = include_str!("imports.hex");
/// Shortly after the times in the steps.
const NOW: Timestamp = Timestamp(1_700_001_000_000_000_000);
/// The due items and messages that follow a release.
const DUTIES: usize = 12;

static HELD: LazyLock<Memory> = LazyLock::new(|| {
    let bootstrap = Mutation::Bootstrap {
        cluster_id: "cluster".into(),
        namespaces: vec!["default".into()],
        config: Vec::new(),
        search_attributes: Vec::new(),
    };
    let begin = Mutation::Import(ImportRequest::decode(&steps()[0][..]).unwrap().into());
    let mut memory = Memory::default();
    for mutation in [
        bootstrap,
        Mutation::RaiseEngineVersion(ENGINE_VERSION),
        begin,
    ] {
        assert!(accepts(&mut memory, NOW, mutation));
    }
    memory
});

fn accepts(memory: &mut Memory, now: Timestamp, mutation: Mutation) -> bool {
    let proposed = Proposed {
        proposal: ProposalId {
            boot: 1,
            sequence: 1,
        },
        now,
        entropy: [7; 16],
        reservations: Vec::new(),
        mutation: Box::new(mutation),
    };
    let applied = apply(memory, &proposed).unwrap();
    memory.merge(applied.changes);
    applied.reply.is_ok()
}

pub(super) fn steps() -> Vec<Vec<u8>> {
    let bytes = |line: &str| {
        let byte = |at| u8::from_str_radix(&line[at..at + 2], 16).unwrap();
        (0..line.len()).step_by(2).map(byte).collect()
    };
    STEPS.lines().map(bytes).collect()
}

fn next_duty(memory: &Memory) -> Option<(Timestamp, Mutation)> {
    if let Some(message) = resume::outbox(memory, None, 1).unwrap().pop() {
        return Some((NOW, Mutation::DeliverMessage(message)));
    }
    let due = keys::due_prefix();
    let key = memory
        .keys(&due, &keys::prefix_end(&due), 1, false)
        .unwrap()
        .pop()?;
    Some((NOW.max(keys::due_time(&key)?), Mutation::FireDue(key)))
}

/// Applies a step. What the engine accepts must be readable, and must run after the release.
pub(super) fn step(input: &[u8]) -> bool {
    let Ok(request) = ImportRequest::decode(input) else {
        return false;
    };
    let (mut memory, namespace) = (Memory(HELD.0.clone()), request.namespace.clone());
    if !accepts(&mut memory, NOW, Mutation::Import(request.into())) {
        return false;
    }
    let step = Some(Step::Release(ImportEnd {}));
    let release = ImportRequest {
        namespace,
        step,
        ..Default::default()
    };
    accepts(&mut memory, NOW, Mutation::Import(release.into()));
    for _ in 0..DUTIES {
        for record in memory.0.values() {
            if let Record::Run(run) = &**record {
                assert_eq!(run.quarantined, "");
                read::describe::workflow_execution(&memory, run, String::new()).unwrap();
            }
        }
        let Some((now, duty)) = next_duty(&memory) else {
            break;
        };
        accepts(&mut memory, now, duty);
    }
    true
}

/// Returns a history in JSON, and an export with the events of each step.
pub(super) fn files() -> Vec<Vec<u8>> {
    let wrapped = |bytes: &Vec<u8>| bytes.encode_to_vec();
    let exports = steps().into_iter().filter_map(|step| {
        match ImportRequest::decode(&step[..]).unwrap().step? {
            Step::Workflow(workflow) => Some(wrapped(&wrapped(&workflow.events.into()))),
            _ => None,
        }
    });
    let json = br#"{"events":[{"eventId":"1","eventTime":"2020-01-01T00:00:00Z","eventType":
        "WorkflowExecutionStarted","workflowExecutionStartedEventAttributes":{"workflowId":"a",
        "taskQueue":{"name":"q","kind":"Normal"},"workflowTaskTimeout":"10s"}}]}"#;
    exports.chain([json.to_vec()]).collect()
}

pub(super) fn file(mut input: &[u8]) -> bool {
    if !file::is_export(input) {
        return steadfast_sdk::History::from_json(&String::from_utf8_lossy(input)).is_ok();
    }
    loop {
        match file::next_item(&mut input) {
            Ok(Some(item)) => drop(item.ids(&Choices::default())),
            Ok(None) => return true,
            Err(_) => return false,
        }
    }
}

pub(super) fn tokens() -> Vec<Vec<u8>> {
    let ids = b"\x0a\x240a1b2c3d-0000-4000-8000-000000000001\x12\x01a\x1a\x240a1b2c3d-0000-4000-8000-00000000000a";
    vec![
        [ids, &b"\x20\x05\x28\x01\x32\x011"[..]].concat(),
        [b"\x28\x01\x72\x4f", &ids[..]].concat(),
        br#"{"v":1,"d":"CiQwYTFiMmMzZC0wMDAwLTQwMDAtODAwMC0wMDAwMDAwMDAwMDESAWEqAXI="}"#.to_vec(),
    ]
}

pub(super) fn token(input: &[u8]) -> bool {
    let namespace = read::namespace::by_name(&*HELD, "default")
        .unwrap()
        .unwrap();
    let task = ForeignTask::of_temporal(input);
    let translated = task.map(|task| task.translate(&*HELD, namespace.number).unwrap());
    translated.is_some()
        || callback_token(&*HELD, &String::from_utf8_lossy(input))
            .unwrap()
            .is_some()
}
