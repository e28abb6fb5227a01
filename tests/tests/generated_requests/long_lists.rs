//! Long lists that meet large objects. The generator seldom draws both at once.

use crate::generated_requests::aftermath::describe;
use crate::generated_requests::nodes::Nodes;
use crate::generated_requests::rpc::Stop;
use crate::generated_requests::scene::{self, Scene, cancel_activity, command};
use prost::Message;
use steadfast_proto::temporal::command::v1::ModifyWorkflowPropertiesCommandAttributes as Modify;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::common::v1::{Memo, Payload};
use steadfast_proto::temporal::enums::v1::{CommandType, EventType};
use steadfast_proto::temporal::workflowservice::v1 as wire;

async fn start() -> (Nodes, Scene) {
    let nodes = Nodes::start(1, Some(2)).await;
    let caller = nodes.callers().await.remove(0);
    scene::create_shared_namespace(&caller).await.unwrap();
    let mut scene = Scene::new(&caller, "w", 1);
    scene.create_workflow().await.unwrap();
    (nodes, scene)
}

fn assert_refused<T>(result: Result<T, Stop>, text: &str) {
    let stop = result.err();
    assert!(
        matches!(&stop, Some(Stop::Refused(status)) if status.message().contains(text)),
        "{stop:?}"
    );
}

#[tokio::test]
async fn many_paused_activities_are_cancelled_with_little_work() {
    let (nodes, mut scene) = start().await;
    scene.send("RespondActivityTaskCompleted").await.unwrap();
    let many = (0..1_300)
        .map(|number| scene.activity(&format!("a{number}"), false))
        .collect();
    scene.complete_and_hold(many, Vec::new()).await.unwrap();
    let by_type = wire::PauseActivityRequest {
        activity: Some(wire::pause_activity_request::Activity::Type("w".to_owned())),
        ..Default::default()
    };
    scene.call::<()>("PauseActivity", by_type).await.unwrap();
    let events = crate::generated_requests::aftermath::history(&mut scene)
        .await
        .unwrap();
    let pending = events
        .iter()
        .filter(|event| event.event_type() == EventType::ActivityTaskScheduled)
        .skip(1);
    // A second request finds its activity only among the buffered events.
    let twice = pending.flat_map(|event| [event.event_id; 2]);
    let cancels: Vec<_> = twice.map(cancel_activity).collect();
    for (cancels, left) in [(&cancels[6..], 3), (&cancels[..6], 0)] {
        scene
            .complete_and_hold(cancels.to_vec(), Vec::new())
            .await
            .unwrap();
        let described = describe(&mut scene).await.unwrap();
        assert_eq!(described.pending_activities.len(), left);
        let attributes = described
            .workflow_execution_info
            .unwrap()
            .search_attributes
            .unwrap();
        assert_eq!(
            attributes.indexed_fields.contains_key("TemporalPauseInfo"),
            left > 0
        );
    }
    nodes.assert_sound().await;
}

#[tokio::test]
async fn many_changes_of_a_memo_add_up_to_its_limit() {
    let (_nodes, mut scene) = start().await;
    let change = |key: usize, bytes: usize| {
        let payload = Payload {
            data: vec![b'x'; bytes].into(),
            ..Default::default()
        };
        let upserted_memo = Some(Memo {
            fields: [(key.to_string(), payload)].into(),
        });
        let attributes =
            Attributes::ModifyWorkflowPropertiesCommandAttributes(Modify { upserted_memo });
        command(CommandType::ModifyWorkflowProperties, attributes)
    };
    let mut changes: Vec<_> = (0..20_000).map(|key| change(key, 1)).collect();
    // A value that is replaced or removed does not count.
    changes.extend(
        [(0, 1 << 20), (0, 1 << 20), (0, 0), (1, 1 << 20)].map(|(key, bytes)| change(key, bytes)),
    );
    scene.complete_and_hold(changes, Vec::new()).await.unwrap();
    let over = vec![change(2, 1 << 19), change(3, 1 << 19)];
    assert_refused(
        scene.complete_and_hold(over, Vec::new()).await,
        "Memo exceeds size limit",
    );
}

#[tokio::test]
async fn a_long_list_is_refused_and_a_long_answer_has_pages() {
    let (_nodes, mut scene) = start().await;
    let weights = wire::UpdateTaskQueueConfigRequest {
        unset_fairness_weight_overrides: vec!["key".to_owned(); 30_000],
        ..Default::default()
    };
    assert_refused(
        scene.call::<()>("UpdateTaskQueueConfig", weights).await,
        "limit of 1000 elements",
    );
    for number in 0..45 {
        let large = wire::RegisterNamespaceRequest {
            namespace: number.to_string(),
            description: "x".repeat(100_000),
            ..Default::default()
        };
        scene.call::<()>("RegisterNamespace", large).await.unwrap();
    }
    let (mut request, mut listed) = (wire::ListNamespacesRequest::default(), 0);
    for _ in 0..2 {
        let page: wire::ListNamespacesResponse =
            scene.call("ListNamespaces", request.clone()).await.unwrap();
        assert!(page.encoded_len() < 4 << 20);
        listed += page
            .namespaces
            .iter()
            .filter(|found| found.encoded_len() > 100_000)
            .count();
        request.next_page_token = page.next_page_token;
    }
    assert_eq!(listed, 45);
}
