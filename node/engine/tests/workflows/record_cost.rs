//! Measures how much of a mutation's time the record of its run takes. Decision 0014 has the figures.

use crate::workflows::world::World;
use std::hint::black_box;
use std::time::{Duration, Instant};
use steadfast_engine::apply;
use steadfast_engine::mutation::{Mutation, ProposalId, Proposed};
use steadfast_engine::tables::Record;
use steadfast_proto::temporal::workflowservice::v1 as wire;

const ROUNDS: u32 = 2_000;
/// Each mutation copies the record. Above this size, a split into two records may pay.
const RECORD_BYTES_MAX: u64 = 2_048;

fn average(mut step: impl FnMut()) -> Duration {
    let begun = Instant::now();
    for _ in 0..ROUNDS {
        step();
    }
    begun.elapsed() / ROUNDS
}

/// Also prints the times.
#[test]
fn the_record_of_a_run_stays_small() {
    let mut world = World::new();
    world.start();
    world.signal("first").unwrap();
    let signal = wire::SignalWorkflowExecutionRequest {
        namespace: "default".into(),
        workflow_execution: world.execution(),
        signal_name: "next".into(),
        request_id: "next".into(),
        ..Default::default()
    };
    let proposed = Proposed {
        proposal: ProposalId {
            boot: 1,
            sequence: 1,
        },
        now: world.now,
        entropy: [7; 16],
        reservations: Vec::new(),
        mutation: Box::new(Mutation::SignalWorkflowExecution(signal.into())),
    };
    let run = world.runs().pop().unwrap();
    let record = Record::Run(Box::new(run.clone()));
    let applied = average(|| drop(black_box(apply(&world.memory, &proposed).unwrap())));
    let copied = average(|| drop(black_box(run.clone())));
    let encoded = average(|| drop(black_box(bincode::serialize(&record).unwrap())));
    let bytes = bincode::serialized_size(&record).unwrap();
    println!("apply {applied:?}, copy {copied:?}, encode {encoded:?}, record of {bytes} bytes");
    assert!(bytes <= RECORD_BYTES_MAX, "{bytes} bytes");
}
