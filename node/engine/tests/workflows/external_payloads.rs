//! A run counts the payloads that lie in external storage.

use crate::workflows::requests::{activity, payloads, reset};
use crate::workflows::story::{complete_workflow, start_request};
use crate::workflows::world::World;
use steadfast_engine::Mutation;
use steadfast_engine::read::describe::workflow_execution;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::common::v1::Payloads;
use steadfast_proto::temporal::common::v1::payload::ExternalPayloadDetails;

fn external(size_bytes: i64) -> Option<Payloads> {
    let mut input = payloads(1)?;
    let details = ExternalPayloadDetails { size_bytes };
    input.payloads[0].external_payloads.push(details);
    Some(input)
}

#[test]
fn descriptions_resets_and_lists_have_the_count_and_the_size() {
    let described = |world: &World| {
        let answer = workflow_execution(&world.memory, &world.newest("main"), String::new());
        let info = answer.unwrap().workflow_execution_info.unwrap();
        (
            info.external_payload_count,
            info.external_payload_size_bytes,
        )
    };
    let (mut world, mut start, mut command) = (World::new(), start_request(), activity(0));
    start.input = external(1_000);
    world
        .call(Mutation::StartWorkflowExecution(start.into()))
        .unwrap();
    if let Some(Attributes::ScheduleActivityTaskCommandAttributes(it)) = &mut command.attributes {
        it.input = external(234);
    }
    world.decide("q", vec![command]);
    assert_eq!(described(&world), (2, 1_234));
    world.call(reset("", 4)).unwrap();
    assert_eq!(described(&world), (1, 1_000));
    world.decide("q", vec![complete_workflow()]);
    let listed = world.newest("main").search_attributes;
    assert_eq!(listed["TemporalExternalPayloadCount"].data, "1");
    assert_eq!(listed["TemporalExternalPayloadSizeBytes"].data, "1000");
}
