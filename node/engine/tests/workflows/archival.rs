//! The states of archival in a namespace.

use crate::workflows::export::{begin, mutation, request};
use crate::workflows::world::World;
use ArchivalState::{Disabled, Enabled, Unspecified};
use steadfast_engine::read::namespace;
use steadfast_engine::{Mutation, Refusal, Reply};
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::temporal::enums::v1::ArchivalState;
use steadfast_proto::temporal::workflowservice::v1 as wire;

fn update(world: &mut World, states: [ArchivalState; 2]) -> Result<Reply, Refusal> {
    let mut request = wire::UpdateNamespaceRequest {
        namespace: "default".into(),
        ..Default::default()
    };
    let config = request.config.get_or_insert_default();
    config.set_history_archival_state(states[0]);
    config.set_visibility_archival_state(states[1]);
    world.call(Mutation::UpdateNamespace(request.into()))
}

fn states(world: &World) -> Option<[bool; 2]> {
    let found = namespace::by_name(&world.memory, "default").unwrap();
    let archival = found.unwrap().added.archival?;
    Some([archival.history, archival.visibility])
}

#[test]
fn visibility_archival_needs_history_archival_and_ends_with_it() {
    let mut world = World::new();
    for (request, is_taken, expected) in [
        ([Disabled, Disabled], true, None),
        ([Unspecified, Enabled], false, None),
        ([Enabled, Disabled], true, Some([true, false])),
        ([Unspecified, Enabled], true, Some([true, true])),
        ([Unspecified, Unspecified], true, Some([true, true])),
        ([Disabled, Enabled], false, Some([true, true])),
        ([Disabled, Unspecified], true, Some([false, false])),
        ([Enabled, Unspecified], true, Some([true, false])),
    ] {
        assert_eq!(update(&mut world, request).is_ok(), is_taken, "{request:?}");
        assert_eq!(states(&world), expected, "{request:?}");
    }
}

#[test]
fn an_older_engine_version_ignores_the_states() {
    let mut world = World::of_engine_version(3);
    for request in [[Enabled, Enabled], [Disabled, Enabled]] {
        assert_eq!(update(&mut world, request), Ok(Reply::Done));
        assert_eq!(states(&world), None);
    }
}

#[test]
fn an_import_keeps_the_states_of_the_empty_namespace_that_it_replaces() {
    let mut world = World::new();
    update(&mut world, [Enabled, Disabled]).unwrap();
    let step = Step::Begin(begin(&world.memory));
    world.call(mutation(request("", "", step))).unwrap();
    assert_eq!(states(&world), Some([true, false]));
}
