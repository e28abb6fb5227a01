"""How schedules differ on purpose. Each name begins a row in a page of differences."""

import time
from itertools import dropwhile

from compare import Difference
from options import LONG
from play_schedule import PAST
from scene import Rules, Scene, Sort
from server import Message
from side import Side
from steps import Step
from temporalio.api.enums.v1 import ScheduleOverlapPolicy, WorkflowExecutionStatus
from views import seconds

listed = Rules(Sort.LISTED)


def described(side: Side) -> Message:
    schedule = side.schedules.get("s")
    return schedule.described if schedule else None


def asks_for(step: Step, workflow: str) -> bool:
    """Returns whether a trigger or a backfill names the time in this workflow id."""
    hours = [int(step["hour"]) + more for more in range(1 + int(step["more"] or 0))] if step["hour"] else []
    return any(workflow == f"s-{PAST + hour * LONG:%Y-%m-%dT%H:%M:%SZ}" for hour in hours)


@listed(
    "Scheduled workflow that may overlap others",
    r"schedule\.info\.recent_actions\.start_workflow_status = \w+_RUNNING / .*",
)
def shows_true_status(scene: Scene, found: Difference) -> bool:
    """Temporal's schedule does not track the run, and the run has the status that Steadfast's schedule shows."""
    theirs = described(scene.left).info
    started = theirs.recent_actions[found.position].start_workflow_result
    runs = scene.left.workflows[started.workflow_id.removeprefix(scene.left.prefix)].values()
    chain = [WorkflowExecutionStatus.Name(run.info.status) for run in runs if run.info.first_run_id == started.run_id]
    return started not in theirs.running_workflows and chain[-1:] == [found.right]


@listed("Future times of a paused schedule", r"schedule\.info\.future_action_times = .*")
def only_drops_past_time(scene: Scene, _found: Difference) -> bool:
    theirs, ours = (described(side).info.future_action_times for side in (scene.left, scene.right))
    is_paused = described(scene.left).schedule.state.paused
    return bool(is_paused and theirs and seconds(theirs[0]) < time.time() and theirs[1:] == ours[: len(theirs) - 1])


@listed("Scheduled workflow that succeeds without a result", r"\w+_STARTED\.continued_failure\S* = .* / -")
def follows_empty_success(scene: Scene, _found: Difference) -> bool:
    return any(one["empty"] for one in dropwhile(lambda one: one.op != "fail", scene.commands("finish", "fail")))


@listed("Scheduled action that may overlap, while another one waits", r"exists = False / True", ends=True)
def overlaps_during_replacement(scene: Scene, found: Difference) -> bool:
    """Steadfast starts the overlapping action that is due, while Temporal waits for a run that it asked to cancel."""
    theirs = described(scene.left)
    if not theirs or not theirs.info.buffer_size:
        return False
    policies = ScheduleOverlapPolicy.Name(theirs.schedule.policies.overlap_policy) + scene.step["overlap"]
    runs = [scene.left.run(one.workflow_id.removeprefix(scene.left.prefix)) for one in theirs.info.running_workflows]
    is_due = not found.name.startswith(f"s-{PAST.year}") and any(step["due"] for step in scene.steps)
    waits = any(run.described.workflow_extended_info.cancel_requested for run in runs)
    return "ALLOW_ALL" in policies and waits and (is_due or asks_for(scene.step, found.name))


@listed("Retry of a cron or scheduled workflow", r"WORKFLOW_EXECUTION_\w+\.last_completion_result\.payloads = - / .*")
def follows_retry(scene: Scene, found: Difference) -> bool:
    """The run's chain has had a retry, and an earlier run of it had this result on Temporal too."""
    chain = scene.theirs(found).info.first_run_id
    starts = [run.started for run in scene.left.workflows[found.name].values() if run.info.first_run_id == chain]
    return scene.confirms(found, starts) and any(start.attempt > 1 for start in starts)


@listed("Deleted schedule", r"sched_(times|update|trigger|backfill): OK / NOT_FOUND = .*")
def is_deleted(scene: Scene, _found: Difference) -> bool:
    return not described(scene.left) and bool(scene.taken("sched_delete"))


@listed("Buffered trigger or backfill of a paused schedule", r"exists = False / True", ends=True)
def outlives_due_action(scene: Scene, found: Difference) -> bool:
    """Steadfast starts a manual action. Temporal has started nothing, since its schedule may not act by itself."""
    theirs = described(scene.left)
    if not theirs or theirs.info.running_workflows or not any(asks_for(step, found.name) for step in scene.steps):
        return False
    state = theirs.schedule.state
    is_stopped = state.paused or (state.limited_actions and not state.remaining_actions)
    return bool(is_stopped) and scene.step.op == "sched_end" and any(step["due"] for step in scene.steps)
