"""Parks what only the Python worker has: a Nexus operation, a deployment, a schedule and standalone activities."""

from datetime import timedelta
from typing import Any

from api import Api, Message, decode, encode, require_equal, wait_for, wait_until
from parked import Waits
from temporalio.api.enums.v1 import VersionDrainageStatus
from workers import Workers

QUEUE = "python"
SCHEDULE = "yearly"


def version(api: Api, build: str) -> Message:
    name = {"deployment_name": "shop", "build_id": build}
    return api.call("DescribeWorkerDeploymentVersion", deployment_version=name).worker_deployment_version_info


def set_current(api: Api, build: str) -> None:
    def check() -> None:
        assert version(api, build).task_queue_infos, f"no worker of build {build} polls"
        api.call("SetWorkerDeploymentCurrentVersion", deployment_name="shop", build_id=build)

    def routed() -> str:
        described = api.call("DescribeTaskQueue", task_queue={"name": "pinned"})
        return str(described.versioning_info.current_deployment_version.build_id)

    wait_until(check)
    wait_for(routed, build, "the current build of the queue")


def schedule_info(api: Api) -> Message:
    return api.call("DescribeSchedule", schedule_id=SCHEDULE).info


def trigger(api: Api) -> None:
    patch = {"trigger_immediately": {"overlap_policy": "SCHEDULE_OVERLAP_POLICY_SKIP"}}
    api.call("PatchSchedule", schedule_id=SCHEDULE, patch=patch)


def start_standalone(api: Api, name: str, kind: str, *args: object) -> str:
    names: dict[str, Any] = {"activity_id": name, "activity_type": {"name": kind}, "task_queue": {"name": QUEUE}}
    started = api.call("StartActivityExecution", input=encode(*args), start_to_close_timeout=timedelta(days=1), **names)
    return str(started.run_id)


def standalone_result(api: Api, name: str, run_id: str) -> object:
    described = api.call("DescribeActivityExecution", activity_id=name, run_id=run_id, include_outcome=True)
    return decode(described.outcome.result)


class Features:
    def __init__(self, workers: Workers) -> None:
        self.workers = workers
        self.activities: dict[str, str] = {}
        self.scheduled_id = ""

    def park(self, api: Api) -> None:
        """Comes before the other waits, because nothing here ends by itself."""
        target = {"worker": {"namespace": api.namespace, "task_queue": QUEUE}}
        api.call("CreateNexusEndpoint", spec={"name": api.namespace, "target": target})
        self.activities["done"] = start_standalone(api, "done", "note", "alone")
        self.activities["running"] = start_standalone(api, "running", "token")
        action = {"workflow_id": "report", "workflow_type": {"name": "Parked"}, "task_queue": {"name": QUEUE}}
        schedule = {
            "spec": {"calendar": [{"year": "2099"}]},
            "action": {"start_workflow": action | {"input": encode("signal", 0, 0)}},
        }
        api.call("CreateSchedule", schedule_id=SCHEDULE, schedule=schedule)
        trigger(api)

        set_current(api, "1")
        api.start("pinned-old", "pinned", kind="Pinned")
        api.wait_for_event("pinned-old", "WORKFLOW_TASK_COMPLETED")
        set_current(api, "2")

        api.start("nexus", QUEUE, "nexus", 0, 0)
        api.wait_for_event("nexus", "NEXUS_OPERATION_STARTED")
        wait_for(lambda: len(schedule_info(api).running_workflows), 1, "the running workflows of the schedule")
        self.scheduled_id = schedule_info(api).running_workflows[0].workflow_id
        for name in ("nexus", "nexus-handler", self.scheduled_id):
            Waits.wait_until_idle(api, name)
        wait_until(lambda: self.workers.token("running"))
        wait_for(lambda: standalone_result(api, "done", self.activities["done"]), "alone", "the standalone activity")

    def park_without_workers(self, api: Api) -> None:
        self.activities["queued"] = start_standalone(api, "queued", "note", "late")

    def finish(self, api: Api) -> None:
        require_equal(
            version(api, "1").drainage_info.status,
            VersionDrainageStatus.VERSION_DRAINAGE_STATUS_DRAINING,
            "the old build",
        )
        api.start("pinned-new", "pinned", kind="Pinned")
        for name in ("pinned-old", "pinned-new", "nexus-handler"):
            api.signal(name)
        api.call("RespondActivityTaskCompleted", task_token=self.workers.token("running"), result=encode("by token"))

        assert not api.call("DescribeSchedule", schedule_id=SCHEDULE).schedule.state.paused, "the schedule is paused"
        trigger(api)
        wait_for(lambda: schedule_info(api).overlap_skipped, 1, "the actions that met the running workflow")
        api.signal(self.scheduled_id)

        results = {"pinned-old": "build 1", "pinned-new": "build 2", "nexus": "nexus: go", self.scheduled_id: "go"}
        for name, expected in results.items():
            require_equal(api.result(name), expected, f"the result of {name}")
        wait_for(lambda: len(schedule_info(api).running_workflows), 0, "the running workflows of the schedule")
        require_equal(schedule_info(api).action_count, 1, "the actions of the schedule")

        def outcomes() -> dict[str, object]:
            return {name: standalone_result(api, name, run_id) for name, run_id in self.activities.items()}

        wait_for(outcomes, {"done": "alone", "running": "by token", "queued": "late"}, "the standalone activities")
