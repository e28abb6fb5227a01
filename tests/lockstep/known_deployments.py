"""How worker deployments differ on purpose. Each name begins a row in docs/differences.md."""

from functools import partial

from compare import Difference
from scene import Known, Scene, Sort

listed = partial(Known, Sort.LISTED)


def pins_during_transition(scene: Scene, difference: Difference) -> bool:
    info = scene.runs(difference)[0].info.versioning_info
    return bool(info.HasField("version_transition") and info.versioning_override.HasField("pinned"))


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
        "Drained version to which a reset pins a run",
        r"version\.\S+_info\.status = \w+_(DRAINED|INACTIVE) / \w+_DRAINING",
        lambda scene, _: scene.step.op == "reset" and bool(scene.left.run(scene.step.name).pinned_version),
        ends=True,
    ),
    listed(
        "Next workflow task of a pinned workflow whose worker has another version",
        r"complete\.workflow_task\.workflow_execution\.workflow_id = \w / -",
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
]
