//! Which version of the workers gets a task. All versions belong to the deployment `d`, and the empty
//! build id stands for unversioned workers.

mod inheritance;
mod overrides;
mod postponed;
mod routing;

use crate::workflows::story::{command, poll, seconds, start_request};
use crate::workflows::world::World;
use steadfast_engine::deployment::{Choice, DeploymentChange, VersionId};
use steadfast_engine::effect::{AssignedTask, AssignedWorkflowTask};
use steadfast_engine::id::{Reservation, TaskKind, WorkerVersion};
use steadfast_engine::tables::Run;
use steadfast_engine::{Mutation, Refusal, Reply, read, resume};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{Command, ScheduleActivityTaskCommandAttributes};
use steadfast_proto::temporal::common::v1::ActivityType;
use steadfast_proto::temporal::deployment::v1::WorkerDeploymentOptions;
use steadfast_proto::temporal::enums::v1::{CommandType, VersioningBehavior, WorkerVersioningMode};
use steadfast_proto::temporal::taskqueue::v1::{StickyExecutionAttributes, TaskQueue};
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionVersioningInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;

const PINNED: VersioningBehavior = VersioningBehavior::Pinned;
const AUTO: VersioningBehavior = VersioningBehavior::AutoUpgrade;

type Completion = wire::RespondWorkflowTaskCompletedRequest;

fn version(build: &str) -> VersionId {
    VersionId::new("d", build)
}

fn queue(name: &str) -> Option<TaskQueue> {
    Some(TaskQueue {
        name: name.into(),
        ..Default::default()
    })
}

fn poller(build: &str, kind: TaskKind, queue: &str) -> Reservation {
    let mut poller = poll(queue);
    poller.queue.kind = kind;
    poller.worker = WorkerVersion {
        build_id: build.into(),
        use_versioning: !build.is_empty(),
        deployment_name: "d".into(),
    };
    poller
}

fn options(build: &str) -> Option<WorkerDeploymentOptions> {
    (!build.is_empty()).then(|| WorkerDeploymentOptions {
        deployment_name: "d".into(),
        build_id: build.into(),
        worker_versioning_mode: WorkerVersioningMode::Versioned.into(),
    })
}

fn completion(build: &str, behavior: VersioningBehavior, commands: Vec<Command>) -> Completion {
    Completion {
        commands,
        deployment_options: options(build),
        versioning_behavior: behavior.into(),
        ..Default::default()
    }
}

fn sticky(mut completion: Completion) -> Completion {
    completion.sticky_attributes = Some(StickyExecutionAttributes {
        worker_task_queue: queue("sticky"),
        schedule_to_start_timeout: seconds(5),
    });
    completion
}

fn activity(id: &str, on: &str, eager: bool) -> Command {
    let attributes = ScheduleActivityTaskCommandAttributes {
        activity_id: id.into(),
        activity_type: Some(ActivityType { name: "A".into() }),
        task_queue: queue(on),
        start_to_close_timeout: seconds(60),
        request_eager_execution: eager,
        ..Default::default()
    };
    let attributes = Attributes::ScheduleActivityTaskCommandAttributes(attributes);
    command(CommandType::ScheduleActivityTask, attributes)
}

impl World {
    /// Lets the versions 1 and 2 poll the queue `q`, and makes 1 current.
    fn with_versions(mut self) -> Self {
        for build in ["1", "2"] {
            self.register(build, TaskKind::Workflow, "q");
            self.register(build, TaskKind::Activity, "q");
        }
        self.set_current("1");
        self
    }

    /// Returns a cluster in which the workflow `main` has completed one task on version 1.
    fn after_first_task(completion: Completion) -> Self {
        let mut world = Self::new().with_versions();
        world.start();
        world.run_task("1", completion);
        world
    }

    fn change_deployment(&mut self, change: DeploymentChange) {
        let mutation = Mutation::ChangeDeployment {
            namespace: "default".into(),
            name: "d".into(),
            identity: "operator".into(),
            unpolled: Default::default(),
            change,
        };
        self.call(mutation).unwrap();
    }

    fn register(&mut self, build: &str, kind: TaskKind, queue: &str) {
        let (build_id, queue) = (build.into(), queue.into());
        self.change_deployment(DeploymentChange::Register {
            build_id,
            queue,
            kind,
        });
    }

    fn set_current(&mut self, build: &str) {
        self.change_deployment(DeploymentChange::SetCurrent(choice(build)));
    }

    fn set_ramp(&mut self, build: &str, percentage: f32) {
        let choice = choice(build);
        self.change_deployment(DeploymentChange::SetRamping { choice, percentage });
    }

    /// Fires what is due, and delivers all messages. Returns the number of mutations.
    fn settle(&mut self) -> usize {
        let mut mutations = 0;
        loop {
            if self.next_due().is_some_and(|(_, at)| at <= self.now) {
                self.fire();
            } else if let Some(message) = resume::outbox(&self.memory, None, 1).unwrap().pop() {
                self.call(Mutation::DeliverMessage(message)).unwrap();
            } else {
                return mutations;
            }
            mutations += 1;
        }
    }

    fn start_with(
        &mut self,
        id: &str,
        change: impl FnOnce(&mut wire::StartWorkflowExecutionRequest),
    ) -> Result<Reply, Refusal> {
        let mut request = start_request();
        (request.workflow_id, request.request_id) = (id.into(), id.into());
        change(&mut request);
        self.call(Mutation::StartWorkflowExecution(request.into()))
    }

    fn claim_as(&mut self, poller: Reservation) -> Option<AssignedTask> {
        match self.call(Mutation::ClaimTask(poller)).unwrap() {
            Reply::Claimed(task) => task.map(|task| *task),
            other => panic!("{other:?}"),
        }
    }

    fn task_of(&mut self, build: &str, queue: &str) -> Option<AssignedWorkflowTask> {
        match self.claim_as(poller(build, TaskKind::Workflow, queue))? {
            AssignedTask::Workflow(task) => Some(task),
            AssignedTask::Activity(task) => panic!("{task:?}"),
        }
    }

    fn gets_activity(&mut self, build: &str, queue: &str) -> bool {
        self.claim_as(poller(build, TaskKind::Activity, queue))
            .is_some()
    }

    /// Requires that only this version gets the next task of `q`, and returns the task.
    #[track_caller]
    fn only_for(&mut self, build: &str) -> AssignedWorkflowTask {
        for other in ["", "1", "2"].into_iter().filter(|other| *other != build) {
            assert_eq!(self.task_of(other, "q"), None, "version {other:?}");
        }
        self.task_of(build, "q").unwrap()
    }

    #[track_caller]
    fn run_task(&mut self, build: &str, completion: Completion) -> Reply {
        let task = self.only_for(build);
        self.complete_with(&task.token, completion).unwrap()
    }

    fn newest_run(&self, id: &str) -> Run {
        self.runs()
            .into_iter()
            .rfind(|run| run.run.id == id)
            .unwrap()
    }

    fn versioning_info(&self) -> WorkflowExecutionVersioningInfo {
        let run = self.newest_run("main");
        let described = read::describe::workflow_execution(&self.memory, &run, String::new());
        let info = described.unwrap().workflow_execution_info.unwrap();
        info.versioning_info.unwrap_or_default()
    }

    /// Returns the JSON of a search attribute of `main`.
    fn attribute(&self, name: &str) -> String {
        let payload = self.newest_run("main").search_attributes.remove(name);
        String::from_utf8(payload.map(|it| it.data.to_vec()).unwrap_or_default()).unwrap()
    }
}

fn choice(build: &str) -> Choice {
    Choice {
        build_id: (!build.is_empty()).then(|| build.to_owned()),
        ..Choice::default()
    }
}
