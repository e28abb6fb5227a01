//! Tests of keys, values and constraints.

use super::*;
use crate::tables::Limits;
use crate::time::Span;
use std::collections::BTreeMap;

#[test]
fn values_reach_the_limits() {
    let raw: BTreeMap<String, String> = [
        ("limit.historyCount.suggestContinueAsNew", "50"),
        ("history.workflowIdReuseMinimalInterval", "\"0s\""),
        ("system.enableActivityEagerExecution", "false"),
        ("frontend.somethingElse", "{\"any\": 1}"),
    ]
    .into_iter()
    .map(|(key, value)| (key.to_owned(), value.to_owned()))
    .collect();
    let limits = limits_of(&raw);
    assert_eq!(limits.history_count_suggest, 50);
    assert_eq!(limits.workflow_id_reuse_interval, Span::ZERO);
    assert!(!limits.eager_activities && limits.eager_start);
}

#[test]
fn a_value_of_another_type_is_refused() {
    assert!(check_value("limit.blobSize.error", "\"big\"").is_err());
    assert!(check_value("limit.blobSize.error", "-1").is_err());
    assert!(check_value("some.key", "{").is_err());
    assert!(check_value("some.key", "[1, 2]").is_ok());
}

#[test]
fn keys_that_nothing_reads_are_known() {
    let used = [
        "limit.blobSize.error",
        "Matching.EnableFairness",
        "worker.batcherRPS",
    ];
    assert!(used.into_iter().all(is_used));
    assert!(is_used("frontend.namespaceRPS") && is_used("history.mutationBudget"));
    assert!(!is_used("history.cacheTTL"));
}

/// Temporal reads a number in quotes as seconds.
#[test]
fn a_duration_in_quotes_needs_a_unit() {
    let key = "matching.backlogNegligibleAge";
    for accepted in ["\"10s\"", "10", "\"0\"", "\"1m30s\""] {
        assert_eq!(check_value(key, accepted), Ok(()));
    }
    let refused = check_value(key, "\"10\"").unwrap_err();
    let text = "a duration like \"10s\", or seconds, got \"10\"";
    assert_eq!(refused, format!("{key}: expected {text}"));
}

#[test]
fn an_id_length_that_no_key_can_hold_is_refused() {
    assert_eq!(check_value("limit.maxIDLength", "4000"), Ok(()));
    assert!(check_value("limit.maxIDLength", "4001").is_err());
}

#[test]
fn a_buffer_that_one_mutation_cannot_flush_is_refused() {
    let key = "history.maximumBufferedEventsBatch";
    assert_eq!(check_value(key, &BUFFERED_EVENTS_MAX.to_string()), Ok(()));
    let refused = check_value(key, "5001").unwrap_err();
    let text = "a whole number from 0 to 5000, got 5001";
    assert_eq!(refused, format!("{key}: expected {text}"));
    let key = "history.maximumBufferedEventsSizeInBytes";
    assert_eq!(check_value(key, &BUFFERED_BYTES_MAX.to_string()), Ok(()));
    assert!(check_value(key, "67108865").is_err());
}

fn resolved(key: &str, json: &str) -> Resolved {
    Resolved::new(
        &[(key.to_owned(), json.to_owned())].into(),
        &Limits::default(),
    )
}

#[test]
fn entries_apply_in_temporals_order() {
    let key = "matching.backlogNegligibleAge";
    let resolved = resolved(
        key,
        r#"[{"value": 5},
            {"value": 4, "constraints": {"Namespace": "a"}},
            {"value": 3, "constraints": {"taskqueuename": "q"}},
            {"value": 3, "constraints": {"taskQueueName": "r"}},
            {"value": 2, "constraints": {"namespace": "a", "taskQueueName": "q"}},
            {"value": 1, "constraints": {"namespace": "a", "taskQueueName": "q", "taskType": 2}}]"#,
    );
    for (namespace, queue, seconds) in [
        ("a", Some(("q", TaskKind::Activity)), 1),
        ("a", Some(("q", TaskKind::Workflow)), 2),
        ("a", Some(("r", TaskKind::Workflow)), 3),
        ("b", Some(("q", TaskKind::Activity)), 3),
        ("a", Some(("s", TaskKind::Activity)), 4),
        ("a", None, 4),
        ("b", Some(("s", TaskKind::Activity)), 5),
    ] {
        let scope = Scope { namespace, queue };
        assert_eq!(resolved.backlog_age(&scope), Span::seconds(seconds));
        assert_eq!(resolved.setting_in(key, &scope), Some(&seconds.into()));
    }
    assert_eq!(resolved.setting(key), Some(&5.into()));
}

#[test]
fn each_entry_that_cannot_apply_gets_a_warning() {
    let key = "limit.blobSize.error";
    for (entry, problem) in [
        (r#"{"value": "big"}"#, "expected a whole number"),
        (r#"{"value": 0}"#, "0 would stop"),
        (r#"{"value": 1}"#, "the same constraints"),
        (r#"{"value": 1, "constraint": {}}"#, "is unknown"),
        (
            r#"{"value": 1, "constraints": {"shardId": 1}}"#,
            "never matches",
        ),
        (r#"{"value": 1, "constraints": {"namespace": 1}}"#, "a text"),
        (
            r#"{"value": 1, "constraints": {"taskQueueName": "q"}}"#,
            "takes only",
        ),
        ("7", "expected an object"),
    ] {
        let json = format!(r#"[{{"value": 9, "constraints": {{}}}}, {entry}]"#);
        let (kept, warnings) = usable(key, &json);
        assert_eq!((kept.as_deref(), warnings.len()), (Some("9"), 1));
        assert!(warnings[0].contains(problem), "{warnings:?}");
        assert_eq!(check_entries(key, &json), Err(warnings[0].clone()));
    }
    let of_namespace = r#"[{"value": 9, "constraints": {"namespace": "a"}}]"#;
    assert_eq!(usable("limit.maxIDLength", of_namespace).0, None);
    let of_kind = r#"[{"value": true, "constraints": {"taskType": "Activity"}}]"#;
    assert_eq!(usable("matching.enableFairness", of_kind).0, None);
    assert_eq!(usable("other", "[ 1 ]"), (Some("[ 1 ]".into()), vec![]));
}

#[test]
fn each_bound_can_be_reached_and_none_exceeded() {
    for (key, most) in [
        ("frontend.searchAttributesNumberOfKeysLimit", 1_000_i64),
        ("frontend.searchAttributesSizeOfValueLimit", 65_536),
        ("frontend.searchAttributesTotalSizeLimit", 1_048_576),
        ("system.namespaceMinRetentionLocal", 3_153_600_000),
        ("history.mutationBudget", 100_000),
        ("limit.maxIDLength", 4_000),
        ("limit.endpointNameMaxLength", 1_000),
        (
            "component.nexusoperations.limit.operation.concurrency",
            2_000,
        ),
    ] {
        assert_eq!(check_entries(key, &most.to_string()), Ok(()));
        let refused = check_entries(key, &(most + 1).to_string()).unwrap_err();
        assert!(refused.contains(&most.to_string()) || refused.contains("100 years"));
    }
    for key in keys::KEYS {
        for json in ["null", "-1"] {
            assert!(check_entries(key.name, json).is_err(), "{}", key.name);
        }
        let lists = ["Addresses", "Blacklist", "Headers"];
        let is_list = lists.iter().any(|end| key.name.ends_with(end));
        assert_eq!(
            check_entries(key.name, "[]").is_ok(),
            is_list,
            "{}",
            key.name
        );
    }
}

#[test]
fn durations_are_read_as_temporal_reads_them() {
    for (json, millis) in [
        (r#""1d""#, 86_400_000),
        (r#""10""#, 10_000),
        ("1.5", 1_500),
        (r#""1m30s""#, 90_000),
    ] {
        let resolved = resolved("system.namespaceMinRetentionLocal", json);
        assert_eq!(resolved.unconstrained.retention_min, Span::millis(millis));
    }
}

#[test]
fn only_values_for_the_engine_give_a_namespace_its_own_limits() {
    let json = r#"[{"value": 9000000, "constraints": {"namespace": "a"}}]"#;
    let rates = resolved("frontend.namespaceRPS", json);
    assert!(rates.namespaces.is_empty() && rates.has_rate_limits);
    let long = resolved("limit.historyCount.error", json);
    assert_eq!(long.longest_histories.history_count_max, 9_000_000);
    assert_eq!(long.limits_in("b").plain, Limits::default());
}

/// Random text, and lists that are nearly valid.
const TEXTS: &str = concat!(
    r#".{0,30}|"[0-9.e+-]{0,12}[dhms:]?[0-9]{0,20}"|\[(\{"value":(-?[0-9]{1,3}|true|"[0-9]d"|\{\})"#,
    r#"(,"constraints":\{("(namespace|taskQueueName|taskType|shardId)":("[ab]?"|[0-3]),){0,2}"#,
    r#""Namespace":"[ab]?"\})?\},){0,4}\{"value":[0-9]\}\]"#,
);

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config {
        cases: 3_000,
        rng_seed: proptest::test_runner::RngSeed::Fixed(1),
        failure_persistence: None,
        ..Default::default()
    })]

    #[test]
    fn the_usable_part_of_any_text_is_accepted_and_means_the_same(
        key in proptest::sample::select(keys::KEYS),
        json in TEXTS,
    ) {
        let (kept, warnings) = usable(key.name, &json);
        assert!(kept.is_some() || !warnings.is_empty());
        if let Some(kept) = kept {
            assert_eq!(usable(key.name, &kept), (Some(kept.clone()), Vec::new()));
            let (whole, part) = (resolved(key.name, &json), resolved(key.name, &kept));
            assert_eq!(whole.limits_in("a"), part.limits_in("a"));
        }
    }
}
