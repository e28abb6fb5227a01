//! Large memos, inputs and heartbeat details have records of their own.

use crate::workflows::heavy::LARGE;
use crate::workflows::requests::{activity, payloads, reset, target};
use crate::workflows::story::command;
use crate::workflows::world::World;
use steadfast_engine::mutation::{ActivityTarget, TaskToken};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::{self, describe, visibility};
use steadfast_engine::tables::large_part::INPUT;
use steadfast_engine::{ENGINE_VERSION, Mutation, Record};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    Command, ContinueAsNewWorkflowExecutionCommandAttributes as ContinueAsNew,
    ModifyWorkflowPropertiesCommandAttributes as Modify,
};
use steadfast_proto::temporal::common::v1::Memo;
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_proto::temporal::failure::v1::failure::FailureInfo;
use steadfast_proto::temporal::history::v1::history_event;
use steadfast_proto::temporal::workflowservice::v1 as wire;

fn memo(name: &str, bytes: usize) -> Option<Memo> {
    let value = payloads(bytes)?.payloads.remove(0);
    let fields = [(name.to_owned(), value)].into();
    Some(Memo { fields })
}

fn upsert(name: &str, bytes: usize) -> Command {
    let upserted_memo = memo(name, bytes);
    let attributes =
        Attributes::ModifyWorkflowPropertiesCommandAttributes(Modify { upserted_memo });
    command(CommandType::ModifyWorkflowProperties, attributes)
}

fn activity_with_large_input() -> Command {
    let mut command = activity(0);
    if let Some(Attributes::ScheduleActivityTaskCommandAttributes(it)) = &mut command.attributes {
        it.input = payloads(LARGE);
    }
    command
}

impl World {
    fn heartbeat(&mut self, token: &TaskToken, bytes: usize) {
        let target = ActivityTarget::Token(token.clone());
        let request = Proto(wire::RecordActivityTaskHeartbeatRequest {
            details: payloads(bytes),
            ..Default::default()
        });
        self.call(Mutation::RecordActivityTaskHeartbeat { target, request })
            .unwrap();
    }

    fn described(&self) -> wire::DescribeWorkflowExecutionResponse {
        describe::workflow_execution(&self.memory, &self.newest("main"), String::new()).unwrap()
    }

    /// Returns the sizes of the memo's values. The list and the description must agree.
    fn memo_sizes(&self) -> Vec<usize> {
        let run = self.newest("main").run;
        let described = self.described().workflow_execution_info.unwrap();
        let rows = visibility::slice(&self.memory, run.kind, run.namespace, None).unwrap();
        let row = rows.iter().find(|it| it.row().run == run).unwrap();
        assert!(row.info().unwrap().unwrap().memo == described.memo);
        let values = described.memo.unwrap().fields.into_values();
        values.map(|value| value.data.len()).collect()
    }

    fn parts(&self) -> usize {
        let records = self.memory.0.values();
        records
            .filter(|it| matches!(***it, Record::LargePart(_)))
            .count()
    }
}

#[test]
fn claims_heartbeats_and_signals_neither_read_nor_write_large_parts() {
    let megabytes = |version| {
        let mut world = World::of_engine_version(version).unchecked();
        world.start_with_large_memo("main");
        world.decide("q", vec![activity_with_large_input()]);
        let token = world.claim_activity().unwrap();
        let mut most = world.cost;
        world.heartbeat(&token, LARGE);
        world.heartbeat(&token, 1);
        most = most.max(world.cost);
        world.signal("s").unwrap();
        most = most.max(world.cost);
        world.check();
        [most.read_bytes, most.written_bytes].map(|bytes| bytes / LARGE as u64)
    };
    assert_eq!([3, ENGINE_VERSION].map(megabytes), [[3, 2], [0, 0]]);
}

#[test]
fn a_memo_stays_right_through_changes_a_reset_and_the_next_run() {
    for version in [3, ENGINE_VERSION] {
        let mut world = World::of_engine_version(version);
        world.start_with_large_memo("main");
        world.raise(ENGINE_VERSION);
        assert_eq!(world.memo_sizes(), [LARGE]);
        world.decide("q", vec![upsert("more", 2), upsert("other", 3)]);
        assert_eq!((world.memo_sizes(), world.parts()), (vec![LARGE, 2, 3], 1));
        world.signal("s").unwrap();
        world.decide("q", vec![upsert("large", 1)]);
        assert_eq!((world.memo_sizes(), world.parts()), (vec![1, 2, 3], 0));
        world.call(reset("", 10)).unwrap();
        assert_eq!((world.memo_sizes(), world.parts()), (vec![LARGE, 2, 3], 1));
        let next = ContinueAsNew {
            memo: memo("next", 5_000),
            ..Default::default()
        };
        let next = Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(next);
        world.decide(
            "q",
            vec![command(CommandType::ContinueAsNewWorkflowExecution, next)],
        );
        assert_eq!((world.memo_sizes(), world.parts()), (vec![5_000], 2));
        for _ in 0..3 {
            world
                .call(Mutation::DeleteWorkflowExecution(target("main")))
                .unwrap();
        }
        assert_eq!(world.parts(), 0);
    }
}

#[test]
fn input_and_details_stay_readable_and_end_with_their_activity() {
    for version in [3, ENGINE_VERSION] {
        let mut world = World::of_engine_version(version);
        world.start();
        world.decide("q", vec![activity_with_large_input()]);
        let token = world.claim_activity().unwrap();
        world.heartbeat(&token, LARGE);
        world.raise(ENGINE_VERSION);
        for (bytes, parts) in [(5_000, 2), (1, 1), (6_000, 2)] {
            world.heartbeat(&token, bytes);
            let shown = world.described().pending_activities.remove(0);
            assert!(shown.heartbeat_details == payloads(bytes));
            assert_eq!(world.parts(), parts);
        }
        let stored = read::target::activity(&world.memory, &token.run, token.scheduled_event_id);
        let input = INPUT.read(&world.memory, &token.run, &stored.unwrap().unwrap());
        assert!(input == Ok(payloads(LARGE)));
        world.pass(61);
        let events = world.history(&token.run).0.into_iter();
        let mut ends = events.filter_map(|event| match event.attributes? {
            history_event::Attributes::ActivityTaskTimedOutEventAttributes(it) => {
                it.failure?.failure_info
            }
            _ => None,
        });
        assert!(
            matches!(ends.next(), Some(FailureInfo::TimeoutFailureInfo(info))
            if info.last_heartbeat_details == payloads(6_000))
        );
        assert_eq!(world.parts(), 0);
    }
}
