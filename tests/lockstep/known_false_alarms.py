"""Differences that come from Temporal's random numbers, its caches or its timing."""

from itertools import takewhile

from compare import Difference
from scene import Rules, Scene, Sort
from views import kind_of

false_alarm = Rules(Sort.FALSE_ALARM)

false_alarm(
    "Temporal has several texts for an operation that has ended",
    r"(closed )?run\.callbacks\.last_attempt_failure\.message = (.* \(NOT_FOUND\): ).* / \2operation not found"
    r"|WORKFLOW_TASK_FAILED\.failure\.message = .* an already complete op.* / .* already completed op.*",
)


@false_alarm(
    "a version that a refused call has created is CREATED in one answer of Temporal, and INACTIVE in another",
    r"version\.\S+\.status = \w+_CREATED / \w+_INACTIVE",
)
def early_call_was_refused(scene: Scene, _found: Difference) -> bool:
    return any(step["early"] and refused for step, refused in zip(scene.steps, scene.refused, strict=True))


@false_alarm(
    "Temporal retries a callback for ever if a later run has another operation with the same event id",
    r"closed run\.callbacks\.last_attempt_failure\.message = .* \(INTERNAL\) / .* \(NOT_FOUND\).*",
    ends=True,
)
def has_later_run(scene: Scene, _found: Difference) -> bool:
    return len(scene.left.workflows["a"]) > 1


@false_alarm(
    "Temporal loses the message of a refused cancel if its cache lacks the headers of the start",
    r"(NEXUS_OPERATION_CANCEL_REQUEST_FAILED\.failure|(closed )?run\.\S+\.cancellation_info\.last_attempt_failure)"
    r"\.message = - / step\d+",
)
def has_message_of_handler(scene: Scene, found: Difference) -> bool:
    return found.right in scene.taken("nexus_error")


@false_alarm(
    "Temporal hands callbacks to the next run in a random order",
    r"\S*(closed run\.|completion_)callbacks\.\S+\[nexus-operation-token\] = .*",
    ends=True,
)
def has_same_callbacks(scene: Scene, found: Difference) -> bool:
    left, right = (
        sorted(one.callback.nexus.header.get("nexus-operation-token", "") for one in run.described.callbacks)
        for run in (scene.theirs(found), scene.ours(found))
    )
    return len(left) > 1 and left == right


@false_alarm(
    "Temporal makes a change of the routing twice, and returns the new routing as the previous one",
    r"dep_(current|ramp)\.previous_\S+ = .*",
)
def names_previous_routing(scene: Scene, found: Difference) -> bool:
    """Temporal's answer has the values of the request, and Steadfast's those of the description before it."""
    step, slot = scene.step, "current" if scene.step.op == "dep_current" else "ramping"
    deployment, build = step.name[0], step.name[1:]
    values = (f"{deployment}.{build}", deployment, build) if build else ("__unversioned__",)
    record = scene.records_before.get(f"deployment {deployment}")
    routing = record.described.worker_deployment_info.routing_config if record else None
    path = found.kind.partition(".previous")[2].replace("_percentage", "_version_percentage")
    previous = scene.leaves(routing).get(f".{slot}{path}", "-") if routing else "-"
    is_previous = found.right == previous or {found.right, previous} == {"-", "__unversioned__"}
    return is_previous and found.left in (*values, f"{step['share']}.0", "-")


@false_alarm(
    "the time-out of a workflow task has jitter from the fourth attempt on",
    r"WORKFLOW_TASK_SCHEDULED\.start_to_close_timeout = .*",
)
def is_jitter(scene: Scene, found: Difference) -> bool:
    """Both servers have added to the run's time-out, and the sums are within the jitter of a fifth."""
    usual = scene.theirs(found).described.execution_config.default_workflow_task_timeout.seconds
    less, more = sorted(float(text.strip("s-") or 0) - usual for text in (found.left, found.right))
    return bool(0 < 0.79 * more < less)


@false_alarm(
    "Temporal shows no worker, or the last one, in a task that it has not stored",
    r"WORKFLOW_TASK_STARTED\.identity = (-|tester|worker\S*) / worker\S*",
)
def names_taker(scene: Scene, found: Difference) -> bool:
    is_taker = found.right == f"worker-{scene.left.taker.get(found.name, '')}".rstrip("-")
    return is_taker and found.event_id > scene.theirs(found).info.history_length


@false_alarm(
    "Temporal keeps the 5 s time-out of an update's task in memory after it has stored the task",
    r"history: WORKFLOW_TASK_TIMED_OUT / .*",
    ends=True,
)
def was_speculative(scene: Scene, found: Difference) -> bool:
    """The task that timed out on a normal queue was made for an update. Steadfast has stored it, and still has it."""
    left, right = scene.theirs(found), scene.ours(found)
    if not 0 < found.event_id <= len(left.events):
        return False
    timed_out = left.events[found.event_id - 1].workflow_task_timed_out_event_attributes
    at = timed_out.scheduled_event_id
    return (
        not timed_out.started_event_id
        and at <= right.info.history_length
        and (right.is_open, right.is_idle) == (left.is_open, left.is_idle)
        and any(run.has_speculative_task and len(run.events) == at for run in scene.earlier(found.name))
    )


@false_alarm(
    "Temporal forgets a waiting update or query, and refuses it when it tries again",
    r"(update\w*|query): (ALREADY_EXISTS|RESOURCE_EXHAUSTED|FAILED_PRECONDITION) / no answer = .*",
    ends=True,
)
def earlier_call_waits(scene: Scene, found: Difference) -> bool:
    return scene.caller(found) is not scene.step and (scene.ours(found).is_open or found.kind.startswith("query"))


@false_alarm(
    "Temporal answers an accepted update early when it drops the run from memory; an SDK asks again",
    r"update\w*(: OK / no answer = .*|\S*\.stage = \w+ / \w+_COMPLETED|\S*\.outcome\.\S+ = - / .*)",
)
def was_answered_early(scene: Scene, found: Difference) -> bool:
    """Steadfast waits while the update is open. Then it has the outcome of the history, or says that the run closed."""
    waiting = scene.left.waiting.get(found.where.partition(" ")[0])
    if not waiting or waiting.step["until"] or "STAGE_ACCEPTED" not in str(waiting.call.answer()):
        return False
    update, runs = waiting.step["id"], scene.left.workflows[found.name].values()
    if found.forks:
        return any(run.is_open and update in run.open_items() for run in runs)
    ends = [one for run in runs for one in run.all("WORKFLOW_EXECUTION_UPDATE_COMPLETED")]
    outcomes = [one.outcome for one in ends if one.meta.update_id == update]
    has_closed = any(not run.is_open and update in run.open_items() for run in runs)
    if found.field == "stage":
        return has_closed or bool(outcomes)
    return scene.confirms(found, outcomes, ".outcome") or (has_closed and ".outcome.failure." in found.kind)


@false_alarm(
    "Temporal forgets an attempt to close when it refuses a call",
    r"(signal|update)\w*: (OK|no answer) / RESOURCE_EXHAUSTED = .* / .*workflow is closing.*",
    ends=True,
)
def forgot_attempt_to_close(scene: Scene, found: Difference) -> bool:
    """The last task failed to close the run, and Temporal has refused another call since."""
    has_refused = False
    for step, refused in zip(reversed(scene.steps), reversed(scene.refused), strict=True):
        if step.name == found.name and step.op in ("complete", "fail_task"):
            closes = any(one.op in ("finish", "fail", "continue", "cancelled") for one in step.commands)
            return has_refused and refused and closes
        has_refused |= refused and step.name == found.name
    return False


@false_alarm(
    "both refuse an update with the start of a closed run, but Temporal asks for retries in vain",
    r"update_start: (UNAVAILABLE|ABORTED) / NOT_FOUND = .*",
    ends=True,
)
def repeats_start_of_closed_run(scene: Scene, found: Difference) -> bool:
    """Twins send each open update again after their import."""
    caller = scene.caller(found)
    is_sent_again = any(step.op == "import" for step in takewhile(lambda one: one is not caller, reversed(scene.steps)))
    return (bool(caller["request"]) or is_sent_again) and not scene.theirs(found).is_open


@false_alarm(
    "Temporal forgets the task of an update", r"history: \w+ / WORKFLOW_TASK_(SCHEDULED|STARTED) = .*", ends=True
)
def took_event_back(scene: Scene, found: Difference) -> bool:
    """Temporal has shown Steadfast's event before this step, and the step did not end the task."""
    old, at = scene.earlier(found.name)[-1], found.event_id
    ends_task = scene.step.name == found.name and scene.step.op in ("complete", "fail_task", "terminate", "reset")
    was_shown = old.info.history_length < at <= len(old.events) and found.kind.endswith(kind_of(old.events[at - 1]))
    return old.task.attempt == 1 and was_shown and not ends_task


@false_alarm(
    "Temporal forgets a waiting update, and leaves it to the SDK to send it again",
    r"update\w*: (UNAVAILABLE|OK) / no answer = .*|\S*\.messages\.id = .*",
    ends=True,
)
def gave_update_up(scene: Scene, found: Difference) -> bool:
    """Steadfast's run is open, and its task carries only updates that were sent."""
    calls = [(step["id"], str(call.answer())) for step, call in scene.left.waiting.values() if step.name == found.name]
    gave_up = any("STAGE_ADMITTED" in text or ("UNAVAILABLE" in text and "was aborted" in text) for _, text in calls)
    is_sent = found.forks or any(found.right == f"{update}/request" for update, _ in calls)
    return gave_up and is_sent and scene.ours(found).is_open


@false_alarm(
    "Temporal forgets that the task of an update has left the sticky queue",
    r"WORKFLOW_TASK_SCHEDULED\.attempt = 1 / 2",
    ends=True,
)
def left_sticky_queue_in_memory(scene: Scene, found: Difference) -> bool:
    old = scene.earlier(found.name)[-1]
    has_moved = any(
        run.has_speculative_task and run.task_queue().endswith("gone") and len(run.events) + 1 == len(old.events)
        for run in scene.earlier(found.name)
    )
    return has_moved and len(old.events) > old.info.history_length and scene.refused[-1]


@false_alarm(
    "Temporal forgets the queries of a task when it refuses an answer",
    r"query: no answer / (OK|INVALID_ARGUMENT) = .*",
    ends=True,
)
def follows_refused_completion(scene: Scene, found: Difference) -> bool:
    """Steadfast passes on what the worker has answered in this step."""
    earlier = [
        refused and step.op == "complete"
        for step, refused in zip(scene.steps[:-1], scene.refused, strict=False)
        if step.name == found.name and step.op in ("poll", "complete")
    ]
    is_passed_on = f"step{len(scene.steps)}" in found.right and found.kind.endswith("OK") != bool(scene.step["query"])
    return scene.step.op == "complete" and earlier[-1:] == [True] and is_passed_on


@false_alarm(
    "Temporal resets a sticky queue only in memory",
    r"WORKFLOW_TASK_SCHEDULED\.(attempt = 1 / 2|task_queue\.name = (\w)-sticky-\w+ / \2)",
    ends=True,
)
def forgot_unstick(scene: Scene, found: Difference) -> bool:
    """Temporal has refused a call since ResetStickyTaskQueue, or twins have sent it. No task has completed since."""
    marks = [
        "refused" if refused else step.op
        for step, refused in zip(scene.steps, scene.refused, strict=True)
        if step.name == found.name or step.op == "import"
    ]
    # An import leaves no sticky queue on Steadfast, whatever makes Temporal forget.
    if "import" in takewhile(lambda mark: mark != "complete", reversed(marks)):
        return True
    since = list(takewhile(lambda mark: mark != "unstick", reversed(marks)))
    return "unstick" in marks and "refused" in since and "complete" not in since


@false_alarm(
    "Temporal forgets that a task carries an update",
    r"update\w*: no answer / (FAILED_PRECONDITION = .*unexpected workflow task failure.*|OK = .*outcome\.failure.*)",
    ends=True,
)
def forgot_that_update_was_sent(scene: Scene, found: Difference) -> bool:
    """While the task ran, Temporal refused a call for its workflow, or the start of a child with its id."""
    for step, refused in zip(reversed(scene.steps[:-1]), reversed(scene.refused[:-1]), strict=True):
        is_own = step.name == found.name
        if is_own and step.op in ("poll", "complete"):
            break
        if (is_own and refused) or any((one.op, one.name) == ("child", found.name) for one in step.commands):
            return scene.step.op == "complete"
    return False
