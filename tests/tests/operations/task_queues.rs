//! The list of task queues, through the AdminService and the command.

use super::LIMIT;
use prost::bytes::Bytes;
use steadfast_proto::internal::admin::v1::{ListTaskQueuesRequest, TaskQueueSummary};
use steadfast_proto::temporal::command::v1 as command;
use steadfast_proto::temporal::common::v1::{ActivityType, Priority};
use steadfast_proto::temporal::enums::v1::{CommandType, TaskQueueKind};
use steadfast_proto::temporal::taskqueue::v1::{StickyExecutionAttributes, TaskQueue};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::execution;
use steadfast_tests::client::Client;
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::steadfast;
use steadfast_tests::{Error, wait_for};
use tokio::task::JoinSet;
use tonic::{Code, Request};

const HOUR: prost_types::Duration = prost_types::Duration {
    seconds: 3_600,
    nanos: 0,
};
/// A name that would clear the terminal and forge a row.
const HOSTILE: &str = "a\u{1b}[2J\nb";

fn queue(name: &str, kind: TaskQueueKind) -> Option<TaskQueue> {
    Some(TaskQueue {
        name: name.to_owned(),
        kind: kind.into(),
        ..Default::default()
    })
}

fn poll(
    name: &str,
    kind: TaskQueueKind,
    identity: &str,
) -> Request<wire::PollWorkflowTaskQueueRequest> {
    let mut request = Request::new(wire::PollWorkflowTaskQueueRequest {
        namespace: "default".to_owned(),
        task_queue: queue(name, kind),
        identity: identity.to_owned(),
        ..Default::default()
    });
    request.set_timeout(2 * LIMIT);
    request
}

/// Starts a workflow on the queue `flows`, which schedules an activity on each of these queues. Its
/// next task goes to the sticky queue `cache`.
async fn schedule(cluster: &Cluster, id: &str, queues: &[String], key: i32) -> Result<(), Error> {
    let client = Client::new(&[&cluster.addresses(1).grpc]);
    client.start("Order", id, "flows", &[]).await?;
    let mut service = client.service().await?;
    let task = service.poll_workflow_task_queue(poll("flows", TaskQueueKind::Normal, "worker"));
    let task = task.await?.into_inner();
    let activity = |(number, name): (usize, &String)| {
        let attributes = command::ScheduleActivityTaskCommandAttributes {
            activity_id: number.to_string(),
            activity_type: Some(ActivityType { name: "a".into() }),
            task_queue: queue(name, TaskQueueKind::Normal),
            start_to_close_timeout: Some(HOUR),
            priority: Some(Priority {
                priority_key: key,
                ..Default::default()
            }),
            ..Default::default()
        };
        let attributes =
            command::command::Attributes::ScheduleActivityTaskCommandAttributes(attributes);
        command::Command {
            command_type: CommandType::ScheduleActivityTask.into(),
            attributes: Some(attributes),
            ..Default::default()
        }
    };
    let completed = wire::RespondWorkflowTaskCompletedRequest {
        namespace: "default".to_owned(),
        task_token: task.task_token,
        commands: queues.iter().enumerate().map(activity).collect(),
        sticky_attributes: Some(StickyExecutionAttributes {
            worker_task_queue: queue("cache", TaskQueueKind::Sticky),
            schedule_to_start_timeout: Some(HOUR),
        }),
        ..Default::default()
    };
    service.respond_workflow_task_completed(completed).await?;
    Ok(())
}

fn request(page_size: u32, name_prefix: &str) -> ListTaskQueuesRequest {
    ListTaskQueuesRequest {
        namespace: "default".to_owned(),
        page_size,
        name_prefix: name_prefix.to_owned(),
        ..Default::default()
    }
}

async fn pages(
    cluster: &Cluster,
    node: u64,
    mut request: ListTaskQueuesRequest,
) -> Result<Vec<Vec<TaskQueueSummary>>, Error> {
    let (mut admin, mut pages) = (cluster.admin(node).await?, Vec::new());
    loop {
        let page = admin.list_task_queues(request.clone()).await?.into_inner();
        pages.push(page.task_queues);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return Ok(pages);
        }
    }
}

/// Waits until pages of one queue each show these names, kinds, backlogs and numbers of pollers.
async fn expect(
    cluster: &Cluster,
    node: u64,
    expected: &[(&str, &str, u64, u32)],
) -> Result<Vec<TaskQueueSummary>, Error> {
    wait_for(LIMIT, async || {
        let all = pages(cluster, node, request(1, "")).await;
        let all = all.map_err(|error| Error::TimedOut(error.to_string()))?;
        assert!(all.iter().all(|page| page.len() <= 1));
        let all = all.concat();
        let rows = all.iter();
        let rows = rows.map(|it| (&*it.name, &*it.kind, it.backlog, it.poller_count));
        match rows.eq(expected.iter().copied()) {
            true => Ok(all),
            false => Err(Error::TimedOut(format!("{all:#?}"))),
        }
    })
    .await
}

#[tokio::test]
async fn queues_without_workers_come_first_on_each_node_and_with_each_leader() -> Result<(), Error>
{
    let mut cluster = Cluster::start(3).await?;
    let leader = cluster.leader().await?;
    let follower = leader % 3 + 1;
    let address = cluster.addresses(follower).grpc.clone();
    let (client, mut service) = (Client::new(&[&address]), cluster.service(follower).await?);
    schedule(&cluster, "open", &["mail".into(), "mail".into()], 0).await?;
    schedule(&cluster, "ended", &["mail".into(), "typo".into()], 0).await?;
    let terminate = wire::TerminateWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: Some(execution("ended", "")),
        ..Default::default()
    };
    service.terminate_workflow_execution(terminate).await?;
    client.start("Order", "alone", HOSTILE, &[]).await?;
    let mut polls = JoinSet::new();
    let idle = (0..11).map(|number| poll("idle", TaskQueueKind::Normal, &number.to_string()));
    for poll in idle.chain([poll("own", TaskQueueKind::Sticky, "worker")]) {
        let mut service = service.clone();
        polls.spawn(async move { service.poll_workflow_task_queue(poll).await });
    }
    let unattended = [(HOSTILE, "workflow", 1, 0), ("mail", "activity", 2, 0)];
    let polled = [("flows", "workflow", 0, 1), ("idle", "workflow", 0, 11)];
    let all = [unattended, polled].concat();
    expect(&cluster, leader, &all).await?;
    let idle = expect(&cluster, follower, &all).await?.remove(3).pollers;
    assert_eq!(idle.len(), 10);
    assert!(idle.iter().all(|poller| poller.last_poll_age_ms == 0));
    check_command(&address).await?;

    // The signal puts a task into the sticky queue.
    let signal = wire::SignalWorkflowExecutionRequest {
        namespace: "default".to_owned(),
        workflow_execution: Some(execution("open", "")),
        signal_name: "go".to_owned(),
        ..Default::default()
    };
    service.signal_workflow_execution(signal).await?;
    let sticky = pages(&cluster, follower, request(0, "cache")).await?;
    assert_eq!(sticky.concat(), []);

    polls.shutdown().await;
    cluster.kill(leader)?;
    wait_for(LIMIT, async || {
        let all = pages(&cluster, follower, request(0, "")).await;
        let all = all.map_err(|error| Error::TimedOut(error.to_string()))?;
        // The task of the sticky queue may have moved to `flows`, whose worker the leader misses.
        let known = all[0].iter().filter(|it| it.name != "flows");
        let first = known.take(2).map(|it| (&*it.name, it.backlog));
        assert!(first.eq([(HOSTILE, 1), ("mail", 2)]), "{all:?}");
        Ok(())
    })
    .await
}

async fn check_command(address: &str) -> Result<(), Error> {
    let addresses = format!("--address={address}");
    let list = async |more: &str| steadfast(&["task-queue", "list", &addresses, more]).await;
    let text = list("--namespace=default").await?.succeeded()?.out;
    let names = text.lines().map(|line| line.split(' ').next().unwrap());
    let expected = ["task", r#""a\u{1b}[2J\nb""#, "mail", "flows", "idle"];
    assert_eq!(names.collect::<Vec<_>>(), expected, "{text}");
    let json = list("--output=json").await?.json()?;
    assert_eq!(json[0]["name"], HOSTILE);
    assert_eq!(json[1]["backlog"], 2);
    assert_eq!(json[2]["pollers"][0]["identity"], "worker");
    let why = list("--namespace=missing").await?.refused()?;
    assert!(why.contains("missing is not found"), "{why}");
    Ok(())
}

#[tokio::test]
async fn counts_and_pages_stop_at_their_limits_and_paging_reaches_all() -> Result<(), Error> {
    let cluster = Cluster::start(1).await?;
    // The oldest task has the lowest priority, so it is the one beyond the limit.
    schedule(&cluster, "oldest", &["long".into(), "old".into()], 5).await?;
    let long = async || Ok::<_, Error>(pages(&cluster, 1, request(0, "long")).await?.concat());
    for part in 0..5 {
        let queues = vec!["long".to_owned(); if part == 0 { 1_999 } else { 2_000 }];
        schedule(&cluster, &format!("long-{part}"), &queues, 0).await?;
    }
    let full = long().await?.remove(0);
    assert_eq!((full.backlog, full.backlog_is_lower_bound), (10_000, false));
    schedule(&cluster, "one more", &["long".into()], 0).await?;
    let both = pages(&cluster, 1, request(0, "")).await?.concat();
    let (over, old) = (&both[0], &both[1]);
    assert_eq!((over.backlog, over.backlog_is_lower_bound), (10_000, true));
    assert_eq!(over.oldest_task_age_ms, old.oldest_task_age_ms);

    let names: Vec<_> = (0..10_001).map(|it| format!("q{it:05}")).collect();
    for (part, queues) in names.chunks(2_000).enumerate() {
        schedule(&cluster, &format!("many-{part}"), queues, 0).await?;
    }
    let many = pages(&cluster, 1, request(1_001, "q")).await?;
    assert_eq!(many[0].len(), 1_000);
    assert!(many.iter().flatten().map(|it| &it.name).eq(&names));
    let last = pages(&cluster, 1, request(0, "q10000")).await?;
    assert_eq!(last[0], [], "the work of a page has a limit");
    assert_eq!(last.concat().len(), 1);

    let raft_port = format!("--address={}", cluster.addresses(1).raft);
    let why = steadfast(&["task-queue", "list", &raft_port])
        .await?
        .refused()?;
    assert!(!why.contains("upgrade"), "{why}");

    let mut admin = cluster.admin(1).await?;
    let too_long = [
        &b"\x71\x00\x00\xfc\x00\x00\x01\x00"[..],
        &vec![b'q'; 65_536],
    ]
    .concat();
    for page_token in [Bytes::from_static(b"\x71\x07"), too_long.into()] {
        let request = ListTaskQueuesRequest {
            page_token,
            ..request(0, "")
        };
        let refusal = admin.list_task_queues(request).await.unwrap_err();
        assert_eq!(refusal.code(), Code::InvalidArgument);
    }
    Ok(())
}

#[tokio::test]
#[expect(deprecated, reason = "autoscalers ask for the enhanced mode")]
async fn the_enhanced_description_has_the_selected_versions() {
    use steadfast_proto::temporal::enums::v1::{DescribeTaskQueueMode, TaskQueueType};
    use steadfast_proto::temporal::taskqueue::v1::TaskQueueVersionSelection;
    let cluster = Cluster::start(1).await.unwrap();
    schedule(&cluster, "w", &vec!["work".to_owned(); 3], 0)
        .await
        .unwrap();
    let client = Client::new(&[&cluster.addresses(1).grpc]);
    let backlogs = async |build_ids: &[&str], unversioned| {
        let request = wire::DescribeTaskQueueRequest {
            namespace: "default".to_owned(),
            task_queue: queue("work", TaskQueueKind::Normal),
            api_mode: DescribeTaskQueueMode::Enhanced.into(),
            report_stats: true,
            versions: Some(TaskQueueVersionSelection {
                build_ids: build_ids.iter().map(|id| (*id).to_owned()).collect(),
                unversioned,
                all_active: false,
            }),
            ..Default::default()
        };
        let described = client
            .service()
            .await
            .unwrap()
            .describe_task_queue(request)
            .await?;
        let entries = described
            .into_inner()
            .versions_info
            .into_iter()
            .map(|(name, info)| {
                let stats = info.types_info[&TaskQueueType::Activity.into()]
                    .stats
                    .unwrap();
                format!("{name}={}", stats.approximate_backlog_count)
            });
        Ok::<_, tonic::Status>(entries.collect::<Vec<_>>())
    };
    assert_eq!(backlogs(&[], false).await.unwrap(), ["=3"]);
    assert_eq!(backlogs(&["7"], false).await.unwrap(), ["7=0"]);
    assert_eq!(
        backlogs(&["shop:7"], true).await.unwrap(),
        ["=3", "shop:7=0"]
    );
    backlogs(&["7"; 100], false).await.unwrap();
    let refused = backlogs(&["7"; 101], false).await.unwrap_err();
    assert_eq!(refused.code(), Code::InvalidArgument);
}
