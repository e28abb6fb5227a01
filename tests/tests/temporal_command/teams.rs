//! Worker deployments, Nexus and pauses. The leader is killed between the commands. The workers are
//! those of `tests/sdk/go/teams.go`.

use super::{LIMIT, Temporal, kill_leader};
use steadfast_tests::cluster::Cluster;
use steadfast_tests::everything::TEAM_OPTIONS;
use steadfast_tests::front_door::FrontDoor;
use steadfast_tests::program::Program;
use steadfast_tests::sdk;

const ON_OLD: &str = "workflow 1, activity 1";
const ON_NEW: &str = "workflow 2, activity 2";
const OLD: &str = "--deployment-name shop --build-id 1";
const NEW: &str = "--deployment-name shop --build-id 2";
/// A ramp of 50 % takes the third of these workflows, but not the fourth.
const WORKFLOWS: [(&str, &str); 4] = [
    ("pinned", "Pinned"),
    ("moved", "Pinned"),
    ("abcdef", "AutoUpgrade"),
    ("abcdefghij", "AutoUpgrade"),
];

#[tokio::test]
async fn operators_roll_out_call_and_pause_while_leaders_die() {
    let Some((mut cluster, mut temporal)) = Temporal::with_options("default", &TEAM_OPTIONS).await
    else {
        return;
    };
    let door = FrontDoor::open(&cluster).await.unwrap();
    temporal.address.clone_from(&door.address);
    let mut command = sdk::go("everything").unwrap();
    command.arg("workers").env("ADDRESS", &door.address);
    let mut workers = Program::start("workers", &mut command).unwrap();
    workers.wait_for_line("READY", LIMIT).await.unwrap();
    roll_out(&mut cluster, &temporal).await;
    call(&mut cluster, &temporal).await;
    pause(&mut cluster, &temporal).await;
}

fn run_on(temporal: &Temporal, builds: [&str; 4]) {
    for ((id, _), builds) in WORKFLOWS.into_iter().zip(builds) {
        let update = format!("workflow update execute --workflow-id {id} --name builds");
        temporal.prints(&update, &[builds]);
    }
}

async fn roll_out(cluster: &mut Cluster, temporal: &Temporal) {
    let deployment = |command: &str| format!("worker deployment {command}");
    let describe = |version: &str| deployment(&format!("describe-version {version}"));
    for version in [OLD, NEW] {
        temporal.comes_to_print(&describe(version), &["workflow", "activity"]);
    }
    temporal.run(&deployment(&format!("set-current-version {OLD} --yes")));
    for (id, kind) in WORKFLOWS {
        temporal.run(&format!(
            "workflow start --task-queue shop --task-timeout 2s --type {kind} --workflow-id {id}"
        ));
    }
    run_on(temporal, [ON_OLD; 4]);
    let ramp = format!("set-ramping-version {NEW} --percentage 50 --yes");
    temporal.run(&deployment(&ramp));
    kill_leader(cluster).await;
    temporal.prints(&deployment("list"), &["shop"]);
    run_on(temporal, [ON_OLD, ON_OLD, ON_NEW, ON_OLD]);

    temporal.run(&deployment(&format!("set-current-version {NEW} --yes")));
    temporal.run(
        "workflow update-options --workflow-id moved --versioning-override-behavior pinned \
         --versioning-override-deployment-name shop --versioning-override-build-id 2",
    );
    kill_leader(cluster).await;
    run_on(temporal, [ON_OLD, ON_NEW, ON_NEW, ON_NEW]);
    let on_old = "workflow count --query TemporalWorkerDeploymentVersion='shop:1'";
    temporal.prints(on_old, &["Total: 1"]);
    temporal.prints(&deployment("describe --name shop"), &["draining"]);
    let delete = deployment(&format!("delete-version {OLD}"));
    temporal.fails(&delete, "since it is draining");
    temporal.run("workflow signal --workflow-id pinned --name end");
    temporal.comes_to_print(&describe(OLD), &["drained"]);
    temporal.fails(&delete, "since it has active pollers");
}

async fn call(cluster: &mut Cluster, temporal: &Temporal) {
    let endpoint = |command: &str| format!("operator nexus endpoint {command} --name billing");
    let target = "--target-namespace default --target-task-queue billing";
    temporal.run(&endpoint(&format!("create {target}")));
    temporal.run(&endpoint("update --description the_billing_team"));
    let calls = [
        ("quote", "succeed", "quoted"),
        ("quote", "fail", "failed: no price"),
        ("quote", "retry", "quoted"),
        ("charge", "fail", "failed: no money"),
        ("charge", "cancel", "canceled"),
        ("charge", "succeed", "charged"),
    ];
    for (operation, plan, _) in calls {
        let id = format!("{operation}-{plan}");
        temporal.run(&format!(
            r#"workflow start --task-queue callers --task-timeout 2s --type Caller --workflow-id {id}
               --input {{"Operation":"{operation}","Plan":"{plan}","ID":"{id}-handler"}}"#
        ));
    }
    kill_leader(cluster).await;
    for (operation, plan, result) in calls {
        let describe = format!("workflow describe --workflow-id {operation}-{plan}");
        temporal.comes_to_print(&describe, &["COMPLETED", result]);
    }
    temporal.comes_to_print(
        "workflow describe --workflow-id charge-succeed-handler",
        &["Callbacks: 1", "temporal://system", "Succeeded"],
    );
    temporal.prints(&endpoint("get"), &["the billing team"]);
    temporal.prints("operator nexus endpoint list", &["billing"]);
    temporal.run(&endpoint("delete"));
    temporal.fails(&endpoint("get"), "not found");
}

async fn pause(cluster: &mut Cluster, temporal: &Temporal) {
    let workflow = |command: &str| format!("workflow {command} --workflow-id moved");
    temporal.run(&workflow("pause --reason a_test"));
    temporal.run(&workflow("signal --name end"));
    kill_leader(cluster).await;
    temporal.prints("workflow list --query ExecutionStatus='Paused'", &["moved"]);
    temporal.fails(&workflow("update execute --name builds"), "paused");
    temporal.run(&workflow("unpause"));
    temporal.comes_to_print(&workflow("describe"), &["COMPLETED"]);
}
