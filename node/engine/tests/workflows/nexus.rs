//! Nexus at the limit of endpoints, under older rules, in a quarantine and after a restore.

use crate::workflows::restore::restore;
use crate::workflows::story::{command, seconds};
use crate::workflows::world::World;
use std::sync::Arc;
use steadfast_engine::nexus::endpoint::{self, ENDPOINTS_MAX};
use steadfast_engine::outgoing::{self, CallbackToken, Completion, CompletionOutcome, ReadyCall};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::completion::has_arrived;
use steadfast_engine::tables::{NexusEndpointName, keys};
use steadfast_engine::{Mutation, Record, Refusal, Reply, Timestamp};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{Command, ScheduleNexusOperationCommandAttributes};
use steadfast_proto::temporal::enums::v1::{CommandType, EventType};
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::nexus::v1::endpoint_target::{Variant, Worker};
use steadfast_proto::temporal::nexus::v1::{EndpointSpec, EndpointTarget};

fn create(name: &str) -> Mutation {
    let variant = Some(Variant::Worker(Worker {
        namespace: "default".to_owned(),
        task_queue: "handlers".to_owned(),
    }));
    Mutation::CreateNexusEndpoint(Proto(EndpointSpec {
        name: name.to_owned(),
        description: None,
        target: Some(EndpointTarget { variant }),
    }))
}

fn operation(timeout_seconds: i64) -> Command {
    let attributes = ScheduleNexusOperationCommandAttributes {
        endpoint: "shop".to_owned(),
        schedule_to_close_timeout: seconds(timeout_seconds),
        ..Default::default()
    };
    let attributes = Attributes::ScheduleNexusOperationCommandAttributes(attributes);
    command(CommandType::ScheduleNexusOperation, attributes)
}

fn world_with(operations: Vec<Command>) -> World {
    let mut world = World::new();
    world.call(create("shop")).unwrap();
    world.start();
    world.decide("q", operations);
    world
}

fn ready_calls(world: &World) -> Vec<ReadyCall> {
    let destination = outgoing::next_destination(&world.memory, None).unwrap();
    let calls = destination.map(|it| outgoing::ready_calls(&world.memory, it, None, 100).unwrap());
    calls.unwrap_or_default()
}

/// Returns the completion of the last pending operation.
fn completion(world: &World) -> Mutation {
    let mut records = world.memory.0.values().rev();
    let token = records.find_map(|record| match &**record {
        Record::NexusOperation(operation) => Some(CallbackToken {
            run: world.newest("main").run,
            scheduled_event_id: operation.scheduled_event_id,
            request_id: operation.request_id.clone(),
        }),
        _ => None,
    });
    let completion = Completion {
        outcome: CompletionOutcome::Succeeded(None),
        operation_token: String::new(),
        start_time: None,
        close_time: None,
        links: Vec::new(),
        headers: [].into(),
    };
    let token = token.unwrap();
    Mutation::CompleteNexusOperation { token, completion }
}

#[test]
fn the_endpoint_after_the_limit_is_refused() {
    let mut world = World::without_checks();
    for number in 1..ENDPOINTS_MAX {
        let id = number.to_string();
        let key = keys::nexus_endpoint_name_key(&id);
        let namespace = None;
        let entry = Record::NexusEndpointName(NexusEndpointName { id, namespace });
        world.memory.0.insert(key, Arc::new(entry));
    }
    let Ok(Reply::NexusEndpoint(last)) = world.call(create("last")) else {
        panic!("the limit can be reached")
    };
    let refusal = world.call(create("more")).unwrap_err();
    assert!(refusal.to_string().contains("at most 10000"), "{refusal}");
    let id = last.id;
    world.call(Mutation::DeleteNexusEndpoint { id }).unwrap();
    world.call(create("more")).unwrap();
}

#[test]
fn older_rules_have_no_endpoints_and_no_operations() {
    let mut world = World::of_engine_version(2);
    let created = world.call(create("shop"));
    assert!(matches!(created, Err(Refusal::FailedPrecondition(_))));
    world.start();
    let token = world.task("q").token;
    let completed = world.complete(&token, vec![operation(0)]);
    assert!(matches!(completed, Err(Refusal::Unimplemented(_))));
}

#[test]
fn a_quarantine_loses_no_time_out_no_call_and_no_completion() {
    let mut world = world_with(vec![operation(5), operation(0)]);
    let (run, reason) = (world.newest("main").run, "a bug".to_owned());
    let quarantine = Mutation::QuarantineRun {
        run: run.clone(),
        reason,
    };
    world.call(quarantine).unwrap();
    for ready in ready_calls(&world) {
        world.call(Mutation::DropCall(ready)).unwrap();
    }
    world.pass(10);
    // Unlike NOT_FOUND, this refusal makes the handler try again.
    let early = world.call(completion(&world));
    assert!(matches!(early, Err(Refusal::Quarantined(_))));
    assert_eq!(world.count("main", EventType::NexusOperationTimedOut), 0);

    world.call(Mutation::ReleaseRun(run)).unwrap();
    world.pass(0);
    assert_eq!(world.count("main", EventType::NexusOperationTimedOut), 1);
    assert_eq!(ready_calls(&world).len(), 1);
    world.call(completion(&world)).unwrap();
    assert_eq!(world.count("main", EventType::NexusOperationCompleted), 1);
}

#[test]
fn a_restored_cluster_keeps_endpoints_calls_and_callback_tokens() {
    let mut world = world_with(vec![operation(0)]);
    let (calls, completion) = (ready_calls(&world), completion(&world));
    restore(&mut world.memory, "another cluster");
    assert!(endpoint::by_name(&world.memory, "shop").unwrap().is_some());
    assert_eq!((calls.len(), ready_calls(&world)), (1, calls));
    world.call(completion).unwrap();
    assert_eq!(world.count("main", EventType::NexusOperationCompleted), 1);
}

#[test]
fn only_the_outcome_that_ended_an_operation_has_arrived() {
    let mut world = world_with(vec![operation(0)]);
    let Mutation::CompleteNexusOperation {
        token,
        mut completion,
    } = completion(&world)
    else {
        panic!("a completion")
    };
    let arrived =
        |world: &World, failure| has_arrived(&world.memory, &token, failure, Timestamp(0)).unwrap();
    assert!(!arrived(&world, Some("sold out")));
    completion.outcome = CompletionOutcome::Failed(Proto(Failure {
        message: "sold out".to_owned(),
        ..Default::default()
    }));
    let token = token.clone();
    world
        .call(Mutation::CompleteNexusOperation { token, completion })
        .unwrap();
    let found = [Some("sold out"), Some("another"), None].map(|it| arrived(&world, it));
    assert_eq!(found, [true, false, false]);
}
