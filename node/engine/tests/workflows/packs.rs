//! The limits and the sizes of packs, and steps that come late or twice.

use crate::workflows::export;
use crate::workflows::object_store::{
    ARCHIVE_RETENTION, INTERVAL, LOCAL_RETENTION, Store, all_packs, set_archival, work,
};
use crate::workflows::story::{command, complete_workflow, poll, seconds, start_request};
use crate::workflows::world::World;
use steadfast_engine::id::{NamespaceNumber, TaskKind};
use steadfast_engine::mutation::{ActivityTarget, ExecutionTarget};
use steadfast_engine::packs::{
    FRAMES_MAX, Frame, FrameSet, HOLDS_MAX, PackStep, SLICE_MAX, Work, record_steps,
};
use steadfast_engine::proto::Proto;
use steadfast_engine::time::Span;
use steadfast_engine::{Mutation, Record, Refusal, Reply, Timestamp};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    Command, ContinueAsNewWorkflowExecutionCommandAttributes, ScheduleActivityTaskCommandAttributes,
};
use steadfast_proto::temporal::common::v1::{ActivityType, Payload, Payloads, WorkflowExecution};
use steadfast_proto::temporal::enums::v1::CommandType;
use steadfast_proto::temporal::sdk::v1::UserMetadata;
use steadfast_proto::temporal::workflowservice::v1 as wire;

const DEFAULT: NamespaceNumber = NamespaceNumber(2);

fn payloads(bytes: usize) -> Option<Payloads> {
    let payloads = vec![Payload {
        data: vec![7; bytes].into(),
        ..Payload::default()
    }];
    Some(Payloads { payloads })
}

fn schedule_activity(id: usize, bytes: usize) -> Command {
    let attributes = ScheduleActivityTaskCommandAttributes {
        task_queue: start_request().task_queue,
        activity_id: id.to_string(),
        activity_type: Some(ActivityType { name: "A".into() }),
        input: payloads(bytes),
        start_to_close_timeout: seconds(60),
        ..Default::default()
    };
    let attributes = Attributes::ScheduleActivityTaskCommandAttributes(attributes);
    command(CommandType::ScheduleActivityTask, attributes)
}

impl World {
    fn set_key(&mut self, key: &str, value: &str) -> Result<Reply, Refusal> {
        let (key, value) = (key.to_owned(), Some(value.to_owned()));
        self.call(Mutation::SetConfig { key, value })
    }

    fn move_at_once(&mut self) {
        self.set_key(LOCAL_RETENTION, "0").unwrap();
        self.set_key(INTERVAL, "0").unwrap();
    }

    fn pack_step(&mut self, step: PackStep) -> Result<Reply, Refusal> {
        self.call(Mutation::Packs(step))
    }

    fn pack_work(&self) -> Work {
        work(&self.memory, DEFAULT, self.now)
    }

    /// Returns the number of steps.
    fn tidy(&mut self) -> usize {
        let mut steps = 0;
        while self.pack_work().tidies {
            self.pack_step(PackStep::Tidy(DEFAULT)).unwrap();
            steps += 1;
        }
        steps
    }

    fn lead(&mut self, store: &mut Store) {
        loop {
            let steps = store.next_steps(&self.memory, DEFAULT, self.now);
            if steps.is_empty() {
                self.check();
                return store.check(&self.memory);
            }
            for step in steps {
                self.pack_step(step).unwrap();
            }
        }
    }

    fn terminate_id(&mut self, workflow_id: &str) {
        let request = wire::TerminateWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: Some(WorkflowExecution {
                workflow_id: workflow_id.into(),
                run_id: String::new(),
            }),
            ..Default::default()
        };
        let termination = Mutation::TerminateWorkflowExecution(Proto(request));
        self.call(termination).unwrap();
    }

    fn close_runs(&mut self, count: usize, input_bytes: usize) {
        let input = payloads(input_bytes);
        for number in 0..count {
            let request = wire::StartWorkflowExecutionRequest {
                workflow_id: number.to_string(),
                input: input.clone(),
                ..start_request()
            };
            let start = Mutation::StartWorkflowExecution(Proto(request));
            self.call(start).unwrap();
            self.terminate_id(&number.to_string());
        }
    }

    fn reset_first_run(&mut self) -> Result<Reply, Refusal> {
        let request = wire::ResetWorkflowExecutionRequest {
            namespace: "default".into(),
            workflow_execution: Some(WorkflowExecution {
                workflow_id: "main".into(),
                run_id: self.runs().remove(0).run_id,
            }),
            workflow_task_finish_event_id: 4,
            request_id: "reset".into(),
            ..Default::default()
        };
        self.call(Mutation::ResetWorkflowExecution(Proto(request)))
    }

    /// Resets as the shell does. Returns the number of runs in each refusal, and that of all steps.
    fn reset_with_recalls(&mut self, store: &Store) -> (Vec<usize>, usize) {
        let (mut refusals, mut steps) = (Vec::new(), 0);
        while let Err(refusal) = self.reset_first_run() {
            let Refusal::Moved(runs) = refusal else {
                panic!("{refusal}")
            };
            refusals.push(runs.len());
            for run in &runs {
                for step in store.recall_steps(&self.memory, run) {
                    self.pack_step(step).unwrap();
                    steps += 1;
                }
            }
        }
        self.check();
        store.check(&self.memory);
        (refusals, steps)
    }

    fn state_bytes(&self) -> usize {
        let bytes = |record: &Record| bincode::serialize(record).unwrap().len();
        let records = self.memory.0.iter();
        records.map(|(key, it)| key.len() + bytes(it)).sum()
    }
}

#[test]
fn the_keys_take_durations_and_their_words() {
    let mut world = World::new();
    for (key, good, bad) in [
        (LOCAL_RETENTION, [r#""never""#, "0"], [r#""forever""#, "-1"]),
        (ARCHIVE_RETENTION, [r#""forever""#, r#""7d""#], ["0", "{}"]),
        (
            ARCHIVE_RETENTION,
            [r#""30s""#, r#""1h30m""#],
            ["30", r#""30""#],
        ),
        (INTERVAL, [r#""10m""#, "0"], [r#""never""#, "true"]),
    ] {
        for value in good {
            world.set_key(key, value).unwrap();
        }
        for value in bad {
            let refusal = world.set_key(key, value).unwrap_err().to_string();
            assert!(refusal.contains("expected a duration"), "{refusal}");
        }
    }
}

#[test]
fn older_rules_and_the_default_settings_store_nothing() {
    for version in [3, 4] {
        let mut world = World::of_engine_version(version);
        if version == 3 {
            world.move_at_once();
        }
        world.close_runs(1, 0);
        assert_eq!(world.pack_work(), Work::default());
        let before = world.memory.0.len();
        let tidied = world.pack_step(PackStep::Tidy(DEFAULT));
        assert_eq!(tidied.is_ok(), version == 4);
        assert_eq!(world.memory.0.len(), before);
        assert_eq!(world.runs()[0].added.packing, None);
    }
}

/// Returns the bytes that stay of a run with this many bytes in each payload.
fn moved_bytes(bytes: usize) -> usize {
    let (mut world, mut store) = (World::new(), Store::default());
    world.move_at_once();
    let before = world.state_bytes();
    let request = wire::StartWorkflowExecutionRequest {
        input: payloads(bytes),
        last_completion_result: payloads(bytes),
        user_metadata: Some(UserMetadata {
            summary: None,
            details: payloads(bytes).unwrap().payloads.pop(),
        }),
        ..start_request()
    };
    let start = Mutation::StartWorkflowExecution(Proto(request));
    world.call(start).unwrap();
    let token = world.task("q").token;
    let commands = vec![schedule_activity(1, bytes), complete_workflow()];
    world.complete(&token, commands).unwrap();
    world.lead(&mut store);
    assert!(world.runs()[0].is_moved());
    world.state_bytes() - before
}

#[test]
fn the_payloads_of_a_moved_run_take_no_room() {
    let bytes = [10, 3_000, 1_000_000].map(moved_bytes);
    assert_eq!(bytes, [bytes[0]; 3]);
    // This counts the pack's records too, and the storage compresses all of them.
    assert!(bytes[0] < 1_500, "{bytes:?}");
}

#[test]
fn a_pack_is_due_when_it_is_full_or_old() {
    let (mut world, mut store) = (World::without_checks(), Store::default());
    world.close_runs(FRAMES_MAX + 1, 0);
    world.set_key(LOCAL_RETENTION, "0").unwrap();
    assert_eq!(world.tidy(), FRAMES_MAX / SLICE_MAX + 1);
    let work = world.pack_work();
    assert_eq!(work.runs.len(), FRAMES_MAX);
    let (mut pack, frames) = store.write(&world.memory, &work);
    pack.frames += 1;
    let refused = world.pack_step(record_steps(&pack, &frames).remove(0));
    assert!(matches!(refused, Err(Refusal::InvalidArgument(_))));
    pack.frames -= 1;
    for step in record_steps(&pack, &frames) {
        world.pack_step(step).unwrap();
    }
    world.tidy();
    assert_eq!(world.pack_work().runs, []);
    world.now = world.now.after(Span::seconds(600));
    assert_eq!(world.pack_work().runs.len(), 1);
    let moved = world.runs().into_iter().filter(|run| run.is_moved());
    assert_eq!(moved.count(), FRAMES_MAX);
    let record = bincode::serialize(&all_packs(&world.memory)[0]).unwrap();
    assert!(record.len() < 1_200, "{}", record.len());

    let mut world = World::without_checks();
    world.set_key(LOCAL_RETENTION, "0").unwrap();
    world.tidy();
    world.close_runs(33, 1024 * 1024);
    assert_eq!(world.pack_work().runs.len(), 32);
}

#[test]
fn a_long_history_moves_and_comes_back_in_slices() {
    let (mut world, mut store) = (World::without_checks(), Store::default());
    world.start();
    let token = world.task("q").token;
    let commands = (0..3).map(|id| schedule_activity(id, 900_000)).collect();
    world.complete(&token, commands).unwrap();
    for number in 0..1_001 {
        world.signal(&number.to_string()).unwrap();
    }
    world.terminate_id("main");
    world.move_at_once();
    world.lead(&mut store);
    let is_batch = |record: &Record| matches!(record, Record::HistoryBatch(_));
    assert!(!world.memory.0.values().any(|record| is_batch(record)));
    let mut steps = store.recall_steps(&world.memory, &world.runs()[0].run);
    let refused = world.pack_step(steps.pop().unwrap());
    assert!(matches!(refused, Err(Refusal::FailedPrecondition(_))));
    // A recall that stops halfway leaves nothing.
    world.pack_step(steps.remove(0)).unwrap();
    world.now = world.now.after(Span::seconds(300));
    world.lead(&mut store);
    assert!(!world.memory.0.values().any(|record| is_batch(record)));
    let (refusals, steps) = world.reset_with_recalls(&store);
    assert!(refusals == [1] && steps > 5, "{refusals:?} {steps}");
    assert_eq!(world.runs()[1].signal_count, 1_001);
}

#[test]
fn a_reset_recalls_a_long_chain_in_few_attempts() {
    let (mut world, mut store) = (World::without_checks(), Store::default());
    world
        .set_key("history.workflowIdReuseMinimalInterval", "0")
        .unwrap();
    world.start();
    for _ in 0..=SLICE_MAX {
        let token = world.task("q").token;
        let attributes = ContinueAsNewWorkflowExecutionCommandAttributes::default();
        let attributes = Attributes::ContinueAsNewWorkflowExecutionCommandAttributes(attributes);
        let next = command(CommandType::ContinueAsNewWorkflowExecution, attributes);
        world.complete(&token, vec![next]).unwrap();
    }
    world.move_at_once();
    world.lead(&mut store);
    assert_eq!(world.reset_with_recalls(&store).0, [SLICE_MAX, 1]);
}

#[test]
fn activities_that_exceed_a_frame_stay_in_the_state() {
    let (mut world, mut store) = (World::without_checks(), Store::default());
    world.start();
    let token = world.task("q").token;
    let commands = (0..33).map(|id| schedule_activity(id, 0)).collect();
    world.complete(&token, commands).unwrap();
    for id in 0..33 {
        let mut poll = poll("q");
        poll.queue.kind = TaskKind::Activity;
        world.call(Mutation::ClaimTask(poll)).unwrap();
        let target = ActivityTarget::Id {
            namespace: "default".into(),
            workflow_id: "main".into(),
            run_id: String::new(),
            activity_id: id.to_string(),
        };
        let request = Proto(wire::RecordActivityTaskHeartbeatRequest {
            details: payloads(2_090_000),
            ..Default::default()
        });
        let heartbeat = Mutation::RecordActivityTaskHeartbeat { target, request };
        world.call(heartbeat).unwrap();
    }
    world.terminate_id("main");
    let run = world.runs().remove(0);
    let frame = Frame::of(&world.memory, &run.run).unwrap().unwrap();
    assert!(!frame.has_details() && frame.bytes() < 100_000);
    world.move_at_once();
    world.lead(&mut store);
    let run = world.runs().remove(0);
    let described = export::described(&world.memory, &run);
    assert!(run.is_moved() && described.pending_activities.len() == 33);
}

#[test]
fn late_and_repeated_steps_lose_no_frame() {
    let (mut world, mut store) = (World::new(), Store::default());
    world.close_runs(3, 0);
    world.move_at_once();
    world.tidy();
    let (pack, frames) = store.write(&world.memory, &world.pack_work());
    let (rival, same_frames) = store.write(&world.memory, &world.pack_work());
    let step = |index: usize| record_steps(&pack, &frames[index..=index]).remove(0);
    let is_outdated = |reply| matches!(reply, Err(Refusal::FailedPrecondition(_)));
    assert!(is_outdated(world.pack_step(step(1))));
    world.pack_step(step(0)).unwrap();
    world.pack_step(step(0)).unwrap();
    let of_rival = record_steps(&rival, &same_frames).remove(0);
    assert!(is_outdated(world.pack_step(of_rival)));
    // This rewrite has not seen the second pointer.
    let early = store.rewrite(&world.memory, &all_packs(&world.memory)[0]);
    world.pack_step(step(1)).unwrap();
    assert!(is_outdated(world.pack_step(early)));
    let stored = all_packs(&world.memory).remove(0);
    let onto_itself = PackStep::Switch {
        namespace: DEFAULT,
        number: stored.number,
        from: stored.file.object.clone(),
        to: stored.file.clone(),
        kept: FrameSet::from_iter(0..3),
    };
    assert!(is_outdated(world.pack_step(onto_itself)));
    // A caller deletes a run during the upload of this rewrite, so another one follows.
    let switch = store.rewrite(&world.memory, &stored);
    let target = ExecutionTarget {
        namespace: "default".into(),
        workflow_id: "0".into(),
        run_id: String::new(),
    };
    let deletion = Mutation::DeleteWorkflowExecution(target);
    world.call(deletion).unwrap();
    world.pack_step(switch.clone()).unwrap();
    assert!(is_outdated(world.pack_step(switch)));
    assert!(is_outdated(world.pack_step(step(2))));
    world.lead(&mut store);
    let packs = all_packs(&world.memory);
    let stored = packs.iter().map(|it| store.objects[&it.file.object].len());
    assert_eq!(stored.collect::<Vec<_>>(), [1, 1]);
}

#[test]
fn all_overdue_runs_expire_when_archival_ends() {
    let mut world = World::without_checks();
    world.call(set_archival(true)).unwrap();
    world.close_runs(SLICE_MAX + 1, 0);
    while world.next_due().is_some() {
        world.fire();
    }
    world.check();
    assert_eq!(world.runs().len(), SLICE_MAX + 1);
    world.call(set_archival(false)).unwrap();
    while world.next_due().is_some() {
        world.fire();
    }
    world.check();
    assert_eq!(world.runs(), []);
}

#[test]
fn an_imported_run_is_packed_although_it_closed_long_ago() {
    let mut source = World::new();
    source.close_runs(1, 0);
    let (mut world, mut store) = (World::new(), Store::default());
    world.now = world.now.after(Span::seconds(3_600));
    world.move_at_once();
    world.tidy();
    for step in export::steps(&source.memory, source.now) {
        world.call(export::mutation(step)).unwrap();
    }
    assert_eq!(world.pack_work(), Work::default());
    let release = export::request("", "", export::RELEASE);
    world.call(export::mutation(release)).unwrap();
    world.fire();
    world.lead(&mut store);
    assert!(world.runs()[0].is_moved());
}

#[test]
fn holds_and_steps_have_limits() {
    let mut world = World::without_checks();
    let days = |days: i64| Span::seconds(days * 24 * 3600);
    let mut keep = |name: String, lifetime| {
        let since = Timestamp(0);
        let step = PackStep::Keep {
            name,
            since,
            lifetime,
        };
        world.pack_step(step).is_ok()
    };
    assert!(!keep(String::new(), days(1)) && !keep("n".repeat(1_001), days(1)));
    assert!(!keep("n".into(), Span(days(400).0 + 1)));
    assert!(keep("n".repeat(1_000), days(400)));
    assert!((1..HOLDS_MAX).all(|number| keep(number.to_string(), days(1))));
    assert!(!keep("more".into(), days(1)) && keep("1".into(), days(2)));
    assert!(keep("1".into(), Span::ZERO) && keep("more".into(), days(1)));
    for (count, is_taken) in [(SLICE_MAX, true), (SLICE_MAX + 1, false)] {
        let step = PackStep::Deleted(vec!["name".to_owned(); count]);
        assert_eq!(world.pack_step(step).is_ok(), is_taken);
    }
}
