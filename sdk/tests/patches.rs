//! Replays histories with patches that other SDKs or other versions of this one wrote.

use steadfast_sdk::workflow::{deprecate_patch, patched, wait_condition};
use steadfast_sdk::{History, Replayer, Result, workflow};

/// Returns the history of a workflow with these events between its first task and its end.
fn history(between: &[&str]) -> History {
    let mut events = vec![
        r#""eventType": "EVENT_TYPE_WORKFLOW_EXECUTION_STARTED",
           "workflowExecutionStartedEventAttributes": {"workflowType": {"name": "Lanes"}}"#,
        r#""eventType": "EVENT_TYPE_WORKFLOW_TASK_SCHEDULED",
           "workflowTaskScheduledEventAttributes": {}"#,
        r#""eventType": "EVENT_TYPE_WORKFLOW_TASK_STARTED",
           "workflowTaskStartedEventAttributes": {}"#,
        r#""eventType": "EVENT_TYPE_WORKFLOW_TASK_COMPLETED",
           "workflowTaskCompletedEventAttributes": {}"#,
    ];
    events.extend(between);
    events.push(
        r#""eventType": "EVENT_TYPE_WORKFLOW_EXECUTION_COMPLETED",
           "workflowExecutionCompletedEventAttributes": {}"#,
    );
    let numbered = events.iter().enumerate();
    let numbered =
        numbered.map(|(index, event)| format!(r#"{{"eventId": "{}", {event}}}"#, index + 1));
    History::from_json(&format!("[{}]", numbered.collect::<Vec<_>>().join(","))).unwrap()
}

/// `{"id":"lane","deprecated":true}`
const DEPRECATED: &str = r#""eventType": "EVENT_TYPE_MARKER_RECORDED",
    "markerRecordedEventAttributes": {"markerName": "core_patch", "details": {"patch-data":
        {"payloads": [{"metadata": {"encoding": "anNvbi9wbGFpbg=="},
        "data": "eyJpZCI6ImxhbmUiLCJkZXByZWNhdGVkIjp0cnVlfQ=="}]}}}"#;
/// `{"id":"lane","deprecated":false}`
const PATCHED: &str = r#""eventType": "EVENT_TYPE_MARKER_RECORDED",
    "markerRecordedEventAttributes": {"markerName": "core_patch", "details": {"patch-data":
        {"payloads": [{"metadata": {"encoding": "anNvbi9wbGFpbg=="},
        "data": "eyJpZCI6ImxhbmUiLCJkZXByZWNhdGVkIjpmYWxzZX0="}]}}}"#;
/// `["lane"]`
const LISTED: &str = r#""eventType": "EVENT_TYPE_UPSERT_WORKFLOW_SEARCH_ATTRIBUTES",
    "upsertWorkflowSearchAttributesEventAttributes": {"searchAttributes": {"indexedFields":
        {"TemporalChangeVersion": {"metadata": {"encoding": "anNvbi9wbGFpbg=="},
        "data": "WyJsYW5lIl0="}}}}"#;

#[workflow(name = "Lanes")]
async fn asks() -> Result<()> {
    patched("lane");
    Ok(())
}

#[workflow(name = "Lanes")]
async fn deprecates() -> Result<()> {
    deprecate_patch("lane");
    Ok(())
}

/// Uses two patches, of which the history has at most one.
#[workflow(name = "Lanes")]
async fn deprecates_and_asks() -> Result<()> {
    deprecate_patch("road");
    patched("lane");
    Ok(())
}

#[workflow(name = "Lanes")]
async fn deprecates_and_waits() -> Result<()> {
    deprecate_patch("lane");
    wait_condition(|| false).await
}

#[workflow(name = "Lanes")]
async fn forgets() -> Result<()> {
    Ok(())
}

/// Old versions of this SDK do not list deprecated patches. Old versions of other SDKs list no patches.
#[tokio::test]
async fn the_list_of_patches_may_be_there_or_not() {
    for events in [&[DEPRECATED][..], &[DEPRECATED, LISTED]] {
        let history = history(events);
        let replayer = Replayer::new().workflow::<Deprecates>();
        replayer.replay(&history).await.unwrap();
        let replayer = Replayer::new().workflow::<Forgets>();
        replayer.replay(&history).await.unwrap();
    }
    for events in [&[PATCHED][..], &[PATCHED, LISTED]] {
        let history = history(events);
        let replayer = Replayer::new().workflow::<Asks>();
        replayer.replay(&history).await.unwrap();
        let replayer = Replayer::new().workflow::<Deprecates>();
        replayer.replay(&history).await.unwrap();
    }
}

#[tokio::test]
async fn a_patch_that_the_code_forgets_too_early_is_told() {
    let forgets = Replayer::new().workflow::<Forgets>();
    let replayed = forgets.replay(&history(&[PATCHED, LISTED])).await;
    let error = replayed.unwrap_err().to_string();
    assert!(
        error.contains("event 5") && error.contains("lane"),
        "{error}"
    );
}

/// A patch can be deprecated without a version that calls `patched`. Then older runs have no marker of it.
#[tokio::test]
async fn runs_of_before_a_patch_go_on_when_it_is_deprecated() {
    let replayer = || Replayer::new().workflow::<Deprecates>();
    replayer().replay(&history(&[])).await.unwrap();
    // The history can also end earlier, while the workflow waits.
    let mut events = history(&[]).events;
    events.pop();
    let waits = History::from_events(events).unwrap();
    let waiting = Replayer::new().workflow::<DeprecatesAndWaits>();
    waiting.replay(&waits).await.unwrap();
    let replayer = || Replayer::new().workflow::<DeprecatesAndAsks>();
    replayer().replay(&history(&[])).await.unwrap();
    replayer().replay(&history(&[PATCHED])).await.unwrap();
    let listed = history(&[PATCHED, LISTED]);
    replayer().replay(&listed).await.unwrap();
}
