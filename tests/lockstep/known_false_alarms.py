"""Differences that come from Temporal's random numbers, its caches or its timing."""

from functools import partial
from itertools import takewhile

from compare import Difference
from scene import Known, Scene, Sort
from views import NO_RUN

false_alarm = partial(Known, Sort.FALSE_ALARM)


def is_jitter(scene: Scene, difference: Difference) -> bool:
    """Both servers have added to the run's time-out, and the sums are within the jitter of a fifth."""
    usual = scene.runs(difference)[0].described.execution_config.default_workflow_task_timeout.seconds
    less, more = sorted(float(text.strip("s-") or 0) - usual for text in (difference.left, difference.right))
    return bool(0 < 0.79 * more < less)


def is_not_stored(scene: Scene, difference: Difference) -> bool:
    return bool(difference.event_id > scene.runs(difference)[0].info.history_length)


def was_speculative(scene: Scene, difference: Difference) -> bool:
    """The task that timed out on a normal queue was made for an update, and Steadfast has stored it since."""
    left, right = scene.runs(difference)
    if not 0 < difference.event_id <= len(left.events):
        return False
    timed_out = left.events[difference.event_id - 1].workflow_task_timed_out_event_attributes
    earlier = [runs.get(difference.name, NO_RUN) for runs in scene.before]
    return (
        not timed_out.started_event_id
        and timed_out.scheduled_event_id <= right.info.history_length
        and any(run.has_speculative_task and len(run.events) == timed_out.scheduled_event_id for run in earlier)
    )


def is_earlier_call(scene: Scene, difference: Difference) -> bool:
    return not difference.where.startswith(f"step{len(scene.steps)} ")


def was_answered_early(scene: Scene, difference: Difference) -> bool:
    waiting = scene.left.waiting.get(difference.where.partition(" ")[0])
    return waiting is not None and not waiting.step["until"] and "STAGE_ACCEPTED" in str(waiting.call.answer())


def forgot_attempt_to_close(scene: Scene, difference: Difference) -> bool:
    """The last task failed to close the run, and Temporal has refused another call since."""
    has_refused = False
    for step, refused in zip(reversed(scene.steps), reversed(scene.refused), strict=True):
        if step.name == difference.name and step.op in ("complete", "fail_task"):
            return (
                has_refused
                and refused
                and any(one.op in ("finish", "fail", "continue", "cancelled") for one in step.commands)
            )
        has_refused |= refused and step.name == difference.name
    return False


def repeats_start_of_closed_run(scene: Scene, difference: Difference) -> bool:
    waiting = scene.left.waiting[difference.where.partition(" ")[0]]
    return bool(waiting.step["request"]) and not scene.left.run(difference.name).is_open


def took_event_back(scene: Scene, difference: Difference) -> bool:
    """Temporal has shown Steadfast's event before this step, and the step did not end the task."""
    old, at = scene.before[-1].get(difference.name, NO_RUN), difference.event_id
    ends_task = scene.step.name == difference.name and scene.step.op in ("complete", "fail_task", "terminate", "reset")
    return old.task.attempt == 1 and old.info.history_length < at <= len(old.events) and not ends_task


def gave_update_up(scene: Scene, difference: Difference) -> bool:
    answers = [str(call.answer()) for step, call in scene.left.waiting.values() if step.name == difference.name]
    return any(
        "STAGE_ADMITTED" in answer or ("UNAVAILABLE" in answer and "was aborted" in answer) for answer in answers
    )


def left_sticky_queue_in_memory(scene: Scene, difference: Difference) -> bool:
    old = scene.before[-1].get(difference.name, NO_RUN)
    earlier = [runs.get(difference.name, NO_RUN) for runs in scene.before]
    has_moved = any(
        run.has_speculative_task and run.task_queue().endswith("gone") and len(run.events) + 1 == len(old.events)
        for run in earlier
    )
    return has_moved and len(old.events) > old.info.history_length and scene.refused[-1]


def follows_refused_completion(scene: Scene, difference: Difference) -> bool:
    earlier = [
        refused and step.op == "complete"
        for step, refused in zip(scene.steps[:-1], scene.refused, strict=False)
        if step.name == difference.name and step.op in ("poll", "complete")
    ]
    return scene.step.op == "complete" and earlier[-1:] == [True]


def forgot_unstick(scene: Scene, difference: Difference) -> bool:
    """Temporal has refused a call since ResetStickyTaskQueue, and no task has completed."""
    marks = [
        "refused" if refused else step.op
        for step, refused in zip(scene.steps, scene.refused, strict=True)
        if step.name == difference.name
    ]
    since = list(takewhile(lambda mark: mark != "unstick", reversed(marks)))
    return "unstick" in marks and "refused" in since and "complete" not in since


def forgot_that_update_was_sent(scene: Scene, difference: Difference) -> bool:
    """While the task ran, Temporal refused a call for its workflow, or the start of a child with its id."""
    for step, refused in zip(reversed(scene.steps[:-1]), reversed(scene.refused[:-1]), strict=True):
        is_own = step.name == difference.name
        if is_own and step.op in ("poll", "complete"):
            break
        if (is_own and refused) or any((one.op, one.name) == ("child", difference.name) for one in step.commands):
            return scene.step.op == "complete"
    return False


def has_same_callback_states(scene: Scene, difference: Difference) -> bool:
    left, right = (sorted(one.state for one in run.described.callbacks) for run in scene.runs(difference))
    return left == right


def names_new_routing(scene: Scene, difference: Difference) -> bool:
    """Temporal's answer has the values of the request."""
    deployment, build = scene.step.name[0], scene.step.name[1:]
    values = (f"{deployment}.{build}", deployment, build) if build else ("__unversioned__",)
    return difference.left in (*values, f"{scene.step['share']}.0", "-")


ALL = [
    false_alarm(
        "a version that a refused call has created is CREATED in one answer of Temporal, and INACTIVE in another",
        r"version\.\S+\.status = \w+_CREATED / \w+_INACTIVE",
        lambda scene, _: any(
            step["early"] and refused for step, refused in zip(scene.steps, scene.refused, strict=True)
        ),
    ),
    false_alarm(
        "Temporal retries a callback for ever if a later run has another operation with the same event id",
        r"closed run\.callbacks\.last_attempt_failure\.message = .* \(INTERNAL\) / .* \(NOT_FOUND\).*",
        lambda scene, _: len(scene.left.workflows["a"]) > 1,
        ends=True,
    ),
    false_alarm(
        "Temporal loses the message of a refused cancel if its cache lacks the headers of the start",
        r"(NEXUS_OPERATION_CANCEL_REQUEST_FAILED\.failure|(closed )?run\.\S+\.cancellation_info\.last_attempt_failure)"
        r"\.message = - / step\d+",
    ),
    false_alarm(
        "Temporal hands callbacks to the next run in a random order",
        r"\S*(closed run\.|completion_)callbacks\.\S+\[nexus-operation-token\] = .*",
        lambda scene, difference: len(scene.runs(difference)[0].described.callbacks) > 1,
        ends=True,
    ),
    false_alarm(
        "two callbacks of one operation race",
        r"closed run\.callbacks\.state = .*",
        has_same_callback_states,
        ends=True,
    ),
    false_alarm(
        "Temporal has several texts for an operation that has ended",
        r"(closed )?run\.callbacks\.last_attempt_failure\.message = (handler error \(NOT_FOUND\): ).* / \2.*"
        r"|WORKFLOW_TASK_FAILED\.failure\.message = .* an already complete op.* / .* already completed op.*",
    ),
    false_alarm(
        "Temporal makes a change of the routing twice, and returns the new routing as the previous one",
        r"dep_(current|ramp)\.previous_\S+ = .*",
        names_new_routing,
    ),
    false_alarm(
        "the time-out of a workflow task has jitter from the fourth attempt on",
        r"WORKFLOW_TASK_SCHEDULED\.start_to_close_timeout = .*",
        is_jitter,
    ),
    false_alarm(
        "Temporal shows no worker, or the last one, in a task that it has not stored",
        r"WORKFLOW_TASK_STARTED\.identity = (-|tester|worker\S*) / worker\S*",
        is_not_stored,
    ),
    false_alarm(
        "Temporal keeps the 5 s time-out of an update's task in memory after it has stored the task",
        r"history: WORKFLOW_TASK_TIMED_OUT / .*",
        was_speculative,
        ends=True,
    ),
    false_alarm(
        "Temporal forgets a waiting update or query, and refuses it when it tries again",
        r"(update\w*|query): (ALREADY_EXISTS|RESOURCE_EXHAUSTED|FAILED_PRECONDITION) / no answer = .*",
        is_earlier_call,
        ends=True,
    ),
    false_alarm(
        "Temporal answers an accepted update early when it drops the run from memory; an SDK asks again",
        r"update\w*(: OK / no answer|\.\S*(stage|outcome|link)\S*) = .*",
        was_answered_early,
    ),
    false_alarm(
        "Temporal forgets an attempt to close when it refuses a call",
        r"(signal|update)\w*: (OK|no answer) / RESOURCE_EXHAUSTED = .*",
        forgot_attempt_to_close,
        ends=True,
    ),
    false_alarm(
        "both refuse an update with the start of a closed run, but Temporal asks for retries in vain",
        r"update_start: (UNAVAILABLE|ABORTED) / NOT_FOUND = .*",
        repeats_start_of_closed_run,
        ends=True,
    ),
    false_alarm(
        "Temporal forgets the task of an update",
        r"history: \w+ / WORKFLOW_TASK_(SCHEDULED|STARTED) = .*",
        took_event_back,
        ends=True,
    ),
    false_alarm(
        "Temporal forgets a waiting update, and leaves it to the SDK to send it again",
        r"update\w*: (UNAVAILABLE|OK) / no answer = .*|\S*\.messages\.id = .*",
        gave_update_up,
        ends=True,
    ),
    false_alarm(
        "Temporal forgets that the task of an update has left the sticky queue",
        r"WORKFLOW_TASK_SCHEDULED\.attempt = 1 / 2",
        left_sticky_queue_in_memory,
        ends=True,
    ),
    false_alarm(
        "Temporal forgets the queries of a task when it refuses an answer",
        r"query: no answer / (OK|INVALID_ARGUMENT) = .*",
        follows_refused_completion,
        ends=True,
    ),
    false_alarm(
        "Temporal resets a sticky queue only in memory",
        r"WORKFLOW_TASK_SCHEDULED\.(attempt = 1 / 2|task_queue\.name = \w-sticky-\w+ / \w)",
        forgot_unstick,
        ends=True,
    ),
    false_alarm(
        "Temporal forgets that a task carries an update",
        r"update\w*: no answer / (FAILED_PRECONDITION|OK) = .*",
        forgot_that_update_was_sent,
        ends=True,
    ),
]
