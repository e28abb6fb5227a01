"""How activities differ on purpose. Each name begins a row in a page of differences."""

import time

from compare import Difference
from normalise import show_duration
from scene import Rules, Scene, Sort, number_of
from server import Message
from views import Run, activity_deadlines

listed = Rules(Sort.LISTED)
PENDING = r"(closed )?run\.pending_activities"


def states(runs: list[Run], activity: str) -> list[Message]:
    return [one for run in runs for one in run.described.pending_activities if one.activity_id == activity]


def our_activity(scene: Scene, found: Difference) -> Message:
    return scene.ours(found).described.pending_activities[found.position]


listed("Pending activities", rf"({PENDING}|act_options)\S*\.non_retryable_error_types = - / Final")
listed(
    "Search attributes of a standalone activity",
    r"((?:closed )?activity|solo_watch)\.\S+\.indexed_fields\[\w+\] = (\S+) / Keyword\2",
)
listed("Search attributes of a standalone activity", r"(closed )?activity\.\S+\[LockstepKey\] = (null|\[\]|) / -")


@listed("Pending activities", rf"{PENDING}\.last_attempt_complete_time = - / now\+0.0h")
def attempt_timed_out(scene: Scene, found: Difference) -> bool:
    seen = states([*scene.earlier(found.name), scene.ours(found)], our_activity(scene, found).activity_id)
    return any(one.last_failure.HasField("timeout_failure_info") for one in seen)


@listed("Request id of an imported standalone activity", r"solo_start error\.start_request_id = \w+ / -")
def began_before_import(scene: Scene, found: Difference) -> bool:
    ops = [step.op for step in scene.steps]
    starts = [number_of(label) for label in scene.taken("solo_start")]
    ids = [scene.steps[at - 1]["request"] or f"step{at}" for at in starts if "import" in ops[at:]]
    return found.left in ids


@listed(
    "Cancel request of an imported standalone activity",
    r"(closed activity|solo_result|solo_watch)\.\S*canceled_failure_info\.identity = tester / -",
)
def was_cancelled_before_import(scene: Scene, _found: Difference) -> bool:
    ops = [step.op for step in scene.steps]
    return any("import" in ops[number_of(label) :] for label in scene.taken("solo_cancel"))


@listed("`TemporalPauseInfo`", r"(closed )?run\S*\[TemporalPauseInfo\] = \S+ / -")
def nothing_is_paused(scene: Scene, found: Difference) -> bool:
    run = scene.theirs(found)
    return not run.is_paused and not any(activity.paused for activity in run.described.pending_activities)


@listed(
    "Time-outs of a waiting activity after a reset of its workflow",
    r"history: \w+ / ACTIVITY_TASK_TIMED_OUT = .*|run\.pending_activities\.activity_id = .*",
    ends=True,
)
def lost_time_out(scene: Scene, found: Difference) -> bool:
    """Steadfast has ended activities of the reset run, and only those that still wait after a deadline on Temporal."""
    left = scene.theirs(found)
    ended = [one for one in left.described.pending_activities if not states([scene.ours(found)], one.activity_id)]
    ends = [min(activity_deadlines(one, one.activity_options, one.scheduled_time), default=None) for one in ended]
    return left.is_from_reset and bool(ends) and all(end is not None and end < time.time() for end in ends)


@listed(
    "Running attempt of an activity whose attempts are reset",
    r"act_(beat|fail|complete|cancel): NOT_FOUND / OK = .*"
    r"|act_cancel: NOT_FOUND / INVALID_ARGUMENT = .* / unable to mark .*",
    ends=True,
)
def attempt_was_reset(scene: Scene, found: Difference) -> bool:
    """The attempt that the step answers still runs, and has become attempt 1 since it began."""
    attempts = states(scene.earlier(found.name), scene.step["id"])
    return any(
        one.last_started_time.seconds
        and one.last_started_time == attempts[-1].last_started_time
        and one.attempt > attempts[-1].attempt
        for one in attempts
    )


@listed("Heartbeat that an operator resets", rf"{PENDING}\.last_heartbeat_time = - / now\+0.0h")
def heartbeat_was_reset(scene: Scene, found: Difference) -> bool:
    is_reset = any(step.op == "act_unpause" and step["beat"] for step in scene.steps)
    return is_reset and not our_activity(scene, found).heartbeat_details.payloads


@listed("Task of an activity whose options were changed", r"act_poll\.\w+_timeout = .*")
def has_current_options(scene: Scene, found: Difference) -> bool:
    """Steadfast's task has the time-out that Temporal's description shows."""
    options = [one.activity_options for one in states(scene.earlier(found.name)[-1:], scene.step["id"])]
    return any(show_duration(getattr(one, found.field)) == found.right for one in options)


@listed("Task of an activity whose options were changed", rf"{PENDING}\.scheduled_time = \S+ / now\+0.0h", ends=True)
def stays_queued(scene: Scene, found: Difference) -> bool:
    runs = scene.earlier(found.name)[-1], scene.ours(found)
    return scene.step.op == "act_options" and all(scene.step["id"] in run.ready_activities() for run in runs)


@listed("Paused activity whose options are changed", rf"{PENDING}\.last_failure\S* = - / .*")
def keeps_last_failure(scene: Scene, found: Difference) -> bool:
    ours = our_activity(scene, found)
    is_changed = any(step.op == "act_options" and step["id"] == ours.activity_id for step in scene.steps)
    seen = states(scene.earlier(found.name), ours.activity_id)
    return bool(ours.paused) and is_changed and scene.confirms(found, seen, "pending_activities")
