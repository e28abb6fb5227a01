"""The calls about a schedule, and the worker of the workflows that it starts."""

import time
from dataclasses import replace
from datetime import datetime, timezone

import play_client
import play_worker
from options import LONG, enum, memo, priority, run_options, search_attributes, twisted
from server import Answer, Fields
from side import Side
from steps import Step

# Triggers and backfills name hours after this time, so both servers make the same workflow ids.
PAST = datetime(2020, 1, 1, tzinfo=timezone.utc)
FUTURE = datetime(2090, 1, 1, tzinfo=timezone.utc)
FUTURE_TIMES = {"": "0 12 * * * 2090", "weekdays": "*/20 9-10 * * MON-FRI 2090", "rare": "30 4 31 * * 2090"}


def overlap(step: Step) -> Fields:
    return dict(overlap_policy=enum("SCHEDULE_OVERLAP_POLICY", step["overlap"]))


def definition(side: Side, step: Step, label: str) -> Fields:
    lines = [FUTURE_TIMES[step["spec"]]]
    if step["due"]:
        lines.append(f"{datetime.fromtimestamp(side.pace.due_time(label), timezone.utc):%S %M %H %d %m * %Y}")
    spec = dict(
        calendar=[dict(year="2020", hour="*")],
        cron_string=lines,
        exclude_calendar=[dict(year="2020,2090", hour="*/3")] if step["exclude"] else [],
        timezone_name="" if step["due"] else step["zone"],
    )
    run = twisted(step, **run_options(side, step.name, step, label))
    action = dict(run, workflow_id=side.prefix + step.name, priority=priority(step))
    schedule = dict(
        spec=spec,
        action=dict(start_workflow=action),
        policies=dict(overlap(step), pause_on_failure=bool(step["careful"])),
        state=dict(
            notes=label,
            paused=bool(step["paused"]),
            limited_actions=bool(step["left"]),
            remaining_actions=int(step["left"] or 0),
        ),
    )
    return dict(
        schedule_id=side.prefix + step.name,
        schedule=schedule,
        request_id=step["request"] or label,
        search_attributes=search_attributes(step["own_attr"]),
    )


def create(side: Side, step: Step, label: str) -> Answer:
    side.schedules.setdefault(step.name, None)
    return side.call("CreateSchedule", **definition(side, step, label), memo=memo(step["memo"]))


def update(side: Side, step: Step, label: str) -> Answer:
    known = side.schedules.get(step.name)
    tokens = dict(first=(1).to_bytes(8, "big"), last=known.described.conflict_token if known else b"")
    return side.call("UpdateSchedule", **definition(side, step, label), conflict_token=tokens.get(step["token"]))


def patch(side: Side, step: Step, label: str) -> Answer:
    at = PAST + int(step["hour"] or 0) * LONG
    patches: dict[str, Fields] = {
        "sched_pause": dict(pause=label),
        "sched_unpause": dict(unpause=label),
        "sched_trigger": dict(trigger_immediately=dict(overlap(step), scheduled_time=at)),
        "sched_backfill": dict(
            backfill_request=[dict(overlap(step), start_time=at, end_time=at + int(step["more"] or 0) * LONG)]
        ),
    }
    return side.call(
        "PatchSchedule",
        schedule_id=side.prefix + step.name,
        patch=patches[step.op],
        request_id=step["request"] or label,
    )


def delete(side: Side, step: Step, _label: str) -> Answer:
    return side.call("DeleteSchedule", schedule_id=side.prefix + step.name)


def times(side: Side, step: Step, _label: str) -> Answer:
    start = FUTURE + int(step["day"] or 0) * 24 * LONG
    return side.call(
        "ListScheduleMatchingTimes", schedule_id=side.prefix + step.name, start_time=start, end_time=start + 100 * LONG
    )


def end_run(side: Side, step: Step, label: str) -> Answer:
    """Completes a task of a running workflow with the step's commands. Terminates it if there are none."""
    running = sorted(name for name in side.workflows if side.run(name).is_open)
    if not running:
        return None
    chosen = replace(step, name=running[-1 if step["last"] else 0])
    if not step.commands:
        return play_client.terminate(side, chosen, label)
    # The workflows share a queue, whose order may differ. So the worker takes all tasks.
    for run in map(side.run, running):
        if run.has_task:
            side.hold(play_worker.take(side, run.task_queue().removeprefix(side.prefix), expect_sticky=False))
    answer = play_worker.complete(side, chosen, label)
    # Temporal's scheduler can handle the end of a chain of runs a second time, a moment later.
    time.sleep((side.pace.slowness - 1) / 2)
    return answer


STEPS = {
    "sched_create": create,
    "sched_update": update,
    **dict.fromkeys(["sched_pause", "sched_unpause", "sched_trigger", "sched_backfill"], patch),
    "sched_delete": delete,
    "sched_times": times,
    "sched_end": end_run,
}
