"""Where Temporal 1.31 differs from 1.32, which Steadfast follows. The recordings or the source of 1.32 show each."""

from functools import partial

from compare import Difference
from scene import Known, Scene, Sort

newer = partial(Known, Sort.NEWER)
STANDALONE = "((closed )?activity|solo_result)"


def has_declined(scene: Scene, difference: Difference) -> bool:
    started = scene.runs(difference)[1].all("WORKFLOW_EXECUTION_STARTED")[0]
    return bool(started.HasField("declined_target_version_upgrade"))


def has_two_deployments(scene: Scene, _difference: Difference) -> bool:
    """Returns whether two deployments share a queue, and both have been routed."""
    routed = {step.name[0] for step in scene.steps if step.op in ("dep_current", "dep_ramp")}
    return any(len({version[0] for version in versions} & routed) > 1 for versions in scene.left.workers.values())


ALL = [
    newer(
        "answers have links and the first run id",
        r"(start|signal|update|query|solo_start|handle)\w*( error)?\S*"
        r"(link\.(workflow|activity)\S*|first_execution_run_id) = - / .*",
    ),
    newer("the event of a signal has its request id", r"WORKFLOW_EXECUTION_SIGNALED\.request_id = - / .*"),
    newer(
        "continue-as-new records its choice of a version", r"\w+_CONTINUED_AS_NEW\.initial_versioning_behavior = - / .*"
    ),
    newer(
        "a task that comes with a completion is never the first to tell of a new target version",
        r"WORKFLOW_TASK_STARTED\.target_worker_deployment_version_changed = True / -",
        lambda scene, _: scene.step.op == "complete",
        ends=True,
    ),
    newer("a declined version has its revision", r"\w+\.declined_target_version_upgrade\.revision_number = - / \d+"),
    newer(
        "a run is told of a declined version again under a newer revision",
        r"WORKFLOW_TASK_STARTED\.target_worker_deployment_version_changed = - / True",
        has_declined,
        ends=True,
    ),
    newer(
        "a version of one deployment wins a queue over the unversioned workers of another",
        r"routing\.(current|ramping)_version = (__unversioned__|-) / \w\.\d"
        r"|WORKFLOW_TASK_STARTED\.identity = worker / worker-\w+",
        has_two_deployments,
        ends=True,
    ),
    newer(
        "the retry of an activity waits while its workflow is paused",
        r"act_poll: OK / no answer = .*",
        lambda scene, difference: scene.left.run(difference.name).is_paused,
        ends=True,
    ),
    newer("an eager activity task has its retry policy", r"complete\.activity_tasks\.retry_policy\S* = - / .*"),
    newer(
        "a standalone activity shows more fields",
        STANDALONE + r"\.(info\.(execution_time|total_heartbeat_count)|outcome\.retry_state) = - / .*",
    ),
    newer(
        "a standalone activity that nobody asked to cancel refuses with another code",
        r"act_cancel: FAILED_PRECONDITION / INVALID_ARGUMENT = invalid transition from Started / unable to mark .*",
    ),
    newer(
        "the time-out of a standalone activity has a cause and the last heartbeat",
        STANDALONE + r"\.\S*failure\.(cause|timeout_failure_info\.last_heartbeat_details)\S* = - / .*",
    ),
    newer(
        "a repeated request to cancel a standalone activity succeeds after its end",
        r"solo_cancel: FAILED_PRECONDITION / OK = .*",
        lambda scene, _: scene.repeats("request"),
    ),
]
