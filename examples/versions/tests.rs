//! Tests what would harm a release: an open workflow that meets code which cannot replay it.

use crate::{DAY, HOUR, MINUTE, replays};
use steadfast_examples::versions::activities::Warehouse;
use steadfast_examples::versions::workflows::{
    DEPLOYMENT, Parcel, WeighedParcel, first_version, second_version,
};
use steadfast_sdk::client::deployment::WorkerDeploymentVersionStatus as Status;
use steadfast_sdk::{History, Replayer, StartOptions, WorkflowExecutionStatus};
use steadfast_testing::TestCluster;

const QUEUE: &str = "parcels";

#[tokio::test]
async fn an_old_parcel_waits_for_its_own_version_which_then_drains() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = TestCluster::start_virtual().await.unwrap();
    let run = |build_id: &str| {
        let version = if build_id == "v1" {
            first_version
        } else {
            second_version
        };
        let warehouse = Warehouse::open(folder.path(), build_id).unwrap();
        let worker = version(cluster.worker(QUEUE)).activities(warehouse);
        cluster.run(worker.build().unwrap())
    };
    let (first, _second) = (run("v1"), run("v2"));
    let (client, deployment) = (cluster.client(), cluster.client().deployment(DEPLOYMENT));
    let start = |id| client.start(Parcel::RUN, (), StartOptions::new(id, QUEUE));
    let status = || async {
        deployment
            .describe()
            .await
            .unwrap()
            .version("v1")
            .unwrap()
            .status
    };
    cluster.advance(MINUTE).await.unwrap();
    deployment.set_current_version("v1").await.unwrap();
    let old = start("old").await.unwrap();
    cluster.advance(MINUTE).await.unwrap();

    deployment.set_current_version("v2").await.unwrap();
    first.kill();
    cluster.change_leader().await.unwrap();
    let new = start("new").await.unwrap();
    for parcel in [&old, &new] {
        parcel.signal(Parcel::PAY, ()).await.unwrap();
    }
    let steps = new.result().await.unwrap();
    assert_eq!(steps, ["packed by v2", "weighed by v2", "shipped by v2"]);
    cluster.advance(DAY).await.unwrap();
    assert_eq!(
        old.describe().await.unwrap().status(),
        WorkflowExecutionStatus::Running
    );
    assert_eq!(status().await, Status::Draining);

    let _first = run("v1");
    assert_eq!(
        old.result().await.unwrap(),
        ["packed by v1", "shipped by v1"]
    );
    cluster.advance(HOUR).await.unwrap();
    assert_eq!(status().await, Status::Drained);

    replays(&old, "versions", "first_version").await;
    let history = History::from_events(old.history().await.unwrap()).unwrap();
    let replayer = Replayer::new().workflow::<WeighedParcel>();
    assert!(
        replayer.replay(&history).await.is_err(),
        "the versions differ"
    );
}
