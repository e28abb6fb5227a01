"""How activities differ on purpose. Each name begins a row in differences.md."""

import time
from functools import partial

from compare import Difference
from normalise import show_duration
from scene import Known, Scene, Sort
from views import NO_RUN, activity_deadlines

listed = partial(Known, Sort.LISTED)


def nothing_is_paused(scene: Scene, difference: Difference) -> bool:
    return not any(activity.paused for activity in scene.runs(difference)[0].described.pending_activities)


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


def was_queued_before_change(scene: Scene, difference: Difference) -> bool:
    return scene.step.op == "act_options" and scene.step["id"] in scene.before[-1][difference.name].ready_activities()


def changed_while_paused(scene: Scene, difference: Difference) -> bool:
    theirs = scene.runs(difference)[0].described.pending_activities[difference.position]
    return bool(theirs.paused) and any(
        step.op == "act_options" and step["id"] == theirs.activity_id for step in scene.steps
    )


ALL = [
    listed(
        "Pending activities",
        r"((closed )?run\.pending_activities|act_options)\S*"
        r"(non_retryable_error_types|last_attempt_complete_time) = - / .*",
    ),
    listed("`TemporalPauseInfo`", r"(closed )?run\S*\[TemporalPauseInfo\] = \S+ / -", nothing_is_paused),
    listed(
        "Search attributes of a standalone activity",
        r"(closed )?activity\.info\.search_attributes\S* = (\S+) / Keyword\2",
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
        "Paused activity whose options are changed",
        r"(closed )?run\.pending_activities\.last_failure\S* = - / .*",
        changed_while_paused,
    ),
]
