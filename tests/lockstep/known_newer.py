"""Where Temporal 1.31 differs from 1.32, which Steadfast follows. The recordings or the source of 1.32 show each."""

from functools import partial

from scene import Known, Sort

newer = partial(Known, Sort.NEWER)
STANDALONE = "((closed )?activity|solo_result)"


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
