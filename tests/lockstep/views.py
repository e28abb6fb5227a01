"""What a server shows of a workflow run, a standalone activity or a schedule, and what it will do next by itself."""

import time
from collections.abc import Iterator
from dataclasses import dataclass, field

from server import Message
from temporalio.api.enums.v1 import EventType
from temporalio.api.history.v1 import HistoryEvent
from temporalio.api.workflowservice.v1 import DescribeWorkflowExecutionResponse

# Values in the enums for the states of runs, tasks and activities.
RUNNING = SCHEDULED = 1
STARTED = 2
PAUSED = 8
# Values in the enums for Nexus operations, their cancellations, and callbacks.
BACKING_OFF = 2
OPERATION_STARTED = 3
CALLBACK_UNDER_WAY = (2, 3)
KINDS = {number: name.removeprefix("EVENT_TYPE_") for name, number in EventType.items()}
# No case waits for a time that is further away.
NEAR_S = 45
# A workflow task that only carries updates waits this long for a poll.
SPECULATIVE_TASK_S = 5
AT_ONCE = 0.0


def kind_of(event: Message) -> str:
    return KINDS[event.event_type]


def attributes(event: Message) -> Message:
    return getattr(event, event.WhichOneof("attributes"))


def seconds(time_or_duration: Message) -> float:
    return float(time_or_duration.seconds + time_or_duration.nanos / 1e9)


def is_near(moment: float) -> bool:
    return moment < time.time() + NEAR_S


def after(start: Message, limit: Message) -> Iterator[float]:
    """Yields the end of a time-out, if it is set and has begun."""
    if start.seconds and seconds(limit):
        yield seconds(start) + seconds(limit)


def activity_deadlines(info: Message, options: Message, waits_since: Message | None) -> Iterator[float]:
    if info.expiration_time.seconds > 0:
        yield seconds(info.expiration_time)
    if waits_since is not None:
        yield from after(waits_since, options.schedule_to_start_timeout)
    else:
        yield from after(info.last_started_time, options.start_to_close_timeout)
        yield from after(max(info.last_started_time, info.last_heartbeat_time, key=seconds), options.heartbeat_timeout)


@dataclass(eq=False)
class View:
    described: Message
    events: list[Message] = field(default_factory=list)

    @property
    def title(self) -> str:
        """Names the description in reports."""
        raise NotImplementedError

    def deadlines(self) -> Iterator[float]:
        """Yields the times at which the server changes this view by itself."""
        raise NotImplementedError


@dataclass(eq=False)
class Record(View):
    """A deployment, a version, the routing of a queue or an endpoint."""

    kind: str = ""
    # The name of a version that drains, as search attributes spell it.
    draining: str = ""

    @property
    def title(self) -> str:
        return self.kind

    def deadlines(self) -> Iterator[float]:
        yield from ()


class Schedule(View):
    @property
    def title(self) -> str:
        return "schedule"

    def deadlines(self) -> Iterator[float]:
        info = self.described.info
        yield from (
            seconds(due)
            for due in info.future_action_times[:1]
            if not self.described.schedule.state.paused or seconds(due) > time.time()
        )
        if info.buffer_size and not info.running_workflows:
            yield AT_ONCE


class Activity(View):
    @property
    def title(self) -> str:
        return "activity" if self.is_open else "closed activity"

    @property
    def is_open(self) -> bool:
        return bool(self.described.info.status == RUNNING)

    @property
    def is_ready(self) -> bool:
        info = self.described.info
        return self.is_open and info.run_state == SCHEDULED and is_near(info.next_attempt_schedule_time.seconds)

    def deadlines(self) -> Iterator[float]:
        info = self.described.info
        if self.is_open:
            since = max(
                info.schedule_time, info.last_attempt_complete_time, info.next_attempt_schedule_time, key=seconds
            )
            yield from activity_deadlines(info, info, since if info.run_state == SCHEDULED else None)


class Run(View):
    @property
    def title(self) -> str:
        return "run" if self.is_open else "closed run"

    @property
    def info(self) -> Message:
        return self.described.workflow_execution_info

    @property
    def versioning(self) -> Message:
        return self.info.versioning_info

    @property
    def started(self) -> Message:
        return (self.events or [HistoryEvent()])[0].workflow_execution_started_event_attributes

    @property
    def task(self) -> Message:
        return self.described.pending_workflow_task

    @property
    def is_open(self) -> bool:
        return self.info.status in (RUNNING, PAUSED)

    @property
    def is_paused(self) -> bool:
        return bool(self.info.status == PAUSED)

    @property
    def is_calling_back(self) -> bool:
        return any(callback.state in CALLBACK_UNDER_WAY for callback in self.described.callbacks)

    @property
    def pinned_version(self) -> str:
        """Returns the version whose drainage this run holds up."""
        fields = {
            key: value.data.decode().strip('"') for key, value in self.info.search_attributes.indexed_fields.items()
        }
        is_pinned = self.is_open and fields.get("TemporalWorkflowVersioningBehavior") == "Pinned"
        return fields.get("TemporalWorkerDeploymentVersion", "") if is_pinned else ""

    def operations(self) -> dict[str, Message]:
        """Returns the pending Nexus operations by name."""
        return {one.operation: one for one in self.described.pending_nexus_operations if self.is_open}

    @property
    def has_task(self) -> bool:
        return self.is_open and self.task.state == SCHEDULED

    @property
    def is_idle(self) -> bool:
        return not (self.is_open and self.task.state)

    @property
    def has_speculative_task(self) -> bool:
        """A task that only carries updates is shown in the history, but not stored."""
        return self.has_task and self.task.attempt == 1 and len(self.events) > self.info.history_length

    @property
    def is_from_reset(self) -> bool:
        return any(failed.new_run_id for failed in self.all("WORKFLOW_TASK_FAILED"))

    def all(self, *kinds: str) -> list[Message]:
        """Returns the attributes of the events of these kinds."""
        return [attributes(event) for event in self.events if kind_of(event) in kinds]

    def task_queue(self) -> str:
        """Returns the queue of the last workflow task."""
        return "".join(task.task_queue.name for task in self.all("WORKFLOW_TASK_SCHEDULED")[-1:])

    def ready_activities(self) -> list[str]:
        return [
            a.activity_id
            for a in self.described.pending_activities
            if self.is_open and a.state == SCHEDULED and is_near(a.next_attempt_schedule_time.seconds)
        ]

    def open_items(self) -> dict[str, int]:
        """Returns the activities, timers and updates that are open in the history, with their first event."""
        names = {
            "ACTIVITY_TASK_SCHEDULED": "activity_id",
            "TIMER_STARTED": "timer_id",
            "WORKFLOW_EXECUTION_UPDATE_ACCEPTED": "protocol_instance_id",
        }
        items: dict[str, int] = {}
        for event in self.events:
            kind, fields = kind_of(event), attributes(event)
            if kind in names:
                items[getattr(fields, names[kind])] = event.event_id
            elif items and kind != "ACTIVITY_TASK_STARTED":
                ended = [getattr(fields, name + "_event_id", 0) for name in ("scheduled", "started", "accepted")]
                items = {name: first for name, first in items.items() if first not in ended}
        return items

    def operation_deadlines(self) -> Iterator[float]:
        for one in self.described.pending_nexus_operations:
            if BACKING_OFF in (one.state, one.cancellation_info.state):
                yield AT_ONCE
            ends = list(after(one.scheduled_time, one.schedule_to_close_timeout))
            if one.state != OPERATION_STARTED:
                # A time-out also cuts the request short, so no step fits before it.
                ends += after(one.scheduled_time, one.schedule_to_start_timeout)
                ends = [AT_ONCE for end in ends if is_near(end)]
            yield from ends
            for event in self.events:
                if event.nexus_operation_started_event_attributes.scheduled_event_id == one.scheduled_event_id:
                    yield from after(event.event_time, one.start_to_close_timeout)

    def deadlines(self) -> Iterator[float]:
        if self.is_calling_back:
            yield AT_ONCE
        if not self.is_open or not self.events:
            return
        yield from self.operation_deadlines()
        more = self.described.workflow_extended_info
        yield from (
            seconds(end) for end in (more.run_expiration_time, more.execution_expiration_time) if end.seconds > 0
        )
        yield from (AT_ONCE for child in self.described.pending_children if not child.run_id)
        for activity in self.described.pending_activities:
            if not activity.paused and not self.is_paused:
                since = (
                    None
                    if activity.last_started_time.seconds > 0 and activity.state != SCHEDULED
                    else activity.scheduled_time
                )
                yield from activity_deadlines(activity, activity.activity_options, since)
        last = self.events[-1]
        if self.task.state == STARTED:
            yield from after(self.task.started_time, self.described.execution_config.default_workflow_task_timeout)
        elif self.task.state == SCHEDULED:
            if self.has_speculative_task and "sticky" not in self.task_queue():
                yield seconds(self.task.scheduled_time) + SPECULATIVE_TASK_S
        elif self.is_paused:
            return
        elif not self.task_queue():
            yield seconds(self.info.execution_time)
        elif kind_of(last).endswith("INITIATED"):
            yield AT_ONCE
        else:
            yield from after(last.event_time, last.timer_started_event_attributes.start_to_fire_timeout)


NO_RUN = Run(DescribeWorkflowExecutionResponse())
