"""How workflows differ on purpose. Each name begins a row in a page of differences."""

import time

from compare import Difference
from normalise import show_duration
from scene import Rules, Scene, Sort
from views import STARTED, is_near, seconds

listed = Rules(Sort.LISTED)
STICKY_GRACE_S = 10


@listed(
    "Continue-as-new or retry of a run that was woken before its time",
    r"WORKFLOW_EXECUTION_STARTED\.first_workflow_task_backoff = \d+s / (-|3600s|0\.\d+s)",
    ends=True,
)
def waits_for_own_back_off(scene: Scene, found: Difference) -> bool:
    old = scene.earlier(scene.step.name)[-1]
    if found.name != scene.step.name or is_near(seconds(old.info.execution_time)):
        return False
    is_slow = seconds(old.started.retry_policy.initial_interval) >= 3600
    ends = [command for command in scene.step.commands if command.op in ("continue", "fail")]
    return any((is_slow if end.op == "fail" else bool(end["wait"])) == (found.right == "3600s") for end in ends)


@listed(
    "Repeated signal-with-start",
    r"exists = True / False|signal_start: (ALREADY_EXISTS|RESOURCE_EXHAUSTED) / OK = .*",
    ends=True,
)
def signal_is_there(scene: Scene, found: Difference) -> bool:
    """The step repeats a signal that Steadfast's run has, in its history or behind a running task."""
    step, run = scene.step, scene.right.run(scene.step.name)
    # An event that was imported from Temporal 1.31 has no request id.
    ids = [one.request_id or scene.request_id(one.input) for one in run.all("WORKFLOW_EXECUTION_SIGNALED")]
    count = ids.count(step["request"])
    is_there = count == 1 or (count == 0 and run.task.state == STARTED)
    return (step.op, step.name) == ("signal_start", found.name) and scene.repeats("request") and is_there


@listed("Repeated signal-with-start", r"signal_start\.started = - / True")
def has_started_the_run(scene: Scene, found: Difference) -> bool:
    return signal_is_there(scene, found) and scene.request_id(scene.ours(found).started.input) == scene.step["request"]


@listed(
    "Repeated update-with-start whose run closed after it accepted the update",
    r"exists = True / False|update_start: \w+ / OK = .* / .*outcome\.failure.*",
    ends=True,
)
def repeats_accepted_update(scene: Scene, found: Difference) -> bool:
    step, run = scene.step, scene.right.run(found.name)
    is_left_open = not run.is_open and step["id"] in run.open_items()
    return step.op == "update_start" and scene.repeats("request", "id") and is_left_open


@listed(
    "Child with the policy ABANDON whose parent closes in the same workflow task", r"exists = False / True", ends=True
)
def starts_abandoned_child(scene: Scene, found: Difference) -> bool:
    step, ours = scene.step, scene.ours(found)
    is_child = ours.info.parent_execution.workflow_id == scene.right.prefix + step.name
    is_asked = any((one.op, one.name, one["close"]) == ("child", found.name, "ABANDON") for one in step.commands)
    return is_asked and is_child and ours.is_open and not scene.left.run(step.name).is_open


@listed("Query whose sticky worker is gone", r"\w+_SCHEDULED\.task_queue\.name = (\w) / \1-sticky-gone", ends=True)
def follows_query(scene: Scene, found: Difference) -> bool:
    """A query has been served since the last task."""
    ops = [step.op for step in scene.steps if step.name == found.name and step.op in ("complete", "serve")]
    return ops[-1:] == ["serve"]


@listed(
    "Workflow task for an update whose sticky worker is gone",
    r"WORKFLOW_TASK_SCHEDULED\.task_queue\.\w+ = ((\w)-sticky-gone / \2|\w+_STICKY / \w+_NORMAL|\w / -)",
)
def update_task_has_moved(scene: Scene, found: Difference) -> bool:
    return any(
        run.has_speculative_task and len(run.events) == found.event_id and run.task_queue().endswith("gone")
        for run in [scene.theirs(found), *scene.earlier(found.name)]
    )


@listed(
    "Task in a sticky queue that nobody has polled for 10 s",
    r"history: WORKFLOW_TASK_COMPLETED / WORKFLOW_EXECUTION_STARTED = (.*) / .* \1",
    ends=True,
)
def waited_in_sticky_queue(scene: Scene, found: Difference) -> bool:
    has_waited = time.time() > scene.right.sticky_polled.get(found.name, time.time()) + STICKY_GRACE_S
    return scene.step.op == "poll" and scene.earlier(found.name)[-1].task_queue().endswith("live") and has_waited


@listed(
    "Repeated update while the workflow task fails",
    r"update\w*: (FAILED_PRECONDITION|RESOURCE_EXHAUSTED) / (no answer|OK) = .*",
    ends=True,
)
def joins_first_update(scene: Scene, found: Difference) -> bool:
    """Steadfast answers if the first update has reached the stage that the step waits for."""
    step, run = scene.step, scene.theirs(found)
    is_repeated = any(
        one.op.startswith("update") and (one.name, one["id"]) == (found.name, step["id"]) and not refused
        for one, refused in zip(scene.steps[:-1], scene.refused, strict=False)
    )
    is_accepted = any(one.protocol_instance_id == step["id"] for one in run.all("WORKFLOW_EXECUTION_UPDATE_ACCEPTED"))
    has_reached = is_accepted and (bool(step["until"]) or step["id"] not in run.open_items())
    return is_repeated and has_reached == found.kind.endswith("OK")


@listed("Retried workflow task that new events turn into attempt 1", r"WORKFLOW_TASK_\w+\.start_to_close_timeout = .*")
def starts_attempts_anew(scene: Scene, found: Difference) -> bool:
    """New events have made attempt 1 of a task whose time-out had grown, and Steadfast uses the run's own."""
    left = scene.theirs(found)
    had_grown = any(run.task.attempt >= 4 for run in scene.earlier(found.name))
    is_first = any(
        x.workflow_task_scheduled_event_attributes.attempt == 1 for x in left.events[found.event_id - 1 :][:1]
    )
    usual = show_duration(left.described.execution_config.default_workflow_task_timeout)
    return had_grown and is_first and found.right == usual
