"""The calls about activities. A step with an `id` means an activity of a workflow, any other a standalone one."""

from options import LONG, SHORT, activity_options, enum, failure, payload, payloads, search_attributes, twisted
from polls import take_task
from server import Answer, Fields
from side import Side, Waiting
from steps import Step


def target(side: Side, step: Step) -> Fields:
    if step["id"]:
        return dict(side.target(step), activity_id=step["id"])
    return dict(activity_id=side.prefix + step.name, run_id=side.run_id(step.name, step["run"]))


def poll(side: Side, step: Step, _label: str) -> Answer:
    standalone = side.activity(step.name)
    if not (standalone.is_ready if standalone else step["id"] in side.run(step.name).ready_activities()):
        return None
    queue = step.name + step["id"]
    if side.workers or side.run(step.name).is_paused:
        polls = [(version, side.queue(queue)) for version in ["", *side.workers.get(queue, ())]]
        _, answer = take_task(side, "PollActivityTaskQueue", polls)
        if answer is None:
            return None
    else:
        call = side.begin("PollActivityTaskQueue", task_queue=side.queue(queue))
        answer = call.answer(4 * side.pace.slowness)
        call.future.cancel()
    side.activity_tokens[step.name, step["id"]] = getattr(answer, "task_token", b"")
    return answer


def respond(side: Side, step: Step, label: str) -> Answer:
    data, token = payloads(label), side.activity_tokens.get((step.name, step["id"]))
    by_id = step["by_id"] or not token
    # Temporal 1.31 drops the last heartbeat of a failure by id.
    beat = data if step["beat"] and not by_id else None
    calls: dict[str, tuple[str, Fields]] = {
        "act_complete": ("RespondActivityTaskCompleted", dict(result=data)),
        "act_cancel": ("RespondActivityTaskCanceled", dict(details=data)),
        "act_beat": ("RecordActivityTaskHeartbeat", dict(details=data)),
        "act_fail": ("RespondActivityTaskFailed", dict(failure=failure(step, label), last_heartbeat_details=beat)),
    }
    method, fields = calls[step.op][0], twisted(step, **calls[step.op][1])
    if by_id:
        return side.call(method + "ById", **target(side, step), **fields)
    return side.call(method, task_token=token, **fields)


def new_options(step: Step) -> Fields:
    if step["original"]:
        return dict(restore_original=True)
    changes: dict[str, tuple[str, Fields]] = {
        "": ("start_to_close_timeout", dict(start_to_close_timeout=LONG / 2)),
        "beat": ("heartbeat_timeout", dict(heartbeat_timeout=2 * LONG)),
        "attempts": ("retry_policy.maximum_attempts", dict(retry_policy=dict(maximum_attempts=2))),
        "policy": ("retry_policy", dict(retry_policy=dict(initial_interval=3 * LONG, backoff_coefficient=1))),
        "close": ("schedule_to_close_timeout", dict(schedule_to_close_timeout=5 * LONG)),
        "interval": ("retry_policy.initial_interval", dict(retry_policy=dict(initial_interval=SHORT))),
    }
    path, options = changes[step["set"]]
    return dict(activity_options=options, update_mask=dict(paths=[path]))


def operate(side: Side, step: Step, label: str) -> Answer:
    """Pauses, unpauses, resets or changes an activity of a workflow."""
    beat = dict(reset_heartbeat=bool(step["beat"]))
    calls: dict[str, tuple[str, Fields]] = {
        "act_pause": ("PauseActivity", dict(reason=label)),
        "act_unpause": ("UnpauseActivity", dict(beat, reset_attempts=bool(step["attempts"]))),
        "act_reset": (
            "ResetActivity",
            dict(beat, keep_paused=bool(step["keep"]), restore_original_options=bool(step["original"])),
        ),
        "act_options": ("UpdateActivityOptions", new_options(step)),
    }
    method, fields = calls[step.op]
    chosen = dict(type="A") if step["by_type"] else dict(id=step["id"])
    return side.call(method, execution=side.target(step), **chosen, **fields)


def start(side: Side, step: Step, label: str) -> Answer:
    side.activities.setdefault(step.name, {})
    fields = twisted(
        step,
        **activity_options(side, step.name, step, label),
        activity_id=side.prefix + step.name,
        request_id=step["request"] or label,
        search_attributes=search_attributes(step["attr"]),
        user_metadata=dict(summary=payload(label)),
        id_reuse_policy=enum("ACTIVITY_ID_REUSE_POLICY", step["reuse"]),
        id_conflict_policy=enum("ACTIVITY_ID_CONFLICT_POLICY", step["conflict"]),
    )
    return side.call("StartActivityExecution", **fields)


def stop(side: Side, step: Step, label: str) -> Answer:
    method = "RequestCancelActivityExecution" if step.op == "solo_cancel" else "TerminateActivityExecution"
    return side.call(method, **target(side, step), **twisted(step, reason=label, request_id=step["request"] or label))


def result(side: Side, step: Step, label: str) -> None:
    side.waiting[label] = Waiting(step, side.begin("PollActivityExecution", **target(side, step)))
    side.pace.pause()


STEPS = {
    "act_poll": poll,
    **dict.fromkeys(["act_complete", "act_cancel", "act_beat", "act_fail"], respond),
    **dict.fromkeys(["act_pause", "act_unpause", "act_reset", "act_options"], operate),
    "solo_start": start,
    "solo_cancel": stop,
    "solo_terminate": stop,
    "solo_result": result,
}
