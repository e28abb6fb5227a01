//! A stored worker deployment: a workflow is pinned to version 1, 2 is current, and 3 is ramping.

use super::journey::{Journey, Workers, result_of};
use super::objects::until;
use super::record::start_with;
use std::collections::BTreeSet;
use steadfast_sdk::client::deployment::WorkerDeploymentVersionStatus as Status;
use steadfast_sdk::{Client, StartOptions, VersioningBehavior, Worker};

/// The name of the deployment and of its queue.
const SHOP: &str = "shop";
const PINNED: &str = "pinned";
const RAMP_PERCENT: f32 = 50.0;

fn serve(client: &Client, build_ids: &[&str]) -> Workers {
    Workers::start(build_ids.iter().map(|build_id| {
        let worker = Worker::builder(client, SHOP).workflow::<Journey>();
        let worker = worker.deployment(SHOP, *build_id, VersioningBehavior::Pinned);
        worker.build().unwrap()
    }))
}

/// Returns the version that has completed the last task of a workflow.
async fn version_of(client: &Client, id: &str) -> Option<String> {
    let run = client.workflow::<Journey, Vec<String>>(id);
    let versioning = run.describe().await.unwrap().raw().versioning_info.clone();
    Some(versioning?.deployment_version?.build_id)
}

pub(super) async fn create(client: &Client) {
    let workers = serve(client, &["1", "2", "3"]);
    let shop = client.deployment(SHOP).ignore_missing_task_queues();
    let have_polled = async || shop.describe().await.is_ok_and(|it| it.versions.len() == 3);
    until("all versions have polled", have_polled).await;
    shop.set_current_version("1").await.unwrap();
    start_with(client, StartOptions::new(PINNED, SHOP), &["wait"]).await;
    let is_pinned = async || version_of(client, PINNED).await.is_some();
    until("the workflow is pinned", is_pinned).await;
    shop.set_current_version("2").await.unwrap();
    shop.set_ramping_version("3", RAMP_PERCENT).await.unwrap();
    workers.stop().await;
    // The task of this signal waits for a worker of version 1.
    let pinned = client.workflow::<Journey, Vec<String>>(PINNED);
    pinned.signal(Journey::GO, ()).await.unwrap();
}

/// Checks that new workflows reach the versions 2 and 3, and the pinned one only version 1.
pub(super) async fn finish(client: &Client) {
    let shop = client.deployment(SHOP).describe().await.unwrap();
    let statuses = ["1", "2", "3"].map(|build_id| shop.version(build_id).unwrap().status);
    assert_eq!(
        statuses,
        [Status::Draining, Status::Current, Status::Ramping]
    );
    assert_eq!(shop.ramping_percentage, RAMP_PERCENT);
    let newer = serve(client, &["2", "3"]);
    let (mut reached, mut started) = (BTreeSet::new(), 0);
    let reach_two = async || {
        started += 1;
        let id = format!("routed-{started}");
        start_with(client, StartOptions::new(&id, SHOP), &[]).await;
        result_of(client, &id).await;
        reached.insert(version_of(client, &id).await.unwrap());
        reached.len() == 2
    };
    until("new workflows reach two versions", reach_two).await;
    assert_eq!(Vec::from_iter(reached), ["2", "3"]);
    let pinned = client.workflow::<Journey, Vec<String>>(PINNED);
    assert_eq!(pinned.describe().await.unwrap().close_time(), None);
    let own = serve(client, &["1"]);
    assert_eq!(result_of(client, PINNED).await, ["went"]);
    assert_eq!(version_of(client, PINNED).await.unwrap(), "1");
    tokio::join!(newer.stop(), own.stop());
}
