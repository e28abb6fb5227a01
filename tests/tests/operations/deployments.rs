//! Versions of a worker deployment come and go, also while the leader changes.

use super::{LIMIT, applied};
use std::time::Duration;
use steadfast_proto::temporal::deployment::v1::{WorkerDeploymentOptions, WorkerDeploymentVersion};
use steadfast_proto::temporal::enums::v1::{
    WorkerDeploymentVersionStatus as Status, WorkerVersioningMode,
};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::{Error, wait_for};
use tokio::task::JoinSet;
use tonic::{Code, Request};

type Service = wire::workflow_service_client::WorkflowServiceClient<tonic::transport::Channel>;

const SETTINGS: [&str; 3] = [
    "--dynamic-config-value=matching.maxVersionsInDeployment=2",
    "--dynamic-config-value=matching.PollerHistoryTTL=0.1",
    "--dynamic-config-value=matching.wv.VersionDrainageStatusVisibilityGracePeriod=0.1",
];
/// The server answers the shortest poll after a second.
const SHORT: Duration = Duration::from_secs(2);

async fn poll(mut service: Service, build_id: &str, limit: Duration) -> Result<(), tonic::Status> {
    let mut request = Request::new(wire::PollWorkflowTaskQueueRequest {
        namespace: "default".to_owned(),
        task_queue: Some(TaskQueue {
            name: "orders".to_owned(),
            ..Default::default()
        }),
        deployment_options: Some(WorkerDeploymentOptions {
            deployment_name: "shop".to_owned(),
            build_id: build_id.to_owned(),
            worker_versioning_mode: WorkerVersioningMode::Versioned.into(),
        }),
        ..Default::default()
    });
    request.set_timeout(limit);
    service.poll_workflow_task_queue(request).await.map(drop)
}

async fn set_current(service: &mut Service, build_id: &str) -> Result<(), tonic::Status> {
    let request = wire::SetWorkerDeploymentCurrentVersionRequest {
        namespace: "default".to_owned(),
        deployment_name: "shop".to_owned(),
        build_id: build_id.to_owned(),
        ..Default::default()
    };
    service
        .set_worker_deployment_current_version(request)
        .await
        .map(drop)
}

async fn delete(mut service: Service, build_id: &str) -> Result<(), tonic::Status> {
    let request = wire::DeleteWorkerDeploymentVersionRequest {
        namespace: "default".to_owned(),
        deployment_version: Some(WorkerDeploymentVersion {
            deployment_name: "shop".to_owned(),
            build_id: build_id.to_owned(),
        }),
        ..Default::default()
    };
    service
        .delete_worker_deployment_version(request)
        .await
        .map(drop)
}

/// Waits until the deployment has these versions, the newest first.
async fn expect(service: &Service, expected: &[(&str, Status)]) -> Result<(), Error> {
    wait_for(LIMIT, async || {
        let request = wire::DescribeWorkerDeploymentRequest {
            namespace: "default".to_owned(),
            deployment_name: "shop".to_owned(),
        };
        let found = service.clone().describe_worker_deployment(request).await;
        let found = found.map_err(|status| Error::TimedOut(status.to_string()))?;
        let versions = found
            .into_inner()
            .worker_deployment_info
            .unwrap()
            .version_summaries;
        let shown = versions.iter().map(|it| {
            (
                &*it.deployment_version.as_ref().unwrap().build_id,
                it.status(),
            )
        });
        match shown.eq(expected.iter().copied()) {
            true => Ok(()),
            false => Err(Error::TimedOut(format!("{versions:#?}"))),
        }
    })
    .await
}

#[tokio::test]
async fn drained_versions_make_room_but_a_new_leader_deletes_none_with_pollers() -> Result<(), Error>
{
    let mut cluster = Cluster::start_with(3, &SETTINGS).await?;
    let leader = cluster.leader().await?;
    let mut service = cluster.service(leader % 3 + 1).await?;
    for build_id in ["1", "2"] {
        poll(service.clone(), build_id, SHORT).await?;
        set_current(&mut service, build_id).await?;
    }
    expect(&service, &[("2", Status::Current), ("1", Status::Drained)]).await?;

    // Polls of a known version cost no entries. The leader may add a few of its own.
    let (before, mut polls) = (applied(&cluster, leader).await?, JoinSet::new());
    for _ in 0..50 {
        polls.spawn(poll(service.clone(), "2", SHORT));
    }
    polls
        .join_all()
        .await
        .into_iter()
        .try_for_each(|polled| polled)?;
    assert!(applied(&cluster, leader).await? <= before + 1);

    let waiting = tokio::spawn(poll(service.clone(), "3", LIMIT));
    expect(&service, &[("3", Status::Inactive), ("2", Status::Current)]).await?;
    let refusal = poll(service.clone(), "4", SHORT).await.unwrap_err();
    assert_eq!(refusal.code(), Code::ResourceExhausted, "{refusal}");

    // The worker of version 3 has not found the new leader yet.
    waiting.abort();
    cluster.kill(leader)?;
    expect(&service, &[("3", Status::Inactive), ("2", Status::Current)]).await?;
    let refusal = delete(service.clone(), "3").await.unwrap_err();
    assert!(refusal.message().contains("active pollers"), "{refusal}");
    Ok(())
}
