//! The limits and the readers of the rules for retention and notifications, and older engine versions.

use crate::workflows::export;
use crate::workflows::story::complete_workflow;
use crate::workflows::world::World;
use proptest::prelude::*;
use serde_json::{Map, Value, json};
use steadfast_engine::id::NamespaceNumber;
use steadfast_engine::limits::usable;
use steadfast_engine::notification::{self, ENDED_MAX, KEY, NotificationEnd};
use steadfast_engine::read::target::current_run;
use steadfast_engine::tables::NotificationRuleRef;
use steadfast_engine::time::Span;
use steadfast_engine::{Mutation, Refusal};

const RETENTION: &str = "steadfast.retention";

fn problem(key: &str, value: &Value) -> Option<String> {
    usable(key, &value.to_string()).1.pop()
}

fn numbered(count: usize, value: &Value) -> Value {
    let fields = (0..count).map(|number| (format!("n{number:04}"), value.clone()));
    Value::Object(fields.collect())
}

#[test]
fn one_rule_type_or_byte_too_many_is_refused() {
    let rules = |count| problem(KEY, &numbered(count, &json!({"url": "https://a.invalid"})));
    assert_eq!(rules(8), None);
    assert!(rules(9).unwrap().contains("n0008: at most 8"));
    let url = |bytes: usize| json!({"a": {"url": format!("{:a<bytes$}", "https://")}});
    assert_eq!(problem(KEY, &url(4_096)), None);
    assert!(problem(KEY, &url(4_097)).unwrap().contains("a.url: "));
    let types = |count| json!({"type": numbered(count, &json!({"Failed": "1h"}))});
    assert_eq!(problem(RETENTION, &types(1_000)), None);
    let refused = problem(RETENTION, &types(1_001)).unwrap();
    assert!(refused.contains("type.n1000: at most 1000"), "{refused}");
}

#[test]
fn one_notification_too_many_is_not_ended() {
    let mut world = World::new();
    let mut end = |count: usize| {
        let (namespace, name) = (NamespaceNumber(2), "a".to_owned());
        let mutation = Mutation::EndNotifications {
            rule: NotificationRuleRef { namespace, name },
            sequences: (0..count as u64).collect(),
            end: NotificationEnd::Sent,
        };
        world.apply(mutation, Vec::new()).0
    };
    assert!(matches!(end(ENDED_MAX), Err(Refusal::NotFound(_))));
    assert!(matches!(
        end(ENDED_MAX + 1),
        Err(Refusal::InvalidArgument(_))
    ));
}

#[test]
fn engine_version_3_refuses_the_rules() {
    let world = World::of_engine_version(3);
    for key in [KEY, RETENTION] {
        let (key, value) = (key.to_owned(), Some("{}".to_owned()));
        let set = Mutation::SetConfig { key, value };
        assert!(set.admit(&world.memory).is_err());
    }
}

#[test]
fn a_value_is_checked_for_each_namespace_that_gets_it() {
    let world = World::new();
    let namespaces = |value: Value| {
        let all = notification::receivers_of_value(&world.memory, KEY, &value.to_string());
        Vec::from_iter(all.unwrap().into_iter().map(|it| it.namespace))
    };
    let rule = |host: &str| json!({"a": {"url": format!("https://{host}.invalid")}});
    let only = |name: &str| json!({"value": rule(name), "constraints": {"namespace": name}});
    assert_eq!(namespaces(rule("a")), ["default"]);
    assert_eq!(namespaces(json!([only("shop")])), ["shop"]);
    let both = json!([only("default"), {"value": rule("a")}]);
    assert_eq!(namespaces(both), ["", "default"]);
}

#[test]
fn a_rule_only_extends_the_retention_of_a_copy_and_a_replaced_copy_is_not_current() {
    let mut source = World::new();
    source.start();
    source.decide("q", vec![complete_workflow()]);
    let closed_at = source.newest("main").close.unwrap().at;
    for (retention, hours, is_replaced) in [("1h", 24, false), ("30h", 30, true)] {
        let mut target = World::new();
        let rules = json!({"status": {"Completed": retention}}).to_string();
        let alerts = json!({"a": {"url": "https://a.invalid"}}).to_string();
        for (key, value) in [(RETENTION, rules), (KEY, alerts)] {
            let (key, value) = (key.to_owned(), Some(value));
            target.call(Mutation::SetConfig { key, value }).unwrap();
        }
        for mut step in export::steps(&source.memory, source.now) {
            step.is_replaced = is_replaced;
            target.import(step).unwrap();
        }
        let (_, deletion_at) = target.next_due().unwrap();
        assert_eq!(deletion_at, closed_at.after(Span::seconds(hours * 3_600)));
        let current = current_run(&target.memory, NamespaceNumber(2), "main").unwrap();
        assert_eq!((target.runs().len(), current.is_none()), (1, is_replaced));
        assert_eq!(notification::backlogs(&target.memory).count(), 0);
    }
}

/// JSON of the words that the rules know, and of random text.
fn value() -> impl Strategy<Value = Value> {
    let word = "(status|type|url|eachRun|workflowType|Failed|Completed|ContinuedAsNew|\\PC{0,5})";
    let text = "(Failed|ContinuedAsNew|https?://\\PC{0,5}|-?[0-9]{1,20}[hdms]?|\\PC{0,5})";
    let leaf = prop_oneof![
        text.prop_map(Value::from),
        any::<bool>().prop_map(Value::from),
        any::<f64>().prop_map(Value::from),
    ];
    leaf.prop_recursive(3, 12, 3, move |inner| {
        prop_oneof![
            1 => prop::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
            4 => prop::collection::vec((word, inner), 0..3)
                .prop_map(|fields| Value::Object(Map::from_iter(fields))),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: prop::test_runner::RngSeed::Fixed(1),
        ..ProptestConfig::default()
    })]

    #[test]
    fn any_rule_is_read_or_refused_with_its_field(value in value()) {
        if let Some(refused) = problem(KEY, &json!({"a": value})) {
            prop_assert!(refused.starts_with("steadfast.notifications: a"), "{refused}");
        } else {
            prop_assert!(value["url"].as_str().is_some_and(|url| url.starts_with("http")));
        }
        for field in ["status", "type"] {
            let refused = problem(RETENTION, &json!({field: value}));
            let start = format!("{RETENTION}: {field}");
            prop_assert!(refused.as_ref().map_or(value.is_object(), |it| it.starts_with(&start)));
        }
    }
}
