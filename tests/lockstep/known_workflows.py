"""How workflows differ on purpose. Each name begins a row in differences.md."""

import time
from functools import partial

from compare import Difference
from normalise import show_duration
from scene import Known, Scene, Sort
from views import NO_RUN, STARTED, attributes, is_near, kind_of, seconds

listed = partial(Known, Sort.LISTED)
STICKY_GRACE_S = 10


def continues_before_its_time(scene: Scene, difference: Difference) -> bool:
    """The run was woken before its planned start, and continued as new or was retried."""
    old = scene.before[-1].get(scene.step.name, NO_RUN)
    continues = any(command.op in ("continue", "fail") for command in scene.step.commands)
    return continues and difference.name == scene.step.name and not is_near(seconds(old.info.execution_time))


def signal_is_there(scene: Scene, difference: Difference) -> bool:
    """The step repeats a signal that Steadfast's run has, in its history or behind a running task."""
    run = scene.right.run(scene.step.name)
    count = [signal.request_id for signal in run.all("WORKFLOW_EXECUTION_SIGNALED")].count(scene.step["request"])
    is_buffered = count == 0 and run.task.state == STARTED
    return difference.name == scene.step.name and scene.repeats("request") and (count == 1 or is_buffered)


def repeats_signal_with_start(scene: Scene, difference: Difference) -> bool:
    return scene.step.op == "signal_start" and signal_is_there(scene, difference)


def repeats_accepted_update(scene: Scene, difference: Difference) -> bool:
    run = scene.right.run(difference.name)
    return (
        scene.step.op == "update_start"
        and scene.repeats("request", "id")
        and not run.is_open
        and scene.step["id"] in run.open_items()
    )


def starts_abandoned_child(scene: Scene, difference: Difference) -> bool:
    children = [one.name for one in scene.step.commands if one.op == "child" and one["close"] == "ABANDON"]
    return difference.name in children and not scene.left.run(scene.step.name).is_open


def follows_query(scene: Scene, difference: Difference) -> bool:
    """A query has been served since the last task of a worker that is gone."""
    steps = [step for step in scene.steps if step.name == difference.name and step.op in ("complete", "serve")]
    return bool(steps) and steps[-1].op == "serve"


def update_task_has_moved(scene: Scene, difference: Difference) -> bool:
    left, _ = scene.runs(difference)
    seen = [left, *(runs.get(difference.name, NO_RUN) for runs in scene.before)]
    return any(
        run.has_speculative_task and len(run.events) == difference.event_id and run.task_queue().endswith("gone")
        for run in seen
    )


def waited_in_sticky_queue(scene: Scene, difference: Difference) -> bool:
    run = scene.before[-1].get(difference.name, NO_RUN)
    return (
        scene.step.op == "poll"
        and run.task_queue().endswith("live")
        and time.time() > scene.right.sticky_polled.get(difference.name, time.time()) + STICKY_GRACE_S
    )


def repeats_update(scene: Scene, difference: Difference) -> bool:
    return any(
        (step.name, step["id"]) == (difference.name, scene.step["id"]) and not refused
        for step, refused in zip(scene.steps[:-1], scene.refused, strict=False)
        if step.op.startswith("update")
    )


def starts_attempts_anew(scene: Scene, difference: Difference) -> bool:
    """New events have made attempt 1 of a task whose time-out had grown, and Steadfast uses the run's own."""
    left, _ = scene.runs(difference)
    had_grown = any(runs.get(difference.name, NO_RUN).task.attempt >= 4 for runs in scene.before)
    is_first = any(
        attributes(event).attempt == 1
        for event in left.events[difference.event_id - 1 :][:1]
        if kind_of(event) == "WORKFLOW_TASK_SCHEDULED"
    )
    return (
        had_grown
        and is_first
        and difference.right == show_duration(left.described.execution_config.default_workflow_task_timeout)
    )


ALL = [
    listed(
        "Continue-as-new or retry of a run that was woken before its time",
        r"WORKFLOW_EXECUTION_STARTED\.first_workflow_task_backoff = \d+s / (-|3600s|0\.\d+s)",
        continues_before_its_time,
        ends=True,
    ),
    listed("Repeated signal-with-start", r"signal_start\.started = - / True", repeats_signal_with_start),
    listed(
        "Repeated signal-with-start",
        r"exists = True / False|signal_start: (ALREADY_EXISTS|RESOURCE_EXHAUSTED) / OK = .*",
        repeats_signal_with_start,
        ends=True,
    ),
    listed(
        "Repeated update-with-start whose run closed after it accepted the update",
        r"exists = True / False|update_start: \w+ / OK = .*",
        repeats_accepted_update,
        ends=True,
    ),
    listed(
        "Child with the policy ABANDON whose parent closes in the same workflow task",
        r"exists = False / True",
        starts_abandoned_child,
        ends=True,
    ),
    listed(
        "Query whose sticky worker is gone",
        r"WORKFLOW_TASK_SCHEDULED\.task_queue\.name = (\w) / \1-sticky-gone",
        follows_query,
        ends=True,
    ),
    listed(
        "Workflow task for an update whose sticky worker is gone",
        r"WORKFLOW_TASK_SCHEDULED\.task_queue\.\w+ = ((\w)-sticky-gone / \2|\w+_STICKY / \w+_NORMAL|\w / -)",
        update_task_has_moved,
    ),
    listed(
        "Task in a sticky queue that nobody has polled for 10 s",
        r"history: WORKFLOW_TASK_COMPLETED / WORKFLOW_EXECUTION_STARTED = .*",
        waited_in_sticky_queue,
        ends=True,
    ),
    listed(
        "Repeated update while the workflow task fails",
        r"update\w*: (FAILED_PRECONDITION|RESOURCE_EXHAUSTED) / (no answer|OK) = .*",
        repeats_update,
        ends=True,
    ),
    listed(
        "Retried workflow task that new events turn into attempt 1",
        r"WORKFLOW_TASK_SCHEDULED\.start_to_close_timeout = .*",
        starts_attempts_anew,
    ),
]
