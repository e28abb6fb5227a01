//! Sends the generated requests to a heavy state, and counts the work that each one causes.
//!
//! Two workflows have a large memo, and thousands of activities in the queues of one deployment. The
//! requests name the first, whose running activities have large details. The second only waits.

use crate::generated_requests::case::Case;
use crate::generated_requests::nodes::Nodes;
use crate::generated_requests::rpc::{
    PATIENCE, PAUSE, RPCS, Rpc, SHORT_WAIT, Stop, unless_refused,
};
use crate::generated_requests::scene::{self, Scene, WorkflowTask};
use crate::generated_requests::setting;
use bytes::Bytes;
use prost::Message;
use std::time::Instant;
use steadfast_engine::budget::MUTATION_STEPS;
use steadfast_proto::temporal::command::v1::{Command, command::Attributes};
use steadfast_proto::temporal::common::v1::{Memo, Payload, Payloads};
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::enums::v1::{TaskQueueType, WorkerVersioningMode};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_test_nodes::metric;

/// The name of the first workflow, and of its own queue and activity.
const ID: &str = "heavy";
/// The name of the deployment, and of its version that has all queues. No generated poll joins it.
const DEPLOYMENT: &str = "deployment";
const LARGE_BYTES: usize = 1_900_000;
const WAITING_ACTIVITIES: usize = 1_800;
/// The running activities with large details. A call that reads them all exceeds [`STEPS_MAX`].
const RUNNING_ACTIVITIES: usize = 56;
const QUEUES: usize = 24;
const VERSIONS: usize = 20;
/// Limits the work of one mutation. One change of all activities needs more than a budget.
const STEPS_MAX: u64 = 4 * MUTATION_STEPS;
/// Limits the mutations that wait for `apply` after a change of routing. Each can spend a budget.
const WAITING_MAX: u64 = 8;
/// These RPCs come last, in this order. The current version cannot ramp, and the others end the
/// workflow.
const LAST: &str =
    "CurrentVersion ResetWorkflow TerminateWorkflow StartBatch DeleteWorkflow DeleteNamespace";

fn large_payload() -> Payload {
    let data = vec![b'x'; LARGE_BYTES].into();
    Payload {
        data,
        ..Default::default()
    }
}

fn queue(number: usize) -> Option<TaskQueue> {
    let name = format!("queue-{}", number % QUEUES);
    Some(TaskQueue {
        name,
        ..Default::default()
    })
}

fn names_heavy_state(rpc: &Rpc) -> bool {
    let fields = "workflow_id execution workflow_execution update_ref task_token task_queue query \
                  deployment_name deployment_version operations job_id";
    rpc.is("DeleteNamespace") || rpc.has(fields) && !rpc.is("Schedule Nexus QueryTask")
}

/// Returns the cases: requests with edge values for each RPC, and then its usual request.
fn cases(seed: u64) -> Vec<Case> {
    let all = crate::generated_requests::chosen_rpcs().into_iter();
    let mut rpcs: Vec<_> = all.filter(|rpc| names_heavy_state(rpc)).collect();
    rpcs.sort_by_key(|rpc| LAST.split(' ').position(|word| rpc.is(word)));
    let rounds: u64 = setting("REQUESTS_ROUNDS", 1);
    let cases_of = |rpc: &'static Rpc| {
        // A new workflow takes seconds.
        let edges = rounds - u64::from(rpc.is(LAST));
        (0..=edges).rev().map(move |number| Case {
            seed,
            rpc,
            number,
            site: None,
        })
    };
    rpcs.into_iter().flat_map(cases_of).collect()
}

struct Heavy {
    scene: Scene,
    /// The token of an activity with large details. While it is valid, the workflow is heavy.
    running: Bytes,
}

impl Heavy {
    async fn create(mut scene: Scene) -> Result<Self, Stop> {
        let polls = (0..QUEUES).map(|number| (DEPLOYMENT.to_owned(), number));
        let polls = polls.chain((0..VERSIONS).map(|number| (number.to_string(), number)));
        let registered = polls.map(|(build_id, number)| register(&scene, build_id, number));
        futures::future::try_join_all(registered).await?;
        let mut other = Scene::new(&scene.caller, "other", 0);
        start(&mut other).await?;
        let running = start_with_details(&mut scene).await?;
        Ok(Self { scene, running })
    }

    /// Gives the workflow a started workflow task and a started activity, as a usual scene has them.
    /// Starts it again if an earlier request has ended it.
    async fn prepare(&mut self, rpc: &Rpc) -> Result<(), Stop> {
        let scene = &mut self.scene;
        scene.names.run_id.clear();
        scene.names.id = if rpc.is("WorkerDeployment") {
            DEPLOYMENT
        } else {
            ID
        }
        .to_owned();
        if rpc.only_reads() || rpc.is("WorkerDeployment") {
            return Ok(());
        }
        unless_refused(scene.send("UnpauseWorkflowExecution").await)?;
        remove_limit(scene).await?;
        if unless_refused(heartbeat(scene, &self.running).await)?.is_none() {
            unless_refused(scene.send("TerminateWorkflowExecution").await)?;
            self.running = start_with_details(scene).await?;
        }
        unless_refused(scene.send("RespondActivityTaskCompletedById").await)?;
        if unless_refused(scene.complete_and_hold(Vec::new(), Vec::new()).await)?.is_none() {
            scene.send("SignalWorkflowExecution").await?;
            let task: WorkflowTask = scene.poll("PollWorkflowTaskQueue").await?;
            scene.workflow_task = task.task_token;
        }
        // A poll for an activity needs one that waits.
        let activity = scene.activity(ID, !rpc.is("PollActivityTask"));
        let mut completed = scene.complete_and_hold(vec![activity], Vec::new()).await?;
        scene.names.task_token = completed
            .activity_tasks
            .pop()
            .unwrap_or_default()
            .task_token;
        if rpc.is("TaskCanceled Batch") {
            return Ok(());
        }
        scene.advance_for(rpc).await
    }
}

/// Lets a worker of a version poll a queue, which is still empty.
async fn register(scene: &Scene, build_id: String, number: usize) -> Result<(), Stop> {
    let request = wire::PollActivityTaskQueueRequest {
        namespace: scene.names.namespace.clone(),
        task_queue: queue(number),
        deployment_options: Some(WorkerDeploymentOptions {
            deployment_name: DEPLOYMENT.to_owned(),
            build_id,
            worker_versioning_mode: WorkerVersioningMode::Versioned.into(),
        }),
        ..Default::default()
    };
    let (rpc, request) = (&RPCS["PollActivityTaskQueue"], request.encode_to_vec());
    unless_refused(scene.caller.call(rpc, request.into(), SHORT_WAIT).await).map(drop)
}

/// The scene needs eager activities, and those do not pass the backlog of a queue with a limit.
async fn remove_limit(scene: &Scene) -> Result<(), Stop> {
    let request = wire::UpdateTaskQueueConfigRequest {
        namespace: scene.names.namespace.clone(),
        task_queue: ID.to_owned(),
        task_queue_type: TaskQueueType::Activity.into(),
        update_queue_concurrency_limit: Some(Default::default()),
        ..Default::default()
    };
    let (rpc, request) = (&RPCS["UpdateTaskQueueConfig"], request.encode_to_vec());
    unless_refused(scene.caller.call(rpc, request.into(), PATIENCE).await).map(drop)
}

/// Starts a workflow with a large memo and many waiting activities.
async fn start(scene: &mut Scene) -> Result<(), Stop> {
    let fields = [("large".to_owned(), large_payload())].into();
    let memo = Some(Memo { fields });
    scene.start_eagerly(memo).await?;
    let waiting = |number: usize| {
        let mut command: Command = scene.activity(&format!("waiting-{number}"), false);
        if let Some(Attributes::ScheduleActivityTaskCommandAttributes(it)) = &mut command.attributes
        {
            it.task_queue = queue(number);
        }
        command
    };
    let commands = (0..WAITING_ACTIVITIES).map(waiting).collect();
    scene
        .complete_and_hold(commands, Vec::new())
        .await
        .map(drop)
}

/// As [`start`], with running activities. Returns the token of one of them.
async fn start_with_details(scene: &mut Scene) -> Result<Bytes, Stop> {
    start(scene).await?;
    let mut token = Bytes::new();
    for number in 0..RUNNING_ACTIVITIES {
        let running = scene.activity(&format!("running-{number}"), true);
        let mut completed = scene.complete_and_hold(vec![running], Vec::new()).await?;
        token = completed
            .activity_tasks
            .pop()
            .unwrap_or_default()
            .task_token;
        let payloads = vec![large_payload()];
        let request = wire::RecordActivityTaskHeartbeatRequest {
            task_token: token.clone(),
            details: Some(Payloads { payloads }),
            ..Default::default()
        };
        scene
            .call::<()>("RecordActivityTaskHeartbeat", request)
            .await?;
    }
    Ok(token)
}

async fn heartbeat(scene: &mut Scene, token: &Bytes) -> Result<(), Stop> {
    scene.names.task_token = token.clone();
    scene.send("RecordActivityTaskHeartbeat").await
}

/// Waits until the work that follows from a request is done. Returns the most mutations that it saw
/// wait for `apply`, and the most steps of any mutation so far.
async fn settle(nodes: &Nodes) -> (u64, u64) {
    let (mut waiting_most, mut applied, begun) = (0, None, Instant::now());
    loop {
        let page = nodes.metrics(1).await;
        let waiting = metric(&page, "steadfast_admission_count");
        waiting_most = waiting_most.max(waiting);
        let index = Some(metric(&page, "steadfast_applied_index"));
        // A request can cause endless work, such as retries without a pause.
        if waiting == 0 && index == applied || begun.elapsed() > PATIENCE / 20 {
            return (waiting_most, metric(&page, "steadfast_mutation_steps_max"));
        }
        applied = index;
        tokio::time::sleep(PAUSE / 10).await;
    }
}

#[tokio::test]
async fn no_request_causes_much_work_beside_a_heavy_state() {
    let version = std::env::var("REQUESTS_ENGINE").ok();
    let nodes = Nodes::start(1, version.map(|text| text.parse().unwrap())).await;
    let caller = nodes.callers().await.remove(0);
    scene::create_shared_namespace(&caller).await.unwrap();
    let mut heavy = Heavy::create(Scene::new(&caller, ID, 0)).await.unwrap();
    // The records leave the memory, so that each read decodes them.
    nodes.assert_sound().await;
    let (mut faults, mut steps_before) = (Vec::new(), STEPS_MAX);
    for case in cases(setting("REQUESTS_SEED", 1)) {
        let begun = Instant::now();
        // An edge value can have left the workflow in any state, so it gets a second chance.
        if unless_refused(heavy.prepare(case.rpc).await)
            .unwrap()
            .is_none()
        {
            heavy.running.clear();
            if let Err(stop) = heavy.prepare(case.rpc).await {
                assert!(case.rpc.is("DeleteNamespace"), "{case}: {stop:?}");
            }
        }
        match case.send_to(&mut heavy.scene).await {
            Ok(tally) => print!("{case}: {tally}"),
            Err(fault) => faults.push(format!("{case}: {fault}")),
        }
        let (waiting, steps) = settle(&nodes).await;
        println!(
            "; {waiting} waited, at most {steps} steps, {:.1?}",
            begun.elapsed()
        );
        if steps > steps_before {
            faults.push(format!("{case}: a mutation took {steps} steps"));
            steps_before = steps;
        }
        if waiting > WAITING_MAX && case.rpc.is("WorkerDeployment") {
            faults.push(format!("{case}: {waiting} mutations waited at once"));
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
    nodes.assert_sound().await;
}
