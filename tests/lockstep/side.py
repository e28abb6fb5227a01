"""One server during one case: the tasks held, the open calls and all that it has shown."""

import time
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import timedelta
from typing import NamedTuple

from ramp import new_prefix
from server import Fields, Message, OpenCall, Refusal, Server
from steps import Step
from views import AT_ONCE, NO_RUN, Activity, Record, Run, Schedule, View, is_near, seconds


@dataclass
class Pace:
    """The times of one play. Both sides share them."""

    slowness: int
    due: dict[str, int] = field(default_factory=dict)
    # Whether the polls of the current step got a task from the side that went first.
    found: bool | None = None
    # Makes each time-out longer, so that it can outlast an import.
    spare_s: int = 0

    @property
    def soon(self) -> timedelta:
        """A time-out that leaves room for a few steps."""
        return timedelta(seconds=1 + self.slowness + self.spare_s)

    def pause(self) -> None:
        """Waits for an effect that no call can show."""
        time.sleep(0.08 * self.slowness)

    def due_time(self, step: str) -> int:
        """Returns a second in the near future, the same for both sides."""
        return self.due.setdefault(step, int(time.time()) + 1 + self.soon.seconds)


class Waiting(NamedTuple):
    step: Step
    call: OpenCall


class FirstPage(NamedTuple):
    page: Message
    is_backward: bool
    length: int  # of the history at that time


class Side:
    def __init__(self, server: Server, pace: Pace) -> None:
        self.namespace, self.call, self.begin = server.namespace, server.call, server.begin
        self.operate, self.call_as = server.operate, server.call_as
        self.pace = pace
        self.prefix = new_prefix()
        # The names of deployments and endpoints must not contain a dot.
        self.plain_prefix = f"n{uuid.uuid4().hex[:10]}-"
        # By name and then by run id, oldest first.
        self.workflows: dict[str, dict[str, Run]] = {}
        self.activities: dict[str, dict[str, Activity]] = {}
        self.schedules: dict[str, Schedule | None] = {}
        self.tasks: dict[str, Message] = {}
        self.activity_tokens: dict[tuple[str, str], bytes] = {}
        # By name: what the last read of a history or of a standalone activity has left for a later step.
        self.first_pages: dict[str, FirstPage] = {}
        self.long_poll_tokens: dict[str, bytes] = {}
        # Updates, queries and polls for results, by the label of their step.
        self.waiting: dict[str, Waiting] = {}
        # By run id: whether the last task tried to close the run, but new events had arrived.
        self.closing: dict[str, bool] = {}
        # By workflow: the `sticky` option of its last task, and the last poll of its sticky queue.
        self.sticky: dict[str, str] = {}
        self.sticky_polled: dict[str, float] = {}
        # Deployments, versions, the routing of queues and endpoints, by label. A reader returns None for a missing one.
        self.readers: dict[str, Callable[[], Record | None]] = {}
        self.records: dict[str, Record] = {}
        # By queue: the versions that poll it, such as `d1`. By workflow: the version that took its last task.
        self.workers: dict[str, list[str]] = {}
        self.taker: dict[str, str] = {}
        # By deployment: its conflict tokens, oldest first.
        self.conflict_tokens: dict[str, list[bytes]] = {}
        # By name: the last known state of an endpoint, also after its deletion.
        self.endpoints: dict[str, Message] = {}
        # Nexus tasks that came before their step, by what they ask for.
        self.early_nexus_tasks: dict[str, Message] = {}
        # By workflow and operation: the task that awaits an answer, and the last request to start.
        self.nexus_tasks: dict[tuple[str, str], Message] = {}
        self.nexus_starts: dict[tuple[str, str], Message] = {}

    def watch(self, workflow: str) -> str:
        """Adds a workflow to those that are compared, and returns its id."""
        self.workflows.setdefault(workflow, {})
        return self.prefix + workflow

    def queue(self, name: str) -> Fields:
        return dict(name=self.prefix + name, kind="TASK_QUEUE_KIND_NORMAL")

    def run_id(self, name: str, number: str) -> str:
        """Run 1 is the oldest, run 0 the newest. Returns an empty id if there is no such run."""
        ids = [*self.workflows.get(name, ()), *self.activities.get(name, ())]
        return ids[int(number) - 1] if ids and number and int(number) <= len(ids) else ""

    def run(self, workflow: str, number: str = "") -> Run:
        return self.workflows.get(workflow, {}).get(self.run_id(workflow, number) or self.run_id(workflow, "0"), NO_RUN)

    def activity(self, name: str) -> Activity | None:
        return self.activities.get(name, {}).get(self.run_id(name, "0"))

    def is_closing(self, workflow: str) -> bool:
        return self.closing.get(self.run_id(workflow, "0"), False)

    def target(self, step: Step) -> Fields:
        return dict(workflow_id=self.prefix + step.name, run_id=self.run_id(step.name, step["run"]))

    def hold(self, task: Message) -> None:
        """Keeps a workflow task for a later step."""
        if getattr(task, "task_token", b""):
            # Temporal forgets the order of updates after any refused call.
            task.messages.sort(key=lambda message: message.id)
            self.tasks[task.workflow_execution.workflow_id.removeprefix(self.prefix)] = task

    def unanswered(self, *ops: str) -> list[Waiting]:
        return [one for one in self.waiting.values() if one.step.op in ops and not one.call.future.done()]

    def views(self) -> Iterator[tuple[str, str, View]]:
        """Yields each view with its label, such as `a#2`, and its run id."""
        for kind in (self.workflows, self.activities):
            for name, runs in kind.items():
                for number, run_id in enumerate(runs, 1):
                    yield f"{name}#{number}", run_id, runs[run_id]
        yield from ((name, "", schedule) for name, schedule in self.schedules.items() if schedule)
        yield from ((label, "", record) for label, record in self.records.items())

    def deadline(self) -> float | None:
        """Returns the next time at which the server acts by itself, if that is near."""
        times = [moment for _, _, view in self.views() for moment in view.deadlines()]
        for workflow, sticky in self.sticky.items():
            run = self.run(workflow)
            if sticky == "soon" and run.has_task and "sticky" in run.task_queue():
                times.append(seconds(run.task.scheduled_time) + self.pace.soon.seconds)
        if draining := {record.draining for record in self.records.values()} - {""}:
            pinned = {run.pinned_version for runs in self.workflows.values() for run in runs.values()}
            times += [AT_ONCE] * bool(draining - pinned)
        return min(filter(is_near, times), default=None)

    def refresh(self, step: Step, everything: bool) -> bool:
        """Reads again what the step names, or everything. Returns whether a view has changed."""
        before = list(self.views())
        for name in self.schedules:
            self.read_schedule(name)
        for name in self.activities:
            self.read_activity(name)
        for name, runs in self.workflows.items():
            is_over = self.schedules and runs and not self.run(name).is_open  # A schedule uses each id once.
            if (everything and not is_over) or name == step.name:
                self.read_run(name, "")
                for run_id in list(runs)[:-1]:
                    if runs[run_id].is_open or runs[run_id].is_calling_back or (step.op, step.name) == ("reset", name):
                        self.read_run(name, run_id)
        return before != list(self.views())

    def refresh_records(self) -> bool:
        """Reads all records again. Returns whether one has changed."""
        before = {label: record.described for label, record in self.records.items()}
        for label, read in self.readers.items():
            if not (record := read()):
                self.records.pop(label, None)
            elif record.described != before.get(label):
                self.records[label] = record
        return before != {label: record.described for label, record in self.records.items()}

    def read_run(self, name: str, run_id: str) -> None:
        described = self.call(
            "DescribeWorkflowExecution", execution=dict(workflow_id=self.prefix + name, run_id=run_id)
        )
        if isinstance(described, Refusal):
            self.workflows[name].pop(run_id or self.run_id(name, "0"), None)
            return
        described.pending_activities.sort(key=lambda activity: activity.activity_id)
        described.pending_children.sort(key=lambda child: child.initiated_id)
        described.pending_nexus_operations.sort(key=lambda operation: operation.scheduled_event_id)
        described.callbacks.sort(key=lambda callback: seconds(callback.registration_time))
        execution, runs = described.workflow_execution_info.execution, self.workflows[name]
        if runs.get(execution.run_id, NO_RUN).described != described:
            page = self.call("GetWorkflowExecutionHistory", execution=execution)  # A case fits in one page.
            runs[execution.run_id] = Run(described, [] if isinstance(page, Refusal) else list(page.history.events))

    def read_activity(self, name: str, run_id: str = "") -> None:
        parts = {f"include_{part}": True for part in ("input", "outcome", "heartbeat_details", "last_failure")}
        described = self.call("DescribeActivityExecution", activity_id=self.prefix + name, run_id=run_id, **parts)
        runs = self.activities[name]
        if isinstance(described, Refusal):
            runs.clear()
            return
        described.info.ClearField("execution_duration")
        if described.run_id not in runs or runs[described.run_id].described != described:
            runs[described.run_id] = Activity(described)

    def read_schedule(self, name: str) -> None:
        described, known = self.call("DescribeSchedule", schedule_id=self.prefix + name), self.schedules[name]
        if isinstance(described, Refusal):
            self.schedules[name] = None
        elif not known or known.described != described:
            self.schedules[name] = Schedule(described)
            for action in described.info.recent_actions:
                self.watch(action.start_workflow_result.workflow_id.removeprefix(self.prefix))

    def close(self) -> None:
        """Leaves no work behind that would slow later cases down."""
        for waiting in self.waiting.values():
            waiting.call.future.cancel()
        for name in self.schedules:
            self.call("DeleteSchedule", schedule_id=self.prefix + name)
        for name in self.activities:
            self.call("TerminateActivityExecution", activity_id=self.prefix + name)
        for name in self.workflows:
            if self.run(name).is_open:
                self.call("TerminateWorkflowExecution", workflow_execution=dict(workflow_id=self.prefix + name))
        for endpoint in self.endpoints.values():
            self.operate("DeleteNexusEndpoint", id=endpoint.id, version=endpoint.version)
