//! Dynamic configuration for one namespace or task queue, and from a file.

use crate::workflows::requests::{activity, payloads, setting};
use crate::workflows::story::{poll, seconds, start_request};
use crate::workflows::world::World;
use steadfast_engine::proto::Proto;
use steadfast_engine::read::namespace::{self, config_file, has_rate_limits, limits_in, settings};
use steadfast_engine::{Effect, Mutation, Refusal, Reply};
use steadfast_proto::temporal::command::v1::command::Attributes as Command;
use steadfast_proto::temporal::common::v1::{Payload, RetryPolicy, SearchAttributes};
use steadfast_proto::temporal::history::v1::history_event::Attributes;
use steadfast_proto::temporal::workflowservice::v1 as wire;

const ACTIVITY_RETRY: &str = "history.defaultActivityRetryPolicy";
const POLICY: &str = r#"{"InitialIntervalInSeconds": 3, "MaximumIntervalCoefficient": 10.0,
    "BackoffCoefficient": 1.5, "MaximumAttempts": 4}"#;

fn only_in(namespace: &str, key: &str, value: impl std::fmt::Display) -> Mutation {
    let constraints = format!(r#"{{"namespace": "{namespace}"}}"#);
    setting(
        key,
        format!(r#"[{{"value": {value}, "constraints": {constraints}}}]"#),
    )
}

fn load(values: &[(&str, &str)]) -> Mutation {
    let values = values
        .iter()
        .map(|(key, json)| ((*key).into(), (*json).into()));
    Mutation::LoadConfigFile {
        values: values.collect(),
    }
}

fn start(request: wire::StartWorkflowExecutionRequest) -> Mutation {
    Mutation::StartWorkflowExecution(Proto(request))
}

fn register(world: &mut World, name: &str, retention: i64) -> Result<Reply, Refusal> {
    let request = Proto(wire::RegisterNamespaceRequest {
        namespace: name.into(),
        workflow_execution_retention_period: seconds(retention),
        ..Default::default()
    });
    world.call(Mutation::RegisterNamespace {
        request,
        id: name.into(),
    })
}

/// Starts a workflow and an activity with empty retry policies, and returns the filled ones.
fn filled_policies(world: &mut World) -> Vec<RetryPolicy> {
    let retry_policy = Some(RetryPolicy::default());
    world
        .call(start(wire::StartWorkflowExecutionRequest {
            retry_policy,
            ..start_request()
        }))
        .unwrap();
    let mut command = activity(1);
    if let Some(Command::ScheduleActivityTaskCommandAttributes(given)) = &mut command.attributes {
        given.retry_policy = None;
    }
    world.decide("q", vec![command]);
    let (events, _) = world.history(&world.newest("main").run);
    let policies = events
        .into_iter()
        .filter_map(|event| match event.attributes? {
            Attributes::WorkflowExecutionStartedEventAttributes(event) => event.retry_policy,
            Attributes::ActivityTaskScheduledEventAttributes(event) => event.retry_policy,
            _ => None,
        });
    policies.collect()
}

#[test]
fn a_limit_holds_only_in_its_namespace() {
    let mut world = World::new();
    register(&mut world, "other", 3_600).unwrap();
    world
        .call(only_in("other", "limit.blobSize.error", 10))
        .unwrap();
    for (namespace, is_accepted) in [("default", true), ("other", false)] {
        let request = wire::StartWorkflowExecutionRequest {
            namespace: namespace.into(),
            input: payloads(20),
            ..start_request()
        };
        assert_eq!(world.call(start(request)).is_ok(), is_accepted);
        assert_eq!(
            limits_in(&world.memory, namespace)
                .unwrap()
                .exceeds_blob(20),
            !is_accepted
        );
    }
    let key = "history.maximumSignalsPerExecution";
    world.call(only_in("other", key, 1)).unwrap();
    world.signal("1").unwrap();
    world.signal("2").unwrap();
    world.call(only_in("default", key, 3)).unwrap();
    world.signal("3").unwrap();
    world.signal("4").unwrap_err();
}

#[test]
fn default_retry_policies_fill_unset_fields() {
    let usual = steadfast_engine::retry::with_defaults(None);
    let own = RetryPolicy {
        initial_interval: seconds(3),
        maximum_interval: seconds(30),
        backoff_coefficient: 1.5,
        maximum_attempts: 4,
        ..RetryPolicy::default()
    };
    for (namespace, key, expected) in [
        (
            "default",
            "history.defaultWorkflowRetryPolicy",
            [&own, &usual],
        ),
        ("default", ACTIVITY_RETRY, [&usual, &own]),
        ("other", ACTIVITY_RETRY, [&usual, &usual]),
    ] {
        let mut world = World::new();
        world.call(only_in(namespace, key, POLICY)).unwrap();
        assert_eq!(filled_policies(&mut world), expected.map(Clone::clone));
    }
}

#[test]
fn search_attributes_have_the_limits_of_their_namespace() {
    let name = "TemporalScheduledById";
    let value = Payload {
        metadata: [("encoding".to_owned(), "json/plain".into())].into(),
        data: format!("{:?}", "x".repeat(98)).into(),
        ..Payload::default()
    };
    for (key, needed) in [
        ("frontend.searchAttributesNumberOfKeysLimit", 1),
        ("frontend.searchAttributesSizeOfValueLimit", 100),
        ("frontend.searchAttributesTotalSizeLimit", 100 + name.len()),
    ] {
        let mut world = World::new();
        for limit in [needed - 1, needed] {
            world.call(only_in("default", key, limit)).unwrap();
            let indexed_fields = [(name.to_owned(), value.clone())].into();
            let search_attributes = Some(SearchAttributes { indexed_fields });
            let request = wire::StartWorkflowExecutionRequest {
                search_attributes,
                ..start_request()
            };
            assert_eq!(world.call(start(request)).is_ok(), limit == needed, "{key}");
        }
    }
}

#[test]
fn the_minimum_retention_can_be_set() {
    let (mut world, key) = (World::new(), "system.namespaceMinRetentionLocal");
    world.call(setting(key, r#""1d""#)).unwrap();
    register(&mut world, "a", 86_399).unwrap_err();
    register(&mut world, "a", 86_400).unwrap();
    world.call(setting(key, 0)).unwrap();
    register(&mut world, "b", 0).unwrap_err();
    register(&mut world, "b", 1).unwrap();
}

#[test]
fn a_queue_has_its_own_negligible_age() {
    for (queue, overtakes) in [("q", true), ("other", false)] {
        let mut world = World::new();
        let json = format!(r#"[{{"value": "1d", "constraints": {{"taskQueueName": "{queue}"}}}}]"#);
        world
            .call(setting("matching.backlogNegligibleAge", json))
            .unwrap();
        world.start_id("old");
        world.pass(60);
        let (_, effects) = world.apply(start(start_request()), vec![poll("q")]);
        let is_queued = effects
            .iter()
            .any(|effect| matches!(effect, Effect::TaskQueued { .. }));
        assert_eq!(is_queued, !overtakes);
    }
}

#[test]
fn older_versions_store_new_keys_without_an_effect() {
    let mut world = World::of_engine_version(2);
    world
        .call(only_in("default", ACTIVITY_RETRY, POLICY))
        .unwrap();
    world
        .call(setting("system.namespaceMinRetentionLocal", 1))
        .unwrap();
    world.call(setting("frontend.rps", r#""invalid""#)).unwrap();
    world.call(setting("frontend.namespaceRPS", 5)).unwrap();
    world
        .call(only_in("default", "limit.blobSize.error", 10))
        .unwrap_err();
    world.call(load(&[("a", "1")])).unwrap_err();
    register(&mut world, "a", 1).unwrap_err();
    assert_eq!(filled_policies(&mut world)[1].maximum_attempts, 0);
    assert!(!has_rate_limits(&world.memory).unwrap());
    world.call(Mutation::RaiseEngineVersion(3)).unwrap();
    register(&mut world, "a", 1).unwrap();
    assert!(has_rate_limits(&world.memory).unwrap());
}

#[test]
fn a_value_that_was_set_holds_until_the_file_changes_its_key() {
    let mut world = World::new();
    world
        .call(load(&[("a", "1"), ("b", "1"), ("c", "1")]))
        .unwrap();
    for key in ["A", "b", "c", "d"] {
        world.call(setting(key, 7)).unwrap();
    }
    world.call(load(&[("A", "1"), ("b", "2")])).unwrap();
    let value = |key| namespace::setting(&world.memory, key).unwrap()?.as_u64();
    assert_eq!(
        ["a", "b", "c", "d"].map(value),
        [Some(7), Some(2), None, Some(7)]
    );
    let file = [("A".into(), "1".into()), ("b".into(), "2".into())].into();
    assert_eq!(config_file(&world.memory).unwrap(), file);
}

#[test]
fn a_file_beyond_a_limit_changes_nothing() {
    let mut world = World::new();
    let keys = |count: usize| Mutation::LoadConfigFile {
        values: (0..count)
            .map(|key| (key.to_string(), "1".into()))
            .collect(),
    };
    let large = format!("{:?}", "x".repeat(1024 * 1024));
    for file in [
        load(&[("a", "1"), ("frontend.rps", "-1")]),
        load(&[("a", &large)]),
        keys(1_001),
    ] {
        world.call(file).unwrap_err();
        assert!(settings(&world.memory).unwrap().is_empty());
        assert!(config_file(&world.memory).unwrap().is_empty());
    }
    world.call(keys(1_000)).unwrap();
}
