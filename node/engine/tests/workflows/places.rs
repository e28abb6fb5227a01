//! The limits of running work at their own limits, and at ten times the usual counts.

use crate::workflows::export;
use crate::workflows::requests::activity;
use crate::workflows::story::{complete_workflow, poll, start_request};
use crate::workflows::world::World;
use proptest::prelude::*;
use serde_json::{Value, json};
use steadfast_engine::id::{NamespaceNumber, RunRef, TaskKind};
use steadfast_engine::limits::usable;
use steadfast_engine::mutation::Mutation;
use steadfast_engine::places::read::{AHEAD_MAX, wait_of, workflow_rules};
use steadfast_engine::proto::Proto;
use steadfast_engine::read::queue::backlog;
use steadfast_engine::time::Span;
use steadfast_engine::{Effect, Refusal, Reply};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::workflowservice::v1::{
    RespondWorkflowTaskCompletedRequest, TerminateWorkflowExecutionRequest,
    UpdateTaskQueueConfigRequest, UpdateWorkflowExecutionOptionsRequest,
};

const WORKFLOWS: &str = "steadfast.workflowLimits";
const ACTIVITIES: &str = "steadfast.queueConcurrency";

fn setting(key: &str, value: &Value) -> Mutation {
    let (key, value) = (key.to_owned(), Some(value.to_string()));
    Mutation::SetConfig { key, value }
}

fn limit(world: &mut World, running: u64) {
    let rules = json!({"rule": {"per": "idPrefix:/", "running": running}});
    world.call(setting(WORKFLOWS, &rules)).unwrap();
}

fn start(world: &mut World, id: &str) -> Result<Reply, Refusal> {
    let mut request = start_request();
    (request.workflow_id, request.request_id) = (id.to_owned(), id.len().to_string());
    world.call(Mutation::StartWorkflowExecution(Proto(request)))
}

fn terminate(world: &mut World, id: &str) {
    let request = TerminateWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: id.to_owned(),
            run_id: String::new(),
        }),
        ..Default::default()
    };
    let terminate = Mutation::TerminateWorkflowExecution(Proto(request));
    world.call(terminate).unwrap();
}

fn tasks(world: &World) -> usize {
    let queue = poll("q").queue;
    backlog(&world.memory, &queue, usize::MAX).unwrap().count
}

fn running(world: &World) -> Vec<String> {
    let runs = world.runs().into_iter();
    let runs = runs.filter(|run| run.workflow_task.is_some());
    runs.map(|run| run.run.id).collect()
}

fn reference(world: &World, id: &str) -> RunRef {
    let mut runs = world.runs().into_iter();
    runs.find(|run| run.run.id == id).unwrap().run
}

#[test]
fn a_start_and_an_admission_cost_the_same_behind_many_waiting_runs() {
    let costs = [10, AHEAD_MAX].map(|waiting| {
        let mut world = World::without_checks();
        limit(&mut world, 1);
        for number in 0..=waiting {
            start(&mut world, &format!("k/{number:05}")).unwrap();
        }
        start(&mut world, "k/99998").unwrap();
        let of_start = format!("{:?}", world.cost);
        start(&mut world, "k/99999").unwrap();
        let last = world.runs().into_iter().find(|run| run.run.id == "k/99999");
        let wait = wait_of(&world.memory, &last.unwrap()).unwrap().unwrap();
        assert_eq!(wait.ahead, waiting + 1);
        // The end of a long run writes more postings, so both runs are long.
        world.now = world.now.after(Span::seconds(3_600));
        terminate(&mut world, "k/00000");
        assert_eq!(tasks(&world), 1);
        (of_start, format!("{:?}", world.cost))
    });
    assert_eq!(costs[0], costs[1]);
}

#[test]
fn a_higher_limit_admits_all_keys_in_slices() {
    let mut world = World::without_checks();
    limit(&mut world, 0);
    for number in 0..900 {
        start(&mut world, &format!("{}/{number}", number % 300)).unwrap();
    }
    limit(&mut world, 2);
    let mut slices = 0;
    while world.next_due().is_some_and(|(_, at)| at <= world.now) {
        let before = tasks(&world);
        world.fire();
        assert!(tasks(&world) - before <= 128);
        world.check();
        slices += 1;
    }
    assert!(slices > 4);
    let rules = workflow_rules(&world.memory, NamespaceNumber(2)).unwrap();
    let counts = rules[0].1;
    assert_eq!((counts.running, counts.waiting), (600, 300));
    assert_eq!(tasks(&world), 600);
}

#[test]
fn long_keys_that_differ_at_their_end_have_their_own_places() {
    let mut world = World::new();
    limit(&mut world, 1);
    for end in ["a/1", "b/1", "a/2"] {
        start(&mut world, &format!("{}{end}", "é".repeat(400))).unwrap();
    }
    assert_eq!(tasks(&world), 2);
}

#[test]
fn a_poll_travels_with_the_completion_that_admits_the_next_run() {
    let mut world = World::new();
    limit(&mut world, 1);
    start(&mut world, "k/1").unwrap();
    let completion = Mutation::RespondWorkflowTaskCompleted {
        token: world.task("q").token,
        request: Proto(RespondWorkflowTaskCompletedRequest {
            commands: vec![complete_workflow()],
            ..Default::default()
        }),
    };
    assert_eq!(completion.queues(&world.memory).unwrap(), []);
    start(&mut world, "k/2").unwrap();
    assert_eq!(completion.queues(&world.memory).unwrap(), [poll("q").queue]);

    let (_, effects) = world.apply(completion, vec![poll("q")]);
    let is_assigned = |effect| matches!(effect, &Effect::TaskAssigned { .. });
    assert!(effects.iter().any(is_assigned), "{effects:?}");
    assert_eq!(tasks(&world), 0);
}

#[test]
fn a_quarantined_run_is_passed_over_and_keeps_its_turn() {
    let mut world = World::new();
    limit(&mut world, 1);
    for id in ["k/1", "k/2", "k/3", "k/4"] {
        start(&mut world, id).unwrap();
    }
    let (run, reason) = (reference(&world, "k/2"), "a bug".to_owned());
    world.call(Mutation::QuarantineRun { run, reason }).unwrap();

    terminate(&mut world, "k/1");
    assert_eq!(running(&world), ["k/3"]);
    let release = Mutation::ReleaseRun(reference(&world, "k/2"));
    world.call(release).unwrap();
    terminate(&mut world, "k/3");
    assert_eq!(running(&world), ["k/2"]);
}

#[test]
fn a_waiting_run_follows_its_new_priority() {
    let mut world = World::new();
    limit(&mut world, 1);
    for id in ["k/1", "k/2", "k/3"] {
        start(&mut world, id).unwrap();
    }
    change_priority(&mut world, "k/3", 1, "");
    terminate(&mut world, "k/1");
    assert_eq!(running(&world), ["k/3"]);
}

#[test]
fn waiting_activities_count_for_the_new_key_of_their_workflow() {
    let mut world = World::new();
    let limit = json!({"q": {"perFairnessKey": 2}});
    world.call(setting(ACTIVITIES, &limit)).unwrap();
    world.start();
    world.decide("q", (1..=5).map(activity).collect());
    change_priority(&mut world, "main", 0, "other");
    let mut poller = poll("q");
    poller.queue.kind = TaskKind::Activity;
    let claims = (0..5).map(|_| world.call(Mutation::ClaimTask(poller.clone())));
    let started = claims.filter(|reply| matches!(reply, Ok(Reply::Claimed(Some(_)))));
    assert_eq!(started.count(), 2);
}

#[test]
fn a_copy_keeps_the_places_and_the_order_of_its_source() {
    let mut source = World::new();
    limit(&mut source, 1);
    for id in ["k/1", "k/2", "k/3"] {
        start(&mut source, id).unwrap();
    }
    change_priority(&mut source, "k/3", 1, "");
    let mut target = World::new();
    limit(&mut target, 1);
    target.now = source.now;
    let steps = export::steps(&source.memory, source.now);
    let release = export::request("", "", export::RELEASE);
    // A second copy of each run replaces the first.
    for step in steps.iter().chain(&steps).chain([&release]) {
        target.import(step.clone()).unwrap();
    }
    target.pass(1);
    assert_eq!(running(&target), ["k/1"]);
    terminate(&mut target, "k/1");
    assert_eq!(running(&target), ["k/3"]);
}

fn change_priority(world: &mut World, id: &str, priority_key: i32, fairness_key: &str) {
    let mut request = UpdateWorkflowExecutionOptionsRequest {
        namespace: "default".to_owned(),
        ..Default::default()
    };
    let named = request.workflow_execution.insert(Default::default());
    id.clone_into(&mut named.workflow_id);
    let mask = request.update_mask.insert(Default::default());
    mask.paths.push("priority".to_owned());
    let options = request
        .workflow_execution_options
        .insert(Default::default());
    let priority = options.priority.insert(Default::default());
    (priority.priority_key, priority.fairness_key) = (priority_key, fairness_key.to_owned());
    let update = Mutation::UpdateWorkflowExecutionOptions(Proto(request));
    world.call(update).unwrap();
}

#[test]
fn a_descendant_shares_a_place_over_a_hundred_generations() {
    let rule = r#"{"rule":{"workflowType":"Sync","running":1}}"#;
    let mut script = format!("config {WORKFLOWS} json={rule}\nstart type=Sync queue=0\n");
    for depth in 1..=101 {
        script += &format!("poll_workflow queue={}\ncomplete_workflow\n", depth - 1);
        script += &format!("  start_child other{depth} type=Other queue={depth}\n");
        if depth >= 100 {
            script += &format!("  start_child sync{depth} type=Sync\n");
        }
        script += "deliver\n";
    }
    let (transcript, _) = crate::verbs::run("generations", &(script + "places"));
    let end = "1 run, 1 wait\n  sync101 waits for \"\" behind 0\n";
    assert!(transcript.ends_with(end), "{transcript}");
}

#[test]
fn one_rule_or_queue_too_many_is_refused() {
    for (key, most) in [(WORKFLOWS, 100), (ACTIVITIES, 1_000)] {
        let value = |count| {
            let entries = (0..count).map(|number| (format!("r{number}"), json!({"running": 1})));
            Value::Object(entries.collect())
        };
        let mut world = World::new();
        world.call(setting(key, &value(most))).unwrap();
        let refusal = world.call(setting(key, &value(most + 1))).unwrap_err();
        assert!(refusal.to_string().contains(&format!("at most {most}")));
    }
    let named = |bytes| json!({"r".repeat(bytes): {"running": 1}}).to_string();
    assert!(usable(WORKFLOWS, &named(64)).0.is_some());
    assert!(usable(WORKFLOWS, &named(65)).0.is_none());
}

#[test]
fn an_older_engine_version_refuses_a_rule_and_ignores_a_stored_one() {
    let mut world = World::of_engine_version(3);
    let set = setting(WORKFLOWS, &json!({"rule": {"running": 0}}));
    let refusal = set.admit(&world.memory).unwrap_err();
    assert!(format!("{refusal:?}").contains("needs engine version 4"));
    // An older program does not know the key, and stores any value.
    world.call(setting(ACTIVITIES, &json!(7))).unwrap();
    world.call(set).unwrap();
    start(&mut world, "runs").unwrap();
    assert_eq!(tasks(&world), 1);
}

#[test]
fn an_older_engine_version_refuses_the_limit_of_temporal_s_call() {
    let request = UpdateTaskQueueConfigRequest {
        update_queue_concurrency_limit: Some(Default::default()),
        ..Default::default()
    };
    let call = Mutation::UpdateTaskQueueConfig(Proto(request));
    let refusal = call.admit(&World::of_engine_version(3).memory);
    assert!(format!("{refusal:?}").contains("a concurrency limit needs engine version 4"));
}

#[test]
fn a_key_from_an_unknown_search_attribute_is_refused() {
    let rules = json!({"rule": {"per": "searchAttribute:Custmer", "running": 1}});
    let refusal = setting(WORKFLOWS, &rules).admit(&World::new().memory);
    assert!(format!("{refusal:?}").contains("rule.per: Custmer is no search attribute"));
}

fn any_json() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        (-1..3_i64).prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
        "(fairnessKey|idPrefix:|searchAttribute:)?\\PC{0,3}".prop_map(Value::from),
    ];
    let name = "running|waiting|per|perFairnessKey|taskQueue|workflowType|value|\\PC{0,70}";
    leaf.prop_recursive(3, 12, 3, move |inner| {
        prop_oneof![
            1 => prop::collection::vec(inner.clone(), 0..2).prop_map(Value::from),
            5 => prop::collection::vec((name, inner), 0..3).prop_map(Value::from_iter),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: prop::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::with_cases(1_000)
    })]

    #[test]
    fn any_value_is_kept_or_refused_with_a_reason(value in any_json()) {
        for key in [WORKFLOWS, ACTIVITIES] {
            let (kept, problems) = usable(key, &value.to_string());
            prop_assert!(kept.is_some() || !problems.is_empty());
            if let Some(kept) = kept {
                prop_assert_eq!(usable(key, &kept), (Some(kept), Vec::new()));
            }
        }
    }
}
