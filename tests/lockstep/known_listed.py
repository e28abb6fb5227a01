"""The differences that Steadfast has on purpose. Each name begins a row in docs/differences.md."""

import re
import time
from functools import partial
from itertools import dropwhile

from compare import Difference
from normalise import show_duration
from scene import Known, Scene, Sort
from server import Message
from temporalio.api.enums.v1 import ScheduleOverlapPolicy
from views import NO_RUN, STARTED, activity_deadlines, attributes, is_near, kind_of, seconds

listed = partial(Known, Sort.LISTED)
STICKY_GRACE_S = 10
CHILD_END = "CHILD_WORKFLOW_EXECUTION_(COMPLETED|FAILED|CANCELED|TERMINATED|TIMED_OUT)"


def continues_before_its_time(scene: Scene, difference: Difference) -> bool:
    """The run was woken before its planned start, and continued as new."""
    old = scene.before[-1].get(scene.step.name, NO_RUN)
    continues = any(command.op == "continue" for command in scene.step.commands)
    return continues and difference.name == scene.step.name and not is_near(seconds(old.info.execution_time))


def signal_is_there(scene: Scene, difference: Difference) -> bool:
    """The step repeats a signal that Steadfast's run has, in its history or behind a running task."""
    run = scene.right.run(scene.step.name)
    count = [signal.request_id for signal in run.all("WORKFLOW_EXECUTION_SIGNALED")].count(scene.step["request"])
    is_buffered = count == 0 and run.task.state == STARTED
    return difference.name == scene.step.name and scene.repeats("request") and (count == 1 or is_buffered)


def repeats_signal_with_start(scene: Scene, difference: Difference) -> bool:
    return scene.step.op == "signal_start" and signal_is_there(scene, difference)


def repeats_signal_after_reset(scene: Scene, difference: Difference) -> bool:
    """Temporal's reset run has two signals with one request id, and Steadfast's has one."""
    left, right = scene.runs(difference)
    ours = [signal.request_id for signal in right.all("WORKFLOW_EXECUTION_SIGNALED")]
    theirs = [scene.sender(signal.input)["request"] for signal in left.all("WORKFLOW_EXECUTION_SIGNALED")]
    return left.is_from_reset and any(
        request and theirs.count(request) > ours.count(request) == 1 for request in theirs
    )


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


def inherited_children(scene: Scene) -> set[str]:
    """Returns the children that a run has taken over in a reset."""
    return {
        child.workflow_id.removeprefix(scene.right.prefix)
        for runs in scene.right.workflows.values()
        for run_id, run in runs.items()
        if run.is_from_reset
        for child in run.described.pending_children
        if scene.right.run(child.workflow_id.removeprefix(scene.right.prefix)).info.parent_execution.run_id
        not in ("", run_id)
    }


def reaches_inherited_child(scene: Scene, difference: Difference) -> bool:
    children = inherited_children(scene)
    if "EXTERNAL" in difference.kind:
        return any(one["child"] and one.name in children for step in scene.steps for one in step.commands)
    return difference.name in children


def learns_true_end_of_child(scene: Scene, difference: Difference) -> bool:
    """Steadfast's reset run reports the end of a child, and Temporal's child has ended in this way."""
    _, right = scene.runs(difference)
    ends = [
        event for event in right.events[-len(difference.right.split()) :] if re.fullmatch(CHILD_END, kind_of(event))
    ]

    def is_true(end: Message) -> bool:
        labels = {run_id: label for label, run_id, _ in scene.right.views()}
        name, _, number = labels.get(attributes(end).workflow_execution.run_id, "").partition("#")
        return ["CHILD_" + kind_of(last) for last in scene.left.run(name, number).events[-1:]] == [kind_of(end)]

    return right.is_from_reset and bool(ends) and all(map(is_true, ends))


def is_from_reset(scene: Scene, difference: Difference) -> bool:
    return scene.runs(difference)[0].is_from_reset


def only_order_differs(scene: Scene, difference: Difference) -> bool:
    return scene.step.op == "reset" and sorted(difference.left.split()) == sorted(difference.right.split())


def nothing_is_paused(scene: Scene, difference: Difference) -> bool:
    return not any(activity.paused for activity in scene.runs(difference)[0].described.pending_activities)


def follows_query(scene: Scene, difference: Difference) -> bool:
    """A query has been served since the last task of a worker that is gone."""
    steps = [step for step in scene.steps if step.name == difference.name and step.op in ("complete", "serve")]
    return bool(steps) and steps[-1].op == "serve"


def shows_true_status(scene: Scene, difference: Difference) -> bool:
    """Temporal's schedule does not track the run, and the run has the status that Steadfast's schedule shows."""
    left, right = scene.left.schedules[difference.name], scene.right.schedules[difference.name]
    assert left and right
    at = difference.position
    started = left.described.info.recent_actions[at].start_workflow_result
    runs = scene.left.workflows[started.workflow_id.removeprefix(scene.left.prefix)].values()
    chain = [run.info.status for run in runs if run.info.first_run_id == started.run_id]
    shown = right.described.info.recent_actions[at].start_workflow_status
    return started not in left.described.info.running_workflows and chain[-1:] == [shown]


def only_drops_past_time(scene: Scene, difference: Difference) -> bool:
    left, right = scene.left.schedules[difference.name], scene.right.schedules[difference.name]
    assert left and right
    theirs, ours = left.described.info.future_action_times, right.described.info.future_action_times
    return bool(
        left.described.schedule.state.paused
        and theirs
        and seconds(theirs[0]) < time.time()
        and theirs[1:] == ours[: len(theirs) - 1]
    )


def follows_empty_success(scene: Scene, _difference: Difference) -> bool:
    ends = [one for step in scene.steps for one in step.commands if one.op in ("finish", "fail")]
    return any(one["empty"] for one in dropwhile(lambda one: one.op != "fail", ends))


def reapplies_update_twice(scene: Scene, difference: Difference) -> bool:
    """Two of the runs that the reset undoes have accepted an update with the same id."""
    accepted = [
        one.protocol_instance_id
        for run in scene.left.workflows[difference.name].values()
        for one in run.all("WORKFLOW_EXECUTION_UPDATE_ACCEPTED")
    ]
    admitted = [
        one.request.meta.update_id
        for run in scene.left.workflows[difference.name].values()
        for one in run.all("WORKFLOW_EXECUTION_UPDATE_ADMITTED")
    ]
    return len({*accepted, *admitted}) < len(accepted + admitted)


def lost_time_out(scene: Scene, difference: Difference) -> bool:
    """An activity of Temporal's reset run still waits after its deadline, and Steadfast has ended it."""
    left, right = scene.runs(difference)
    pending = [activity.activity_id for activity in right.described.pending_activities]
    return left.is_from_reset and any(
        deadline < time.time()
        for one in left.described.pending_activities
        if one.activity_id not in pending
        for deadline in activity_deadlines(one, one.activity_options, one.scheduled_time)
    )


def attempt_was_reset(scene: Scene, _difference: Difference) -> bool:
    """The attempt that the step answers still runs, and has become attempt 1 since it began."""
    attempts = [
        one
        for runs in scene.before
        for one in runs.get(scene.step.name, NO_RUN).described.pending_activities
        if one.activity_id == scene.step["id"]
    ]
    return any(
        one.last_started_time.seconds
        and one.last_started_time == attempts[-1].last_started_time
        and one.attempt > attempts[-1].attempt
        for one in attempts
    )


def update_task_has_moved(scene: Scene, difference: Difference) -> bool:
    left, _ = scene.runs(difference)
    seen = [left, *(runs.get(difference.name, NO_RUN) for runs in scene.before)]
    return any(
        run.has_speculative_task and len(run.events) == difference.event_id and run.task_queue().endswith("gone")
        for run in seen
    )


def heartbeat_was_reset(scene: Scene, difference: Difference) -> bool:
    ours = scene.runs(difference)[1].described.pending_activities[difference.position]
    return not ours.heartbeat_details.payloads and any(
        step.op == "act_unpause" and step["beat"] for step in scene.steps
    )


def has_current_options(scene: Scene, difference: Difference) -> bool:
    """Steadfast's task has the time-out that Temporal's description shows."""
    field = difference.kind.partition(".")[2]
    return any(
        one.activity_id == scene.step["id"] and show_duration(getattr(one.activity_options, field)) == difference.right
        for one in scene.before[-1].get(difference.name, NO_RUN).described.pending_activities
    )


def waited_in_sticky_queue(scene: Scene, difference: Difference) -> bool:
    run = scene.before[-1].get(difference.name, NO_RUN)
    return (
        scene.step.op == "poll"
        and run.task_queue().endswith("live")
        and time.time() > scene.right.sticky_polled[difference.name] + STICKY_GRACE_S
    )


def was_queued_before_change(scene: Scene, difference: Difference) -> bool:
    return scene.step.op == "act_options" and scene.step["id"] in scene.before[-1][difference.name].ready_activities()


def overlaps_during_replacement(scene: Scene, difference: Difference) -> bool:
    """The step asks for an overlapping start, while Temporal waits for a run that it has asked to cancel."""
    schedule = scene.left.schedules.get("s")
    if not schedule or not schedule.described.info.buffer_size:
        return False
    own = ScheduleOverlapPolicy.Name(schedule.described.schedule.policies.overlap_policy)
    runs = [
        scene.left.run(one.workflow_id.removeprefix(scene.left.prefix))
        for one in schedule.described.info.running_workflows
    ]
    return "ALLOW_ALL" in own + scene.step["overlap"] and any(
        run.described.workflow_extended_info.cancel_requested for run in runs
    )


ALL = [
    listed(
        "Pending activities",
        r"((closed )?run\.pending_activities|act_options)\S*"
        r"(non_retryable_error_types|last_attempt_complete_time) = - / .*",
    ),
    listed(
        "Continue-as-new of a run that was woken during its start delay",
        r"WORKFLOW_EXECUTION_STARTED\.first_workflow_task_backoff = \d+s / (-|3600s)",
        continues_before_its_time,
        ends=True,
    ),
    listed(
        "Repeated signal after a reset",
        r"history: WORKFLOW_EXECUTION_SIGNALED / .*|WORKFLOW_EXECUTION_SIGNALED\.input.*",
        repeats_signal_after_reset,
        ends=True,
    ),
    listed("Repeated signal-with-start", r"signal_start\.started = - / True", repeats_signal_with_start),
    listed(
        "Repeated signal-with-start",
        r"exists = True / False|signal_start: ALREADY_EXISTS / OK = .*",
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
        "Parent close policy after a reset",
        r"history: \w+ / WORKFLOW_EXECUTION_(TERMINATED|CANCEL_REQUESTED) = .*"
        r"|history: nothing / .* WORKFLOW_EXECUTION_TERMINATED"
        r"|history: \w+_EXTERNAL_\w+_FAILED / EXTERNAL_.*"
        r"|run\.workflow_extended_info\.cancel_requested = - / True",
        reaches_inherited_child,
        ends=True,
    ),
    listed(
        "Events that a reset applies again",
        r"WORKFLOW_EXECUTION_SIGNALED\.external_workflow_execution\.\w+ = - / .*",
        is_from_reset,
    ),
    listed(
        "Events that a reset applies again",
        r"history: WORKFLOW_EXECUTION_\w+ / \w*CHILD_.*",
        only_order_differs,
        ends=True,
    ),
    listed("Pending child of a reset parent", r"history: \w+ / CHILD_.*", learns_true_end_of_child, ends=True),
    listed(
        "Reset to the workflow task that accepted an update", r"reset: INVALID_ARGUMENT / OK = .*boundary.*", ends=True
    ),
    listed(
        "Execution time of a reset run",
        r"(closed )?run\.workflow_execution_info\.execution_time = \S+ / now\+0.0h",
        is_from_reset,
    ),
    listed("`TemporalPauseInfo`", r"(closed )?run\S*\[TemporalPauseInfo\] = \S+ / -", nothing_is_paused),
    listed(
        "Search attributes of a standalone activity",
        r"(closed )?activity\.info\.search_attributes\S* = (\S+) / Keyword\2",
    ),
    listed(
        "Query whose sticky worker is gone",
        r"WORKFLOW_TASK_SCHEDULED\.task_queue\.name = (\w) / \1-sticky-gone",
        follows_query,
        ends=True,
    ),
    listed(
        "Scheduled workflow that may overlap others",
        r"schedule\.info\.recent_actions\.start_workflow_status = \w+_RUNNING / .*",
        shows_true_status,
    ),
    listed("Future times of a paused schedule", r"schedule\.info\.future_action_times = .*", only_drops_past_time),
    listed(
        "Scheduled workflow that succeeds without a result",
        r"WORKFLOW_EXECUTION_STARTED\.continued_failure\S* = .* / -",
        follows_empty_success,
    ),
    listed(
        "Reset over runs that have the same update id", r"reset: INTERNAL / OK = .*", reapplies_update_twice, ends=True
    ),
    listed(
        "Time-outs of a waiting activity after a reset of its workflow",
        r"history: \w+ / ACTIVITY_TASK_TIMED_OUT = .*|run\.pending_activities\.activity_id = .*",
        lost_time_out,
        ends=True,
    ),
    listed(
        "Running attempt of an activity whose attempts are reset",
        r"act_(beat|fail|complete|cancel): NOT_FOUND / (OK|INVALID_ARGUMENT) = .*",
        attempt_was_reset,
        ends=True,
    ),
    listed(
        "Workflow task for an update whose sticky worker is gone",
        r"WORKFLOW_TASK_SCHEDULED\.task_queue\.\w+ = ((\w)-sticky-gone / \2|\w+_STICKY / \w+_NORMAL|\w / -)",
        update_task_has_moved,
    ),
    listed(
        "Heartbeat that an operator resets",
        r"(closed )?run\.pending_activities\.last_heartbeat_time = - / .*",
        heartbeat_was_reset,
    ),
    listed("Task of an activity whose options were changed", r"act_poll\.\w+_timeout = .*", has_current_options),
    listed(
        "Task of an activity whose options were changed",
        r"run\.pending_activities\.scheduled_time = \S+ / now\+0.0h",
        was_queued_before_change,
        ends=True,
    ),
    listed(
        "Task in a sticky queue that nobody has polled for 10 s",
        r"history: WORKFLOW_TASK_COMPLETED / WORKFLOW_EXECUTION_STARTED = .*",
        waited_in_sticky_queue,
        ends=True,
    ),
    listed(
        "Scheduled action that may overlap, while another one waits",
        r"exists = False / True",
        overlaps_during_replacement,
        ends=True,
    ),
]
