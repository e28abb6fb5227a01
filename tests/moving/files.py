"""Imports histories from files, shows and resets them, and requires that bad files are refused by run and event."""

import copy
import json
import re
from collections.abc import Callable
from typing import Any

from api import Access, Api, encode, require_equal
from crowd import DAY, answer, begin, complete, finish_activity, poll, start_activity, timer
from rig import TEMPORAL, Cluster, Ended, Rig
from temporalio.api.enums.v1 import WorkflowExecutionStatus
from temporalio.api.export.v1 import ExportedExecutions, WorkflowExecutions

Events = list[dict[str, Any]]
# The prefixes of the enums that the histories of this test have.
PREFIXES = "EVENT_TYPE|TASK_QUEUE_KIND|WORKFLOW_ID_REUSE_POLICY|CONTINUE_AS_NEW_INITIATOR|RETRY_STATE|TIMEOUT_TYPE"


def in_old_spelling(text: str) -> str:
    """Turns "EVENT_TYPE_TIMER_FIRED" into "TimerFired", as Temporal wrote it before 1.23."""
    return re.sub(f'"(?:{PREFIXES})_([A-Z_]+)"', lambda found: f'"{found[1].title().replace("_", "")}"', text)


class Files:
    def __init__(self, rig: Rig, source: Api) -> None:
        self.rig, self.source = rig, source
        self.cluster = Cluster(rig, "a")
        self.target = Api(self.cluster.access, "default")

    def temporal(self, api: Api, *words: str) -> str:
        where = ["--address", api.access.address, "--namespace", api.namespace]
        return self.rig.run([TEMPORAL, "workflow", *words, *where]).succeeded()

    def show(self, api: Api, workflow_id: str) -> str:
        return self.temporal(api, "show", "--workflow-id", workflow_id, "--output", "json")

    def closed(self, workflow_id: str) -> str:
        """Runs a workflow with one activity at the source, and returns its run id."""
        finish_activity(self.source, workflow_id, start_activity(self.source, workflow_id))
        return self.run_id(workflow_id)

    def run_id(self, workflow_id: str) -> str:
        return str(self.source.describe(workflow_id).workflow_execution_info.execution.run_id)

    def load(self, contents: dict[str, str | bytes], *options: str) -> Ended:
        for name, content in contents.items():
            (self.rig.folder / name).write_bytes(content.encode() if isinstance(content, str) else content)
        named = [f"--file={name}" for name in contents]
        return self.rig.steadfast("import", *named, "--namespace=default", *self.target.access.as_target(), *options)

    def require_copy(self, workflow_id: str) -> None:
        run_id = self.run_id(workflow_id)
        require_equal(self.target.history(workflow_id, run_id), self.source.history(workflow_id), workflow_id)
        rows = self.target.rows(f"WorkflowId = '{workflow_id}' AND ExecutionStatus = 'Completed'")
        require_equal([row.execution.run_id for row in rows], [run_id], f"the rows of {workflow_id}")

    def check_json(self) -> None:
        self.closed("new")
        self.closed("old")
        new, old = self.show(self.source, "new"), in_old_spelling(self.show(self.source, "old"))
        assert '"EVENT_TYPE_ACTIVITY_TASK_STARTED"' in new and '"ActivityTaskStarted"' in old
        for _ in range(2):
            self.load({"new.json": new, "old.json": old}).succeeded()
            self.require_copy("new")
            self.require_copy("old")
        require_equal(json.loads(self.show(self.target, "new")), json.loads(new), "the shown history")

        self.temporal(self.target, "reset", "--workflow-id=new", "--type=LastWorkflowTask", "--reason=test")
        answer(self.target, poll(self.target, "new"), complete("again"))
        require_equal(self.target.result("new"), "again", "the result after the reset")
        require_equal(self.target.kinds("new").count("ACTIVITY_TASK_COMPLETED"), 1, "the activities before the reset")

        # Histories of old servers do not name their workflow.
        events = json.loads(old)["events"]
        del events[0]["workflowExecutionStartedEventAttributes"]["workflowId"]
        nameless, run_id = {"nameless.json": json.dumps({"events": events})}, "0e3a1c52-7b1d-4c0e-9d55-3f6a2b8c9d10"
        self.load(dict(nameless)).refused("--workflow-id")
        self.load(dict(nameless), "--workflow-id=named", f"--run-id={run_id}").succeeded()
        require_equal(self.target.result("named", run_id), "paid", "the result of the named run")

    def check_exports(self) -> None:
        runs = {}
        for name in ("hourly-1", "hourly-2", "hourly-3"):
            self.closed(name)
            runs[name] = {"history": {"events": self.source.history(name)}}
        names: dict[str, Any] = {"activity_type": {"name": "pay"}, "task_queue": {"name": "alone"}}
        self.source.call("StartActivityExecution", activity_id="alone", start_to_close_timeout=DAY, **names)
        task = self.source.call("PollActivityTaskQueue", task_queue={"name": "alone"})
        self.source.call("RespondActivityTaskCompleted", task_token=task.task_token, result=encode("paid"))
        whole: dict[str, Any] = {"activity_id": "alone", "include_input": True, "include_outcome": True}
        activity = self.source.call("DescribeActivityExecution", **whole)

        # An export may hold a run twice.
        older: dict[str, Any] = {"items": [runs["hourly-1"], runs["hourly-2"], runs["hourly-1"]]}
        newer: dict[str, Any] = {
            "workflows": [runs["hourly-2"], runs["hourly-3"]],
            "activities": [{"activity": activity}],
        }
        exports = WorkflowExecutions(**older).SerializeToString(), ExportedExecutions(**newer).SerializeToString()
        self.load({"cut.export": exports[0][:100]}).refused("cut.export")
        self.load({"older.export": exports[0], "newer.export": exports[1]}).succeeded()
        for name in runs:
            self.require_copy(name)
        moved = self.target.call("DescribeActivityExecution", run_id=activity.run_id, **whole)
        require_equal((moved.input, moved.outcome), (activity.input, activity.outcome), "the standalone activity")

    def check_open(self) -> None:
        answer(self.source, begin(self.source, "open"), timer())
        file: dict[str, str | bytes] = {"open.json": self.show(self.source, "open")}
        self.load(file).refused(self.run_id("open"), "--open")
        self.load(file, "--open").succeeded()
        status = self.target.describe("open", self.run_id("open")).workflow_execution_info.status
        require_equal(status, WorkflowExecutionStatus.WORKFLOW_EXECUTION_STATUS_PAUSED, "the status of the open run")
        self.temporal(self.target, "reset", "--workflow-id=open", "--type=FirstWorkflowTask", "--reason=test")
        answer(self.target, poll(self.target, "open"), complete("reset"))
        require_equal(self.target.result("open"), "reset", "the result after the reset")

    def check_bad_files(self) -> None:
        run_id, text = self.closed("bad"), self.show(self.source, "bad")
        count = self.target.count()
        self.load({"half.json": text[: len(text) // 2]}).refused("half.json")
        self.load({"empty.json": ""}).refused("empty.json")
        for name, (events, event_ids) in damaged(json.loads(text)["events"]).items():
            ended = self.load({f"{name}.json": json.dumps({"events": events})}, "--workflow-id=bad")
            ended.refused(run_id)
            named = {int(number) for number in re.findall(r"\bevent (\d+)", ended.stdout + ended.stderr, re.I)}
            assert named & event_ids, f"expected one of the events {event_ids}, but {ended}"
        require_equal(self.target.count(), count, "the number of runs after bad files")
        self.load({"bad.json": text}).succeeded()
        self.require_copy("bad")


def damaged(events: Events) -> dict[str, tuple[Events, set[int]]]:
    """Returns bad forms of a history, each with the events that a refusal may name.

    The events are: start, a workflow task (2 to 4), an activity (5 to 7), a workflow task (8 to 10), completion.
    """
    require_equal(len(events), 11, "the length of the history")

    def numbered(order: list[int]) -> Events:
        return [events[old - 1] | {"eventId": str(new)} for new, old in enumerate(order, 1)]

    def changed(event_id: int, **attributes: object) -> Events:
        result = copy.deepcopy(events)
        next(value for key, value in result[event_id - 1].items() if key.endswith("Attributes")).update(attributes)
        return result

    mislabelled = [*events[:6], events[6] | {"eventType": "EVENT_TYPE_TIMER_FIRED"}, *events[7:]]
    return {
        "gap": (events[:5] + events[6:], {6, 7}),
        "swapped": ([*events[:5], events[6], events[5], *events[7:]], {6, 7}),
        "doubled": (events[:6] + events[5:], {6, 7}),
        "completed-before-scheduled": (numbered([1, 2, 3, 4, 7, 6, 5, 8, 9, 10, 11]), {5}),
        "unknown-activity": (changed(7, scheduledEventId="3"), {7}),
        "future-reference": (changed(4, startedEventId="9"), {4}),
        "wrong-type": (mislabelled, {7}),
        "second-start": (numbered([1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 1, 11]), {11}),
        "after-the-end": (numbered([*range(1, 12), 8]), {11, 12}),
    }


def check_files(rig: Rig, temporal: Callable[[], Access]) -> None:
    files = Files(rig, Api(temporal(), "files").register())
    files.check_json()
    files.check_exports()
    files.check_open()
    files.check_bad_files()
    files.cluster.require_sound()
