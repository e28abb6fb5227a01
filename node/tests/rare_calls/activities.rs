//! Descriptions of standalone activities.

use super::{Client, connect, queue, with_headers};
use crate::parts::options::options;
use steadfast::node::Node;
use steadfast_engine::read::visibility::keyword_payload;
use steadfast_engine::time::Span;
use steadfast_proto::temporal::common::v1::{ActivityType, Payloads};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::Code;

const INPUT_BYTES: usize = 10_000;

/// Returns the request that describes the new activity.
async fn start(
    client: &mut Client,
    id: &str,
    delay: Span,
) -> wire::DescribeActivityExecutionRequest {
    let payloads = vec![keyword_payload(&"x".repeat(INPUT_BYTES))];
    let request = wire::StartActivityExecutionRequest {
        namespace: "default".into(),
        activity_id: id.into(),
        activity_type: Some(ActivityType { name: "A".into() }),
        task_queue: queue(),
        input: Some(Payloads { payloads }),
        start_to_close_timeout: Some(Span::seconds(600).to_proto()),
        start_delay: Some(delay.to_proto()),
        ..Default::default()
    };
    let started = client.start_activity_execution(request).await.unwrap();
    wire::DescribeActivityExecutionRequest {
        namespace: "default".into(),
        activity_id: id.into(),
        run_id: started.into_inner().run_id,
        ..Default::default()
    }
}

#[tokio::test]
async fn a_description_has_the_size_the_sdk_and_the_end_of_the_start_delay() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut client = connect(&node).await;
    let late = start(&mut client, "late", Span::seconds(600)).await;
    let late = client.describe_activity_execution(late).await.unwrap();
    let late = late.into_inner().info.unwrap();
    let (next, scheduled) = (late.next_attempt_schedule_time, late.schedule_time);
    assert_eq!(next.unwrap().seconds - scheduled.unwrap().seconds, 600);

    let describe = start(&mut client, "now", Span::ZERO).await;
    let poll = wire::PollActivityTaskQueueRequest {
        namespace: "default".into(),
        task_queue: queue(),
        ..Default::default()
    };
    let headers = [("client-name", "temporal-go"), ("client-version", "1.40.0")];
    client
        .poll_activity_task_queue(with_headers(poll, &headers))
        .await
        .unwrap();
    let info = client.describe_activity_execution(describe).await.unwrap();
    let info = info.into_inner().info.unwrap();
    assert_eq!(
        (&*info.sdk_name, &*info.sdk_version),
        ("temporal-go", "1.40.0")
    );
    let size = usize::try_from(info.state_size_bytes).unwrap();
    assert!((INPUT_BYTES..INPUT_BYTES + 1_000).contains(&size), "{size}");
    node.stop().await;
}

#[tokio::test]
async fn the_long_poll_token_of_another_activity_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let node = Node::start(options(dir.path())).await.unwrap();
    let mut client = connect(&node).await;
    let other = start(&mut client, "other", Span::ZERO).await;
    let other = client.describe_activity_execution(other).await.unwrap();
    let mut describe = start(&mut client, "own", Span::ZERO).await;
    describe.long_poll_token = other.into_inner().long_poll_token;
    let refused = client.describe_activity_execution(describe).await;
    assert_eq!(refused.unwrap_err().code(), Code::InvalidArgument);
    node.stop().await;
}
