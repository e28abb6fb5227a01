//! The fields that engine version 4 has added to Temporal's messages.

use crate::workflows::story::{seconds, start_request};
use crate::workflows::world::World;
use steadfast_engine::{Mutation, Record, Reply};
use steadfast_proto::temporal::common::v1::ActivityType;
use steadfast_proto::temporal::nexus::v1::PropagatedSerializationContext;
use steadfast_proto::temporal::update::v1::{Meta, Request};
use steadfast_proto::temporal::workflowservice::v1 as wire;

/// Starts a workflow, an update and a standalone activity, with or without the new fields.
fn start_all(world: &mut World, with_new_fields: bool) -> Vec<Reply> {
    let context = with_new_fields.then(|| PropagatedSerializationContext {
        operation: "order".into(),
        ..Default::default()
    });
    let start = wire::StartWorkflowExecutionRequest {
        propagated_nexus_serialization_context: context.clone(),
        ..start_request()
    };
    let update = wire::UpdateWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: world.execution(),
        request: Some(Request {
            meta: Some(Meta {
                update_id: "u".into(),
                ..Default::default()
            }),
            propagated_nexus_serialization_context: context.clone(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let activity = wire::StartActivityExecutionRequest {
        namespace: "default".into(),
        activity_id: "a".into(),
        activity_type: Some(ActivityType { name: "A".into() }),
        task_queue: start.task_queue.clone(),
        start_to_close_timeout: seconds(10),
        request_eager_execution: with_new_fields,
        propagated_nexus_serialization_context: context,
        ..Default::default()
    };
    let mutations = [
        Mutation::StartWorkflowExecution(start.into()),
        Mutation::UpdateWorkflowExecution(update.into()),
        Mutation::StartActivityExecution(activity.into()),
    ];
    mutations.map(|it| world.call(it).unwrap()).into()
}

/// Returns the kinds of records that have a context.
fn holders(world: &World) -> Vec<&'static str> {
    let found = world
        .memory
        .0
        .values()
        .filter_map(|record| match &**record {
            Record::Run(run) => run.added.nexus_context.as_ref().map(|_| "run"),
            Record::Update(update) => update.added.nexus_context.as_ref().map(|_| "update"),
            Record::Activity(activity) => activity.added.nexus_context.as_ref().map(|_| "activity"),
            _ => None,
        });
    let mut found: Vec<_> = found.collect();
    found.sort_unstable();
    found
}

#[test]
fn an_older_engine_version_acts_as_if_the_new_fields_were_absent() {
    for version in [2, 3] {
        let [mut new, mut old] = [version; 2].map(World::of_engine_version);
        assert_eq!(start_all(&mut new, true), start_all(&mut old, false));
        assert_eq!(new.memory.0, old.memory.0);
    }
}

#[test]
fn an_import_keeps_the_serialization_context() {
    let mut source = World::new();
    start_all(&mut source, true);
    assert_eq!(holders(&source), ["activity", "run", "update"]);
    // No event holds the update yet, so its caller sends it again.
    assert_eq!(holders(&World::copy_of(&source)), ["activity", "run"]);
}
