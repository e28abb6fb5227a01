//! What is committed can be stored and read back, by the rules of each engine version.

use crate::workflows::requests::{activity, payloads, reset, setting, target, update};
use crate::workflows::story::{command, start_request};
use crate::workflows::world::World;
use prost::Message;
use std::sync::Arc;
use steadfast_engine::causes::{FAILURES_MAX, REMOVED, cut_request};
use steadfast_engine::mutation::{
    ActivityOperation, ActivitySelection, ActivityTarget, SelectedActivities,
};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::history;
use steadfast_engine::tables::{RECORD_BYTES_MAX, keys};
use steadfast_engine::{ENGINE_VERSION, Mutation, Record};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::enums::v1::{CommandType, EventType};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::history::v1::History;
use steadfast_proto::temporal::namespace::v1::UpdateNamespaceInfo;
use steadfast_proto::temporal::protocol::v1 as protocol;
use steadfast_proto::temporal::update::v1::{Acceptance, Rejection};
use steadfast_proto::temporal::workflowservice::v1 as wire;

const MIB: usize = 1024 * 1024;

fn worlds() -> impl Iterator<Item = World> {
    (1..=ENGINE_VERSION).map(|version| World::of_engine_version(version).unchecked())
}

fn send_20_megabytes(world: &mut World) {
    for _ in 0..200 {
        let request = wire::SignalWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: world.execution(),
            input: payloads(100_000),
            ..Default::default()
        };
        world
            .call(Mutation::SignalWorkflowExecution(Proto(request)))
            .unwrap();
    }
}

fn assert_small_records(world: &World) {
    world.check();
    for record in world.memory.0.values() {
        assert!(bincode::serialized_size(&**record).unwrap() < history::PAGE_BYTES_MAX as u64);
    }
}

fn answer(update_id: usize, body: &impl prost::Name) -> protocol::Message {
    protocol::Message {
        protocol_instance_id: update_id.to_string(),
        body: Some(prost_types::Any::from_msg(body).unwrap()),
        ..Default::default()
    }
}

#[test]
fn a_reset_splits_the_signals_that_it_applies_again() {
    for mut world in worlds() {
        world.start();
        world.decide("q", Vec::new());
        send_20_megabytes(&mut world);
        world.call(reset("", 4)).unwrap();
        assert_eq!(
            world.count("main", EventType::WorkflowExecutionSignaled),
            200
        );
        assert_small_records(&world);
    }
}

#[test]
fn a_large_buffer_is_split() {
    for mut world in worlds() {
        world
            .call(setting("history.maximumBufferedEventsBatch", 5_000))
            .unwrap();
        world
            .call(setting(
                "history.maximumBufferedEventsSizeInBytes",
                64 * MIB,
            ))
            .unwrap();
        world.start();
        let task = world.task("q");
        send_20_megabytes(&mut world);
        world.complete(&task.token, Vec::new()).unwrap();
        assert_eq!(
            world.count("main", EventType::WorkflowExecutionSignaled),
            200
        );
        assert_small_records(&world);
    }
}

#[test]
fn large_updates_that_one_task_accepts_are_split() {
    for mut world in worlds() {
        world.start();
        for id in 0..10 {
            world.call(update(id, 1_900_000)).unwrap();
        }
        let task = world.task("q");
        let acceptance = Acceptance {
            accepted_request_message_id: "request".into(),
            accepted_request_sequencing_event_id: 2,
            ..Acceptance::default()
        };
        let request = wire::RespondWorkflowTaskCompletedRequest {
            messages: (0..10).map(|id| answer(id, &acceptance)).collect(),
            ..Default::default()
        };
        world.complete_with(&task.token, request).unwrap();
        assert_eq!(
            world.count("main", EventType::WorkflowExecutionUpdateAccepted),
            10
        );
        assert_small_records(&world);
    }
}

fn namespace_data(bytes: usize) -> Mutation {
    Mutation::UpdateNamespace(Proto(wire::UpdateNamespaceRequest {
        namespace: "default".into(),
        update_info: Some(UpdateNamespaceInfo {
            data: [("key".into(), "x".repeat(bytes))].into(),
            ..Default::default()
        }),
        ..Default::default()
    }))
}

/// Returns the bytes of data with which the namespace's record has this size.
fn data_for(world: &mut World, record_bytes: u64) -> usize {
    world.call(namespace_data(0)).unwrap();
    let record = &world.memory.0[&keys::namespace_key(steadfast_engine::id::NamespaceNumber(2))];
    usize::try_from(record_bytes - bincode::serialized_size(&**record).unwrap()).unwrap()
}

#[test]
fn large_settings_are_refused_before_the_proposal() {
    for mut world in worlds() {
        let most = data_for(&mut world, MIB as u64);
        assert_eq!(namespace_data(most).admit(&world.memory), Ok(()));
        for mutation in [
            namespace_data(most + 1),
            setting("key", format!("{:?}", "x".repeat(MIB))),
        ] {
            let refusal = mutation.admit(&world.memory).unwrap_err().to_string();
            assert!(
                refusal.ends_with("exceeds the limit of 1048576"),
                "{refusal}"
            );
        }
    }
}

#[test]
fn a_large_namespace_of_older_rules_stays_and_can_shrink() {
    let mut world = World::of_engine_version(2).unchecked();
    let most = data_for(&mut world, RECORD_BYTES_MAX);
    world.call(namespace_data(most)).unwrap();
    let refusal = world
        .call(namespace_data(most + 1))
        .unwrap_err()
        .to_string();
    assert!(refusal.ends_with("bytes for a record"), "{refusal}");
    world.call(Mutation::RaiseEngineVersion(3)).unwrap();
    world.call(namespace_data(2 * MIB)).unwrap();
    world.call(namespace_data(2 * MIB + 1)).unwrap_err();
}

#[test]
fn a_small_request_that_would_write_gigabytes_changes_nothing() {
    let mut world = World::without_checks();
    world.start();
    world.decide("q", (0..2_000).map(activity).collect());
    let before = world.memory.0.clone();
    let pause = Mutation::OperateActivities {
        selection: ActivitySelection::Workflow {
            execution: target("main"),
            activities: SelectedActivities::All,
        },
        operation: ActivityOperation::Pause {
            identity: String::new(),
            reason: "x".repeat(MIB),
            request_id: String::new(),
        },
    };
    let refusal = world.call(pause).unwrap_err().to_string();
    assert!(refusal.contains("268435456 written bytes"), "{refusal}");
    assert!(world.memory.0 == before);
}

#[test]
fn a_reset_reads_a_limited_part_of_a_chain() {
    for mut world in worlds() {
        world.start();
        let first = world.newest("main").run_id;
        let attributes =
            Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(Default::default());
        world.decide(
            "q",
            vec![command(
                CommandType::ContinueAsNewWorkflowExecution,
                attributes,
            )],
        );
        let most = 128 * MIB as i64;
        for (events, bytes, fits) in [
            (250_000, most, true),
            (250_001, most, false),
            (250_000, most + 1, false),
        ] {
            let mut later = world.newest("main");
            (later.next_event_id, later.history_bytes) = (events + 1, bytes);
            world.memory.0.insert(
                keys::run_key(&later.run),
                Arc::new(Record::Run(Box::new(later))),
            );
            assert_eq!(reset(&first, 4).admit(&world.memory).is_ok(), fits);
        }
    }
}

fn chain(failures: u32) -> Option<Failure> {
    (0..failures).fold(None, |cause, _| {
        Some(Failure {
            message: "failed".into(),
            failure_info: Some(FailureInfo::ApplicationFailureInfo(Default::default())),
            cause: cause.map(Box::new),
            ..Failure::default()
        })
    })
}

fn messages(failure: Option<&Failure>) -> Vec<&str> {
    let failures = std::iter::successors(failure, |failure| failure.cause.as_deref());
    failures.map(|failure| failure.message.as_str()).collect()
}

fn received<M: prost::Name + Default>(request: &M) -> M {
    let (method, bytes) = (
        M::NAME.strip_suffix("Request").unwrap(),
        request.encode_to_vec(),
    );
    M::decode(&*cut_request(method, &bytes).unwrap_or(bytes)).unwrap()
}

#[test]
fn chains_of_failures_are_cut_in_requests() {
    for (failures, last) in [
        (FAILURES_MAX, "failed"),
        (FAILURES_MAX + 1, REMOVED),
        (300, REMOVED),
    ] {
        let mut expected = vec!["failed"; FAILURES_MAX as usize - 1];
        expected.push(last);
        let request = wire::StartWorkflowExecutionRequest {
            continued_failure: chain(failures),
            ..start_request()
        };
        let mut request = received(&request);
        assert_eq!(
            messages(request.continued_failure.take().as_ref()),
            expected
        );
        assert_eq!(request, start_request());

        let rejection = Rejection {
            failure: chain(failures),
            ..Rejection::default()
        };
        let request = received(&wire::RespondWorkflowTaskCompletedRequest {
            messages: vec![answer(1, &rejection), answer(2, &rejection)],
            ..Default::default()
        });
        assert_eq!(request.messages.len(), 2);
        for message in &request.messages {
            let rejection: Rejection = message.body.as_ref().unwrap().to_msg().unwrap();
            assert_eq!(messages(rejection.failure.as_ref()), expected);
        }
    }
}

/// Older leaders propose such failures as they come.
#[test]
fn a_deep_failure_in_the_log_leaves_a_history_that_can_be_read_and_reset() {
    for (failures, mut world) in
        (96..=99).flat_map(|failures| worlds().map(move |world| (failures, world)))
    {
        world.start();
        world.decide("q", vec![activity(1)]);
        let target = ActivityTarget::Token(world.claim_activity().unwrap());
        world.signal("go").unwrap();
        let held = world.task("q");
        let request = Proto(wire::RespondActivityTaskFailedRequest {
            failure: chain(failures),
            ..Default::default()
        });
        world
            .call(Mutation::RespondActivityTaskFailed { target, request })
            .unwrap();
        world.complete(&held.token, Vec::new()).unwrap();
        world.decide("q", Vec::new());
        world
            .call(reset("", world.newest("main").next_event_id - 1))
            .unwrap();
        world.check();
        let run = world.newest("main");
        let page = history::forward(&world.memory, &run, 1, run.next_event_id - 1, 256).unwrap();
        let history = History::decode(history::for_clients(page.events)).unwrap();
        assert!(format!("{history:?}").contains(REMOVED));
    }
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config {
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        ..Default::default()
    })]

    #[test]
    fn damaged_bytes_are_cut_at_most_once(place in 0..1_000_usize, byte: u8, failures in 70..120_u32) {
        let mut bytes = chain(failures).unwrap().encode_to_vec();
        let place = place % bytes.len();
        bytes[place] = byte;
        let cut = steadfast_engine::causes::cut::<Failure>;
        let once = cut(bytes.into());
        assert_eq!(cut(once.clone()), once);
    }
}
