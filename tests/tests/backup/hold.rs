//! A cluster that is restored with `--hold` fires nothing until its release.

use super::{
    LIMIT, QUEUE, activity_task, clients, complete, complete_activity, queue, schedule_activity,
    workflow_task,
};
use std::time::Duration;
use steadfast_proto::temporal::command::v1 as command;
use steadfast_proto::temporal::common::v1::{WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::enums::v1::{CommandType, EventType, ScheduleOverlapPolicy};
use steadfast_proto::temporal::history::v1::HistoryEvent;
use steadfast_proto::temporal::namespace::v1::NamespaceConfig;
use steadfast_proto::temporal::schedule::v1 as schedule;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_test_nodes::restore;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::{Answer, steadfast};
use steadfast_tests::{Error, wait_for};
use tokio::time::{Instant, sleep, sleep_until};
use tonic::Code;

const RELEASE: &str = "steadfast cluster release-hold";
const NAMESPACE: &str = "default";
const SCHEDULE: &str = "each-second";
const SECOND: Duration = Duration::from_secs(1);

/// What the cluster would change by itself.
#[derive(Debug, PartialEq)]
struct Progress {
    open: Vec<HistoryEvent>,
    scheduled_starts: i64,
    has_closed_run: bool,
}

async fn progress(client: &Client) -> Result<Progress, Error> {
    let request = wire::DescribeScheduleRequest {
        namespace: NAMESPACE.into(),
        schedule_id: SCHEDULE.into(),
    };
    let described = client.service().await?.describe_schedule(request).await?;
    let has_closed_run = match client.history("closed", "").await {
        Err(Error::Call(status)) if status.code() == Code::NotFound => false,
        other => !other?.is_empty(),
    };
    Ok(Progress {
        open: client.history("open", "").await?,
        scheduled_starts: described.into_inner().info.unwrap().action_count,
        has_closed_run,
    })
}

async fn cluster_command(cluster: &Cluster, words: &[&str]) -> Result<Answer, Error> {
    let address = ["cluster", "--address", &cluster.addresses(1).grpc];
    steadfast(&[&address, words].concat()).await?.succeeded()
}

async fn create_schedule(client: &Client) -> Result<(), Error> {
    let start = NewWorkflowExecutionInfo {
        workflow_id: "scheduled".into(),
        workflow_type: Some(WorkflowType { name: "w".into() }),
        task_queue: Some(TaskQueue {
            name: "nobody".into(),
            ..Default::default()
        }),
        ..Default::default()
    };
    let schedule = schedule::Schedule {
        spec: Some(schedule::ScheduleSpec {
            interval: vec![schedule::IntervalSpec {
                interval: SECOND.try_into().ok(),
                phase: None,
            }],
            ..Default::default()
        }),
        action: Some(schedule::ScheduleAction {
            action: Some(schedule::schedule_action::Action::StartWorkflow(start)),
        }),
        policies: Some(schedule::SchedulePolicies {
            overlap_policy: ScheduleOverlapPolicy::AllowAll.into(),
            ..Default::default()
        }),
        state: None,
    };
    let request = wire::CreateScheduleRequest {
        namespace: NAMESPACE.into(),
        schedule_id: SCHEDULE.into(),
        request_id: SCHEDULE.into(),
        schedule: Some(schedule),
        ..Default::default()
    };
    client.service().await?.create_schedule(request).await?;
    Ok(())
}

/// Adds a queued activity, and a timer and a retention that end after `delay`.
async fn add_work(client: &Client, delay: Duration) -> Result<(), Error> {
    let mut service = client.service().await?;
    let retention = wire::UpdateNamespaceRequest {
        namespace: NAMESPACE.into(),
        config: Some(NamespaceConfig {
            workflow_execution_retention_ttl: delay.try_into().ok(),
            ..Default::default()
        }),
        ..Default::default()
    };
    service.update_namespace(retention).await?;
    let run_id = client.start("w", "closed", "nobody", &[]).await?;
    let end = wire::TerminateWorkflowExecutionRequest {
        namespace: NAMESPACE.into(),
        workflow_execution: Some(WorkflowExecution {
            workflow_id: "closed".into(),
            run_id,
        }),
        ..Default::default()
    };
    service.terminate_workflow_execution(end).await?;
    client.start("w", "open", QUEUE, &[]).await?;
    let timer = command::StartTimerCommandAttributes {
        timer_id: "t".into(),
        start_to_fire_timeout: delay.try_into().ok(),
    };
    let timer = command::Command {
        command_type: CommandType::StartTimer.into(),
        attributes: Some(command::command::Attributes::StartTimerCommandAttributes(
            timer,
        )),
        ..Default::default()
    };
    let task = workflow_task(client).await?;
    complete(client, &task.task_token, vec![timer, schedule_activity()]).await
}

async fn back_up(cluster: &Cluster) -> Result<(), Error> {
    let out = cluster.folder().join("backup").display().to_string();
    let address = &cluster.addresses(1).grpc;
    let backup = ["backup", "--address", address, "--out", &out];
    steadfast(&backup).await?.succeeded().map(drop)
}

async fn restore_held(cluster: &Cluster) -> Result<Answer, Error> {
    let [backup, out] = ["backup", "restored"].map(|name| cluster.folder().join(name));
    let nodes: Vec<_> = cluster.nodes().collect();
    let command = restore("test", &backup, &out, &nodes);
    let command = command.iter().map(String::as_str).chain(["--hold"]);
    steadfast(&command.collect::<Vec<_>>()).await
}

/// Returns a cluster with a backup in which the work is not due yet, and a time when all of it is.
async fn backed_up_in_time() -> Result<(Cluster, Instant), Error> {
    // A slow machine needs a longer delay.
    for delay in [2, 8, 32].map(Duration::from_secs) {
        let cluster = Cluster::start(3).await?;
        let minimum = [
            "config",
            "set",
            "system.namespaceMinRetentionLocal",
            "\"1s\"",
        ];
        cluster_command(&cluster, &minimum).await?;
        let client = clients(&cluster);
        create_schedule(&client).await?;
        let begun = Instant::now();
        add_work(&client, delay).await?;
        back_up(&cluster).await?;
        if begun.elapsed() < delay / 2 + SECOND / 2 {
            return Ok((cluster, Instant::now() + delay));
        }
    }
    Err(Error::TimedOut("no backup before the timer".into()))
}

/// Checks that each node refuses work and says how to release it, and that reads show the hold.
async fn check_refusals(cluster: &Cluster) -> Result<(), Error> {
    for id in cluster.ids() {
        let mut service = cluster.service(id).await?;
        let poll = wire::PollActivityTaskQueueRequest {
            namespace: NAMESPACE.into(),
            task_queue: queue(),
            ..Default::default()
        };
        let signal = wire::SignalWorkflowExecutionRequest {
            namespace: NAMESPACE.into(),
            workflow_execution: Some(WorkflowExecution {
                workflow_id: "open".into(),
                run_id: String::new(),
            }),
            signal_name: "s".into(),
            ..Default::default()
        };
        // No check of a namespace stands before this call, so the proposer refuses it.
        let register = wire::RegisterNamespaceRequest {
            namespace: "new".into(),
            workflow_execution_retention_period: LIMIT.try_into().ok(),
            ..Default::default()
        };
        for refused in [
            service.poll_activity_task_queue(poll).await.unwrap_err(),
            service.signal_workflow_execution(signal).await.unwrap_err(),
            service.register_namespace(register).await.unwrap_err(),
        ] {
            assert_eq!(refused.code(), Code::Unavailable, "{refused:?}");
            assert!(refused.message().contains(RELEASE), "{refused:?}");
        }
    }
    assert!(note(cluster).await?.unwrap().contains(RELEASE));
    let status = cluster_command(cluster, &["status"]).await?.out;
    assert_eq!(status.matches(RELEASE).count(), 1, "{status}");
    cluster.wait_for_log(cluster.leader().await?, RELEASE).await
}

async fn note(cluster: &Cluster) -> Result<Option<String>, Error> {
    let request = wire::DescribeNamespaceRequest {
        namespace: NAMESPACE.into(),
        ..Default::default()
    };
    let described = cluster
        .service(1)
        .await?
        .describe_namespace(request)
        .await?;
    let mut info = described.into_inner().namespace_info.unwrap();
    Ok(info.data.remove("steadfast.hold"))
}

fn has_fired(progress: &Progress) -> bool {
    let mut events = progress.open.iter();
    events.any(|event| event.event_type() == EventType::TimerFired)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn timers_schedules_tasks_and_retention_wait_for_the_release() -> Result<(), Error> {
    let (mut cluster, due) = backed_up_in_time().await?;
    for id in cluster.ids() {
        cluster.kill(id)?;
    }
    let restored = restore_held(&cluster).await?.succeeded()?.out;
    assert!(restored.contains(RELEASE), "{restored}");
    for id in cluster.ids() {
        cluster.move_data_dir(id, cluster.folder().join(format!("restored/node-{id}")));
        cluster.restart(id)?;
    }
    for id in cluster.ids() {
        cluster.wait_ready(id).await?;
    }
    let client = clients(&cluster);
    let held = progress(&client).await?;
    assert!(held.has_closed_run && !has_fired(&held), "{held:?}");

    sleep_until(due).await;
    let leader = cluster.leader().await?;
    cluster.kill(leader)?;
    cluster.restart(leader)?;
    for id in cluster.ids() {
        cluster.wait_ready(id).await?;
    }
    check_refusals(&cluster).await?;
    cluster_command(&cluster, &["config", "set", "limit.maxIDLength", "999"]).await?;
    // The schedule gets one more time to act under this leader.
    sleep(SECOND).await;
    assert_eq!(progress(&client).await?, held);

    for was_held in [true, false] {
        let answer = cluster_command(&cluster, &["release-hold", "--output=json"]).await?;
        assert_eq!(answer.json()?["was_held"], was_held);
    }
    wait_for(LIMIT, async || {
        let now = progress(&client).await?;
        let has_started = now.scheduled_starts > held.scheduled_starts;
        let goes_on = has_fired(&now) && has_started && !now.has_closed_run;
        goes_on
            .then_some(())
            .ok_or_else(|| Error::TimedOut(format!("work still waits: {now:?}")))
    })
    .await?;
    let task = activity_task(&client).await?;
    assert_eq!(task.attempt, 1);
    complete_activity(&client, &task.task_token).await?;
    assert_eq!(note(&cluster).await?, None);
    let status = cluster_command(&cluster, &["status"]).await?.out;
    assert!(!status.contains(RELEASE), "{status}");
    cluster_command(&cluster, &["digest"]).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_of_an_older_engine_version_cannot_be_held() -> Result<(), Error> {
    let cluster = Cluster::start_with(1, &["--test-engine-version", "3"]).await?;
    let answer = cluster_command(&cluster, &["release-hold"]).await?;
    assert_eq!(answer.out.trim(), "the cluster is not held");
    back_up(&cluster).await?;
    let refusal = restore_held(&cluster).await?.refused()?;
    assert!(refusal.contains("needs engine version 4"), "{refusal}");
    assert!(!cluster.folder().join("restored/node-1").exists());
    Ok(())
}
