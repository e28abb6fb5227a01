"""How schedules differ on purpose. Each name begins a row in differences.md."""

import time
from functools import partial
from itertools import dropwhile

from compare import Difference
from scene import Known, Scene, Sort
from temporalio.api.enums.v1 import ScheduleOverlapPolicy
from views import attributes, seconds

listed = partial(Known, Sort.LISTED)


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


def follows_retry(scene: Scene, difference: Difference) -> bool:
    """The run's chain has had a retry, and an earlier run of it had this result on Temporal too."""
    chain = scene.runs(difference)[0].info.first_run_id
    starts = [
        attributes(run.events[0])
        for run in scene.left.workflows[difference.name].values()
        if run.info.first_run_id == chain
    ]
    results = [payload.data.decode() for start in starts for payload in start.last_completion_result.payloads]
    return difference.right in results and any(start.attempt > 1 for start in starts)


def is_deleted(scene: Scene, difference: Difference) -> bool:
    return scene.left.schedules.get(difference.name) is None and any(step.op == "sched_delete" for step in scene.steps)


def outlives_due_action(scene: Scene, difference: Difference) -> bool:
    """Steadfast starts a manual action. Temporal has started nothing, since its schedule may not act by itself."""
    schedule = scene.left.schedules.get("s")
    if not schedule or schedule.described.info.running_workflows or not difference.name.startswith("s-2020"):
        return False
    state = schedule.described.schedule.state
    is_stopped = state.paused or (state.limited_actions and not state.remaining_actions)
    return bool(is_stopped) and scene.step.op == "sched_end" and any(step["due"] for step in scene.steps)


ALL = [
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
        "Scheduled action that may overlap, while another one waits",
        r"exists = False / True",
        overlaps_during_replacement,
        ends=True,
    ),
    listed(
        "Retry of a cron or scheduled workflow",
        r"WORKFLOW_EXECUTION_\w+\.last_completion_result\.payloads = - / .*",
        follows_retry,
    ),
    listed("Deleted schedule", r"sched_(times|update|trigger|backfill): OK / NOT_FOUND = .*", is_deleted),
    listed(
        "Buffered trigger or backfill of a paused schedule", r"exists = False / True", outlives_due_action, ends=True
    ),
]
