"""How worker deployments differ on purpose. Each name begins a row in differences.md."""

from functools import partial

from compare import Difference
from scene import Known, Scene, Sort
from server import Message
from views import NO_RUN

listed = partial(Known, Sort.LISTED)
# Only Temporal has sent a task with its whole history.
WHOLE_HISTORY = "history: WORKFLOW_EXECUTION_STARTED / WORKFLOW_TASK_COMPLETED"


def pins_during_transition(scene: Scene, difference: Difference) -> bool:
    info = scene.runs(difference)[0].info.versioning_info
    return bool(info.HasField("version_transition") and info.versioning_override.HasField("pinned"))


def overrides_during_transition(scene: Scene, difference: Difference) -> bool:
    before = scene.before[-1].get(difference.name)
    return bool(scene.step["pin"] and before and before.info.versioning_info.HasField("version_transition"))


def has_or_had_override(scene: Scene, difference: Difference) -> bool:
    run = scene.runs(difference)[0]
    events = run.all("WORKFLOW_EXECUTION_STARTED", "WORKFLOW_EXECUTION_OPTIONS_UPDATED")
    return any(one.HasField("versioning_override") for one in [run.info.versioning_info, *events])


def has_newer_or_no_revision(scene: Scene, difference: Difference) -> bool:
    if difference.right != "-":
        return difference.left == "-" or int(difference.left) < int(difference.right)
    completions = scene.runs(difference)[1].all("WORKFLOW_TASK_COMPLETED")
    return any(not completed.HasField("deployment_version") for completed in completions)


def waits_on_sticky_queue(scene: Scene, difference: Difference) -> bool:
    run = scene.runs(difference)[0]
    is_routed = any(step.op in ("dep_current", "dep_ramp") for step in scene.steps)
    return is_routed and run.has_task and "sticky" in run.task_queue()


def has_no_version(scene: Scene, difference: Difference) -> bool:
    routings = [side.records[difference.subject].described for side in (scene.left, scene.right)]
    return not any(one.HasField(f"{slot}_deployment_version") for one in routings for slot in ("current", "ramping"))


def completed_without_behaviour(scene: Scene, difference: Difference) -> bool:
    completed = scene.runs(difference)[0].all("WORKFLOW_TASK_COMPLETED")
    return bool(completed and completed[-1].HasField("deployment_version") and not completed[-1].versioning_behavior)


def holds_pinned_run(scene: Scene, difference: Difference) -> bool:
    draining = scene.right.records[difference.subject].draining
    return any(scene.right.run(name).pinned_version == draining for name in scene.right.workflows)


def short_name(scene: Scene, version: Message) -> str:
    """Returns a version of Temporal's side as steps name it, such as `d1`."""
    return f"{version.deployment_name.removeprefix(scene.left.plain_prefix)}{version.build_id}"


def closes_during_transition(scene: Scene, difference: Difference) -> bool:
    info = scene.before[-1].get(difference.name, NO_RUN).info.versioning_info
    worker = (scene.step["as"] or scene.left.taker.get(difference.name, "")).replace("none", "")
    is_other = worker != short_name(scene, info.version_transition.deployment_version)
    return scene.step.op == "complete" and info.HasField("version_transition") and is_other


def moves_to_unversioned(scene: Scene, difference: Difference) -> bool:
    return bool(scene.runs(difference)[1].info.versioning_info.version_transition.version == "__unversioned__")


def followed(op: str, scene: Scene, difference: Difference) -> bool:
    """Returns whether an earlier step of this kind has reached the workflow, among versioned workers."""
    return bool(scene.left.workers) and any((step.op, step.name) == (op, difference.name) for step in scene.steps[:-1])


def lacks_activity_queue(scene: Scene, difference: Difference) -> bool:
    version = short_name(scene, scene.runs(difference)[0].info.versioning_info.deployment_version)
    return bool(version) and version not in scene.left.workers.get(difference.name + scene.step["id"], ())


def repeats_old_override(scene: Scene, difference: Difference) -> bool:
    old, new = scene.before[-1][difference.name], scene.runs(difference)[0]
    overrides = old.info.versioning_info.versioning_override, new.info.versioning_info.versioning_override
    return scene.step.op == "options" and bool(scene.step["form"]) and overrides[0] == overrides[1]


def is_pinned_elsewhere(scene: Scene, difference: Difference) -> bool:
    pinned = scene.runs(difference)[0].pinned_version.removeprefix(scene.left.plain_prefix).replace(":", "")
    return pinned not in ("", scene.step["as"] or scene.left.taker.get(difference.name))


def inherits_no_revision(scene: Scene, difference: Difference) -> bool:
    started = scene.runs(difference)[1].all("WORKFLOW_EXECUTION_STARTED")[0]
    return not started.inherited_auto_upgrade_info.source_deployment_revision_number


ALL = [
    listed(
        "Description of a versioned workflow",
        r"(closed )?run\.workflow_execution_info\.most_recent_worker_version_stamp\.build_id = - / \d"
        r"|(closed )?run\.\S+\.versioning_info\.continue_as_new_initial_versioning_behavior = \w+ / -"
        r"|(closed )?run\.\S+\[BuildIds\] = KeywordListnull / -",
    ),
    listed(
        "Override that a workflow has already, in the deprecated form",
        r"history: WORKFLOW_EXECUTION_OPTIONS_UPDATED / nothing = .*",
        repeats_old_override,
        ends=True,
    ),
    listed(
        "Override that comes with a reset",
        r"WORKFLOW_EXECUTION_OPTIONS_UPDATED\.identity = - / tester",
        lambda scene, difference: scene.runs(difference)[0].is_from_reset,
    ),
    listed(
        "Drained version to which a run returns, or that a child inherits",
        r"version\.\S+_info\.status = \w+_(DRAINED|INACTIVE) / \w+_DRAINING",
        holds_pinned_run,
        ends=True,
    ),
    listed(
        "Next task or eager activity of a pinned workflow whose worker has another version",
        r"complete\.(workflow_task|activity_tasks)\.workflow_execution\.workflow_id = \w / -",
        is_pinned_elsewhere,
        ends=True,
    ),
    listed(
        "Successor of an auto-upgrade run that no routing has moved",
        r"WORKFLOW_EXECUTION_STARTED\.inherited_auto_upgrade_info\.source_deployment_version\.build_id = - / \d",
        inherits_no_revision,
        ends=True,
    ),
    listed(
        "Pinned override during a transition",
        r"run\.\S+\[(BuildIds|TemporalWork\w+)\] = .*",
        pins_during_transition,
        ends=True,
    ),
    listed(
        "Search attributes after an override during a transition",
        r"run\.\S+\[(BuildIds|TemporalWork\w+)\] = .*",
        overrides_during_transition,
        ends=True,
    ),
    listed(
        "Deployment of a run with an override",
        r"(closed )?run\.\S+(\[TemporalWorkerDeployment\]|\.worker_deployment_name) = .*",
        has_or_had_override,
    ),
    listed(
        "Routing of a queue that has no current or ramping version",
        r"routing\.(update_time|ramping_version|ramping_version_percentage) = .*",
        has_no_version,
    ),
    listed(
        "Revision number that a run takes from the routing",
        r"(closed )?\S+revision_number = .*",
        has_newer_or_no_revision,
    ),
    listed(
        "Versions in a list of deployments",
        r"dep_list\.\w+_version_summary\.drainage_status = - / \w+",
    ),
    listed(
        "Recent tasks of a queue that the new current or ramping version lacks",
        r"dep_(current|ramp): OK / FAILED_PRECONDITION = .* / proposed \w+ version \S+ is missing active task queues.*",
        ends=True,
    ),
    listed(
        "Task on a sticky queue when the routing changes",
        r"poll: no answer / OK = .*",
        waits_on_sticky_queue,
        ends=True,
    ),
    listed(
        "Reset point with a pending child",
        r"(closed )?\S+auto_reset_points\.points\.resettable = - / True",
        lambda scene, _: any(command.op == "child" for step in scene.steps for command in step.commands),
    ),
    listed(
        "Sticky queue after a query that went to another version",
        r"WORKFLOW_TASK_SCHEDULED\.task_queue\.name = \w / \S+-sticky-live",
        partial(followed, "serve"),
        ends=True,
    ),
    listed(
        "Task on a sticky queue when an override keeps its version",
        rf"{WHOLE_HISTORY} = .* WORKFLOW_TASK_SCHEDULED .*WORKFLOW_EXECUTION_OPTIONS_UPDATED .*",
        partial(followed, "options"),
        ends=True,
    ),
    listed(
        "Activity on a queue that its workflow's version has never polled",
        r"act_poll: no answer / OK = .*",
        lacks_activity_queue,
        ends=True,
    ),
    listed(
        "Workflow whose versioned worker reports no behaviour",
        r"WORKFLOW_EXECUTION_STARTED\.declined_target_version_upgrade\.\S+ = \S+ / -",
        lambda scene, _: any(step.op == "complete" and not step["mode"] for step in scene.steps),
        ends=True,
    ),
    listed(
        "Sticky auto-upgrade workflow when unversioned workers become current",
        r"history: WORKFLOW_TASK_COMPLETED / WORKFLOW_EXECUTION_STARTED = .*",
        moves_to_unversioned,
        ends=True,
    ),
    listed(
        "Ramp to unversioned workers that a version without the queue replaces",
        r"routing\.ramping_version = __unversioned__ / -",
        lambda scene, _: scene.step.op == "dep_ramp" and len(scene.step.name) > 1,
        ends=True,
    ),
    listed(
        "Creation of a deleted version with the old request id",
        r"exists = False / True",
        lambda scene, _: scene.step.op == "dep_create_version" and scene.repeats("request"),
        ends=True,
    ),
    listed(
        "Workflow whose versioned worker reports no behaviour",
        rf"(WORKFLOW_TASK_STARTED\.identity|act_poll: (no answer / OK|OK / no answer)|{WHOLE_HISTORY}) = .*",
        completed_without_behaviour,
        ends=True,
    ),
    listed(
        "Next run after a transition that another version than its target ends",
        r"WORKFLOW_EXECUTION_STARTED\.inherited_\S+ = .*",
        closes_during_transition,
        ends=True,
    ),
]
