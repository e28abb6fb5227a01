"""Fills a namespace with runs of several shapes, and compares two servers. It plays the worker itself."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from typing import Any

from api import Api, Message, decode, encode, require_equal, wait_for
from temporalio.api.command.v1 import Command

# No time-out of these runs fires during a test.
DAY = timedelta(days=1)
LANES = 8
SHAPES = ["closed", "timer", "activity", "parent", "chain"]
# A parent has a child, and a chain has a second run.
RUNS_OF_SHAPES = 7

Key = tuple[str, str]
Snapshot = dict[Key, dict[str, object]]


def command(kind: str, **attributes: object) -> Command:
    fields: dict[str, Any] = {"command_type": f"COMMAND_TYPE_{kind.upper()}"}
    fields[f"{kind}_command_attributes"] = attributes
    return Command(**fields)


def answer(api: Api, task: Message, *commands: Command) -> Message:
    assert task.task_token, "no workflow task came"
    return api.call("RespondWorkflowTaskCompleted", task_token=task.task_token, commands=commands)


def poll(api: Api, queue: str) -> Message:
    return api.call("PollWorkflowTaskQueue", task_queue={"name": queue})


def begin(api: Api, workflow_id: str, queue: str = "") -> Message:
    """Starts a workflow, and returns its first task. By default, the workflow has a queue of its own."""
    memo = {"fields": {"customer": encode(workflow_id).payloads[0]}}
    limit = timedelta(minutes=2)
    started = api.start(
        workflow_id, queue or workflow_id, memo=memo, workflow_task_timeout=limit, request_eager_execution=True
    )
    return started.eager_workflow_task


def timer(duration: timedelta = DAY) -> Command:
    return command("start_timer", timer_id="t", start_to_fire_timeout=duration)


def complete(result: object) -> Command:
    return command("complete_workflow_execution", result=encode(result))


def start_activity(api: Api, workflow_id: str) -> bytes:
    """Starts a workflow with a running activity, and returns the activity's token."""
    names = {"activity_id": "pay", "activity_type": {"name": "pay"}, "task_queue": {"name": workflow_id}}
    schedule = command("schedule_activity_task", **names, start_to_close_timeout=DAY, request_eager_execution=True)
    token: bytes = answer(api, begin(api, workflow_id), schedule).activity_tasks[0].task_token
    api.call("RecordActivityTaskHeartbeat", task_token=token, details=encode("half"))
    return token


def finish_activity(api: Api, workflow_id: str, token: bytes) -> None:
    """Completes the activity of `start_activity`, and then its workflow."""
    api.call("RespondActivityTaskCompleted", task_token=token, result=encode("paid"))
    task = poll(api, workflow_id)
    (result,) = [it.activity_task_completed_event_attributes.result for it in task.history.events[-3:-2]]
    answer(api, task, complete(decode(result)))
    require_equal(api.result(workflow_id), "paid", workflow_id)


def in_lanes(work: Callable[[int], object], numbers: range) -> None:
    def lane(first: int) -> None:
        for number in numbers[first::LANES]:
            work(number)

    with ThreadPoolExecutor(LANES) as pool:
        list(pool.map(lane, range(LANES)))


def fill(api: Api, each: int) -> dict[str, bytes]:
    """Makes `each` workflows of each shape, and waits until lists show them. Returns the activities' tokens."""
    tokens, before = {}, api.count()

    def make(number: int) -> None:
        shape = SHAPES[number % len(SHAPES)]
        name = f"{shape}-{number // len(SHAPES)}"
        again = {"workflow_type": {"name": "Parked"}, "task_queue": {"name": "nobody"}}
        if shape == "activity":
            tokens[name] = start_activity(api, name)
        elif shape == "parent":
            answer(
                api, begin(api, name), command("start_child_workflow_execution", workflow_id=f"{name}-child", **again)
            )
            api.wait_for_event(name, "CHILD_WORKFLOW_EXECUTION_STARTED")
            api.wait_for_event(f"{name}-child", "WORKFLOW_TASK_SCHEDULED")
        elif shape == "chain":
            answer(api, begin(api, name), command("continue_as_new_workflow_execution", **again))
            api.wait_for_event(name, "WORKFLOW_TASK_SCHEDULED")
        else:
            answer(api, begin(api, name), timer() if shape == "timer" else complete("done"))

    in_lanes(make, range(each * len(SHAPES)))
    wait_for(api.count, before + each * RUNS_OF_SHAPES, "the number of runs")
    return tokens


def facts(message: Message, *names: str) -> dict[str, object]:
    return {name: getattr(message, name) for name in names}


def times(message: Message, *names: str) -> dict[str, object]:
    return {name: getattr(message, name).ToMilliseconds() for name in names}


def snapshot(api: Api, query: str = "") -> Snapshot:
    """Returns what users see of each listed run, and what must not change when it moves."""
    runs: Snapshot = {}
    for row in api.rows(query):
        key = (row.execution.workflow_id, row.execution.run_id)
        assert key not in runs, f"the list has {key} twice"
        described = api.describe(*key)
        info = described.workflow_execution_info
        runs[key] = facts(info, "type", "status", "task_queue", "memo", "history_length", "parent_execution")
        runs[key] |= facts(info, "first_run_id", "root_execution")
        runs[key] |= times(info, "start_time", "execution_time", "close_time")
        runs[key] |= {f"event {event.event_id}": event for event in api.history(*key)}
        runs[key]["children"] = sorted((it.workflow_id, it.run_id) for it in described.pending_children)
        for activity in described.pending_activities:
            names = ["state", "attempt", "heartbeat_details", "last_failure", "last_worker_identity"]
            runs[key][f"activity {activity.activity_id}"] = facts(activity, *names)
            names = ["scheduled_time", "last_started_time", "last_heartbeat_time", "next_attempt_schedule_time"]
            runs[key][f"times of activity {activity.activity_id}"] = times(activity, *names)
    return runs


def require_same(found: Snapshot, expected: Snapshot) -> None:
    assert expected, "the snapshot is empty"
    require_equal(sorted(found.keys() - expected.keys()), [], "runs that should not exist")
    require_equal(sorted(expected.keys() - found.keys()), [], "missing runs")
    for key, run in expected.items():
        for name in [*run, *found[key]]:
            require_equal(found[key].get(name), run.get(name), f"{name} of {key}")
