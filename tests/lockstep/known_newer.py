"""Where Temporal 1.31 differs from 1.32, which Steadfast follows. The recordings or the source of 1.32 show each."""

import re

from compare import Difference
from known_deployments import short_name, version_of
from scene import Rules, Scene, Sort, label_in, number_of
from server import Message
from views import attributes

newer = Rules(Sort.NEWER)
STANDALONE = "((closed )?activity|solo_result|solo_watch)"
TARGET_CHANGED = r"WORKFLOW_TASK_STARTED\.target_worker_deployment_version_changed"


def taken_in_run(scene: Scene, found: Difference, op: str) -> tuple[Message, list[str]]:
    """Returns Temporal's description of a standalone activity, and the labels of these steps since its start."""
    number = scene.caller(found)["run"] if found.kind.startswith("solo") else found.subject.partition("#")[2]
    run_id = scene.left.run_id(found.name, number) or scene.left.run_id(found.name, "0")
    described = scene.left.activities[found.name][run_id].described
    start = label_in(described.input) or described.info.user_metadata.summary.data.decode().strip('"')
    return described, [label for label in scene.taken(op) if number_of(label) > number_of(start)]


newer(
    "a standalone activity that nobody asked to cancel refuses with another code",
    r"act_cancel: FAILED_PRECONDITION / INVALID_ARGUMENT = invalid transition from Started / unable to mark .*",
)
newer("a standalone activity shows more fields", STANDALONE + r"\.info\.execution_time = - / now\+0.0h")


@newer(
    "answers have links", r"(start|signal|update|query|solo_start|handle)\w*\S*link\.(workflow|activity)\S* = - / .*"
)
def links_to_callee(scene: Scene, found: Difference) -> bool:
    step, name = scene.caller(found), found.name
    kinds = "SIGNALED" if "signal" in found.kind else "STARTED|OPTIONS_UPDATED"
    may_reject = bool(step["reject"]) or scene.theirs(found).is_paused
    values = dict(
        namespace="<ns>",
        workflow_id=name,
        activity_id=name,
        run_id=f"{name}#{step['run'] if scene.left.run_id(name, step['run']) else '[0-9]+'}",
        event_id="1",
        event_type=f"EVENT_TYPE_WORKFLOW_EXECUTION_({'UPDATE_ACCEPTED' if 'update' in step.op else kinds})",
        request_id=step["request"] or r"(n\d-)?step\d+",
        reason="Update rejected|Query processed" + "|Query rejected" * may_reject,
    )
    return bool(re.fullmatch(values.get(found.field, ""), found.right))


@newer("answers have the first run id", r"(start|signal|update|handle)\w*( error)?\S*\.first_execution_run_id = - / .*")
def names_first_run(scene: Scene, found: Difference) -> bool:
    firsts = [run.info.first_run_id for run in scene.left.workflows[found.name].values()]
    # A repeated request and a call that has waited can name an older chain.
    is_newest = scene.caller(found) is scene.step and not scene.step["request"]
    return scene.confirms(found, firsts[-1:] if is_newest else firsts, found.field)


@newer("the event of a signal has its request id", r"WORKFLOW_EXECUTION_SIGNALED\.request_id = - / .*")
def has_request_id(scene: Scene, found: Difference) -> bool:
    signals = [attributes(event) for event in scene.ours(found).events if event.event_id == found.event_id]
    if any(not one.input.payloads for one in signals):
        labels = scene.taken("signal", "signal_start")
        return found.right in ["<uuid>"] * bool(scene.commands("signal_other")) + labels or any(
            found.right == scene.steps[number_of(label) - 1]["request"] for label in labels
        )
    return any(
        found.right == ("<uuid>" if label_in(one.input) in scene.taken("complete") else scene.request_id(one.input))
        for one in signals
    )


@newer(
    "continue-as-new records its choice of a version",
    r"\w+_CONTINUED_AS_NEW\.initial_versioning_behavior = - / \w+_AUTO_UPGRADE",
)
def asked_for_upgrade(scene: Scene, _found: Difference) -> bool:
    return any(command["onto"] for command in scene.step.commands)


@newer(
    "a task that comes with a completion is never the first to tell of a new target version",
    TARGET_CHANGED + " = True / -",
    ends=True,
)
def comes_with_completion(scene: Scene, _found: Difference) -> bool:
    return scene.step.op == "complete"


@newer("a declined version has its revision", r"\w+\.declined_target_version_upgrade\.revision_number = - / \d+")
def revision_exists(scene: Scene, found: Difference) -> bool:
    return any(int(found.right) <= routing.revision_number for routing in scene.routings())


@newer("a run is told of a declined version again under a newer revision", TARGET_CHANGED + " = - / True", ends=True)
def has_declined_older_revision(scene: Scene, found: Difference) -> bool:
    started = scene.ours(found).started
    is_older = any(
        started.declined_target_version_upgrade.revision_number < x.revision_number for x in scene.routings()
    )
    return started.HasField("declined_target_version_upgrade") and is_older


@newer(
    "a version of one deployment wins a queue over the unversioned workers of another",
    r"routing\.(current|ramping)_version = (__unversioned__|-) / \w\.\d"
    r"|WORKFLOW_TASK_STARTED\.identity = worker / worker-\w+",
    ends=True,
)
def routed_version_wins(scene: Scene, found: Difference) -> bool:
    """Two routed deployments share the queue, and Steadfast names a current or ramping version that polls it."""
    routed = {step.name[0] for step in scene.steps if step.op in ("dep_current", "dep_ramp")}
    versions = scene.left.workers.get(found.name.removeprefix("queue "), [])
    winner = version_of(found.right) or found.right.replace(".", "")
    slots = [(one.current_deployment_version, one.ramping_deployment_version) for one in scene.routings()]
    is_routed = any(winner in map(short_name, pair) for pair in slots)
    return len({version[0] for version in versions} & routed) > 1 and winner in versions and is_routed


@newer("the retry of an activity waits while its workflow is paused", r"act_poll: OK / no answer = .*", ends=True)
def retry_waits(scene: Scene, found: Difference) -> bool:
    ours = scene.ours(found)
    retries = [one.activity_id for one in ours.described.pending_activities if one.attempt > 1]
    return scene.theirs(found).is_paused and ours.is_paused and scene.step["id"] in retries


@newer("an eager activity task has its retry policy", r"complete\.activity_tasks\.retry_policy\S* = - / .*")
def has_scheduled_policy(scene: Scene, found: Difference) -> bool:
    eager = [command.name for command in scene.step.commands if command["eager"]]
    runs = scene.left.workflows[found.name].values()
    scheduled = {one.activity_id: one for run in runs for one in run.all("ACTIVITY_TASK_SCHEDULED")}
    return scene.confirms(found, [scheduled[name] for name in eager if name in scheduled], "activity_tasks")


@newer("a standalone activity shows more fields", STANDALONE + r"\.info\.total_heartbeat_count = - / \d+")
def counts_heartbeats(scene: Scene, found: Difference) -> bool:
    """Temporal 1.31 shows no count, so an import cannot bring one along."""
    since = max((at for at, step in enumerate(scene.steps) if step.op == "import"), default=0)
    return int(found.right) == sum(number_of(label) > since for label in taken_in_run(scene, found, "act_beat")[1])


@newer("a standalone activity shows more fields", STANDALONE + r"\.outcome\.retry_state = - / \w+")
def names_why_retries_ended(scene: Scene, found: Difference) -> bool:
    described, failures = taken_in_run(scene, found, "act_fail")
    info, last = described.info, [scene.steps[number_of(label) - 1] for label in failures[-1:]]
    holds = dict(
        NON_RETRYABLE_FAILURE=any(step["final"] for step in last),
        MAXIMUM_ATTEMPTS_REACHED=info.attempt == info.retry_policy.maximum_attempts,
        CANCEL_REQUESTED=info.canceled_reason,
        TIMEOUT=info.HasField("expiration_time") or described.outcome.failure.HasField("timeout_failure_info"),
    )
    return bool(holds.get(found.right.removeprefix("RETRY_STATE_")))


@newer(
    "the time-out of a standalone activity has a cause and the last heartbeat",
    STANDALONE + r"\.\S*failure\.timeout_failure_info\.last_heartbeat_details\.payloads = - / .*",
)
def has_last_heartbeat(scene: Scene, found: Difference) -> bool:
    return [found.right.strip('"')] == taken_in_run(scene, found, "act_beat")[1][-1:]


@newer(
    "the time-out of a standalone activity has a cause and the last heartbeat",
    STANDALONE + r"\.\S*failure\.cause\S* = - / .*",
)
def has_earlier_failure(scene: Scene, found: Difference) -> bool:
    """The cause is the last failure that the worker has sent, or a time-out of an attempt."""
    last = "".join(taken_in_run(scene, found, "act_fail")[1][-1:])
    values = dict(
        message=f"{last}|activity (StartToClose|Heartbeat) timeout",
        type="Other",
        next_retry_delay="7200s",
        source="Server",
        timeout_type="TIMEOUT_TYPE_(START_TO_CLOSE|HEARTBEAT)",
        payloads="|".join(f'"{label}"' for label in scene.taken("act_beat")),
    )
    return bool(re.fullmatch(values.get(found.field, ""), found.right))


@newer(
    "a repeated request to cancel a standalone activity succeeds after its end",
    r"solo_cancel: FAILED_PRECONDITION / OK = .*",
)
def repeats_request(scene: Scene, _found: Difference) -> bool:
    return scene.repeats("request")


newer(
    "an activity without a time-out gets another text",
    r"WORKFLOW_TASK_FAILED\.failure\.message = \w+: a valid StartToClose or .*\. (ActivityId=.*)"
    r" / BadScheduleActivityAttributes: a valid StartToCloseTimeout or ScheduleToCloseTimeout must be set .*\. \1",
)
newer(
    "null and an empty list are no values of a search attribute, in any encoding and in any kind of start",
    r"(WORKFLOW_EXECUTION_STARTED|(closed )?run)\.\S*search_attributes\.\S+\[LockstepKey\] = Keyword(null|\[\]|) / -",
)
