//! Tests two versions of a worker deployment side by side.

use crate::sdk_worker::server::{Server, until};
use std::time::Duration;
use steadfast_sdk::client::VersioningOverride;
use steadfast_sdk::client::deployment::{DeploymentHandle, WorkerDeploymentVersionStatus};
use steadfast_sdk::worker::WorkerError;
use steadfast_sdk::workflow::{self as wf, ContinueAsNewOptions, NextVersion, Shared};
use steadfast_sdk::{
    Activity, Result, StartOptions, VersioningBehavior, Worker, WorkflowHandle, workflow,
};

/// Returns the build id of the worker that runs it.
const BUILD: Activity<(), String> = Activity::named("build");

async fn build() -> Result<String> {
    let call = wf::activity(BUILD, ());
    call.start_to_close(Duration::from_secs(10)).await
}

/// Pinned by the worker's default.
#[derive(Default)]
struct Stays {
    upgrades: bool,
}

#[workflow]
impl Stays {
    #[run]
    async fn run(state: Shared<Self>) -> Result<()> {
        state.wait_until(|state| state.upgrades).await?;
        wf::wait_condition(wf::all_handlers_finished).await?;
        wf::continue_as_new_onto(NextVersion::Target, (), ContinueAsNewOptions::default())
    }

    #[update]
    async fn look(_state: Shared<Self>) -> Result<(String, bool)> {
        Ok((build().await?, wf::target_version_changed()))
    }

    #[signal]
    fn upgrade(&mut self) {
        self.upgrades = true;
    }
}

/// Auto-upgrade by its registration.
#[derive(Default)]
struct Moves;

#[workflow]
impl Moves {
    #[run]
    async fn run(state: Shared<Self>) -> Result<()> {
        state.wait_until(|_| false).await
    }

    #[update]
    async fn look(_state: Shared<Self>) -> Result<String> {
        build().await
    }
}

/// Returns the version that runs it.
#[workflow]
async fn which() -> Result<String> {
    build().await
}

/// Returns the versions of a plain child, and of one that follows the routing.
#[workflow]
async fn parent() -> Result<(String, String)> {
    let free = wf::child(Which::RUN, ()).versioning_override(VersioningOverride::AutoUpgrade);
    wf::try_join!(wf::child(Which::RUN, ()), free)
}

/// Starts workers of the versions `1` and `2`, and makes the first one current.
async fn two_versions() -> (Server, DeploymentHandle) {
    let mut server = Server::start().await;
    let deployment = server.client.deployment(&server.name);
    for build_id in ["1", "2"] {
        let worker = Worker::builder(&server.client, &server.name)
            .deployment(&server.name, build_id, VersioningBehavior::Pinned)
            .workflow::<Stays>()
            .workflow::<Which>()
            .workflow::<Parent>()
            .workflow_with::<Moves>(VersioningBehavior::AutoUpgrade)
            .activity(BUILD, move || async move { Ok(build_id.to_owned()) });
        server.run(worker);
    }
    let has_both = || async {
        deployment
            .describe()
            .await
            .is_ok_and(|it| it.versions.len() == 2)
    };
    until("both versions have polled", has_both).await;
    deployment.set_current_version("1").await.unwrap();
    (server, deployment)
}

async fn look(workflow: &WorkflowHandle<Stays, ()>) -> (String, bool) {
    workflow.update(Stays::LOOK, ()).await.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_pinned_workflow_stays_until_it_continues_as_new_and_another_one_moves() {
    let (server, deployment) = two_versions().await;
    let (client, options) = (&server.client, || StartOptions::on(&server.name));
    let stays = client.start(Stays::RUN, (), options()).await.unwrap();
    let moves = client.start(Moves::RUN, (), options()).await.unwrap();
    assert_eq!(look(&stays).await, ("1".to_owned(), false));
    assert_eq!(moves.update(Moves::LOOK, ()).await.unwrap(), "1");

    deployment.set_current_version("2").await.unwrap();
    let has_moved = || async { moves.update(Moves::LOOK, ()).await.unwrap() == "2" };
    until("the auto-upgrade workflow has moved", has_moved).await;
    until("the pinned one knows", || async { look(&stays).await.1 }).await;
    assert_eq!(look(&stays).await.0, "1");
    let described = deployment.describe().await.unwrap();
    assert_eq!(described.current_build_id.as_deref(), Some("2"));
    let status = described.version("1").unwrap().status;
    assert_eq!(status, WorkerDeploymentVersionStatus::Draining);

    stays.signal(Stays::UPGRADE, ()).await.unwrap();
    let next = client.workflow_of(Stays::RUN, stays.workflow_id());
    let has_continued =
        || async { Some(next.describe().await.unwrap().run_id()) != stays.run_id() };
    until("it has continued as new", has_continued).await;
    assert_eq!(look(&next).await, ("2".to_owned(), false));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ramp_and_an_override_choose_another_version_than_the_current_one() {
    let (server, deployment) = two_versions().await;
    let (client, options) = (&server.client, || StartOptions::on(&server.name));
    let pinned_to = |build_id: &str| VersioningOverride::Pinned {
        deployment_name: server.name.clone(),
        build_id: build_id.to_owned(),
    };
    let before = deployment.describe().await.unwrap();
    deployment.set_ramping_version("2", 100.0).await.unwrap();
    let late = deployment.clone().if_unchanged_since(&before);
    assert!(late.set_ramping_version("2", 5.0).await.is_err());
    let ramp = deployment.describe().await.unwrap();
    assert_eq!(ramp.ramping_build_id.as_deref(), Some("2"));
    assert_eq!(ramp.ramping_percentage, 100.0);
    let is_ramped = || async {
        let new = client.start(Stays::RUN, (), options()).await.unwrap();
        look(&new).await.0 == "2"
    };
    until("new workflows get the ramping version", is_ramped).await;

    let overridden = options().versioning_override(pinned_to("1"));
    let overridden = client.start(Stays::RUN, (), overridden).await.unwrap();
    assert_eq!(look(&overridden).await.0, "1");
    deployment.stop_ramping().await.unwrap();
    assert_eq!(deployment.describe().await.unwrap().ramping_build_id, None);
    let moved = overridden.set_versioning_override(Some(pinned_to("2")));
    moved.await.unwrap();
    assert_eq!(look(&overridden).await.0, "2");

    let unknown = deployment.set_current_version("3").await.unwrap_err();
    assert!(unknown.is_not_found(), "{unknown}");
    let unversioned = Worker::builder(client, &server.name);
    let unversioned = unversioned.workflow_with::<Moves>(VersioningBehavior::Pinned);
    assert!(matches!(unversioned.build(), Err(WorkerError::Option(_))));
}

/// Temporal's server knows overrides of children from release 1.32 on.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_child_inherits_its_version_unless_it_has_an_override() {
    let (server, _deployment) = two_versions().await;
    let options = StartOptions::on(&server.name).versioning_override(VersioningOverride::Pinned {
        deployment_name: server.name.clone(),
        build_id: "2".to_owned(),
    });
    let parent = server.client.start(Parent::RUN, (), options).await.unwrap();
    assert_eq!(parent.result().await.unwrap(), ("2".into(), "1".into()));
}
