"""How worker deployments differ on purpose. Each name begins a row in a page of differences."""

from compare import Difference
from known_workflows import follows_query
from ramp import PLACES
from scene import Rules, Scene, Sort
from server import Message
from views import SCHEDULED

listed = Rules(Sort.LISTED)
RUN = r"(closed )?run\.\S+"
# Only Temporal has sent a task with its whole history.
WHOLE_HISTORY = "history: WORKFLOW_EXECUTION_STARTED / WORKFLOW_TASK_COMPLETED"
NO_BEHAVIOUR = "Workflow whose versioned worker reports no behaviour"
VERSION_ATTRIBUTES = r"run\.\S+\[(BuildIds|TemporalWork\w+)\] = .*"


def short_name(version: Message) -> str:
    """Returns a version as steps name it, such as `d1`. The name of unversioned workers is empty."""
    return f"{version.deployment_name[-1:]}{version.build_id}"


def version_of(identity: str) -> str:
    return identity.partition("-")[2]


def target(scene: Scene, workflow: str, activity: str = "") -> str:
    """Returns the version to which Temporal's routing of a queue sends this workflow."""
    if not (record := scene.left.records.get(f"queue {workflow}{activity}")):
        return ""
    ramps = record.described.ramping_version_percentage > PLACES[workflow][1]
    return short_name(getattr(record.described, f"{'ramping' if ramps else 'current'}_deployment_version"))


def pin(scene: Scene, found: Difference) -> str:
    return scene.theirs(found).pinned_version.removeprefix(scene.left.plain_prefix).replace(":", "")


def last_worker(scene: Scene, found: Difference) -> str:
    """Returns the version that has completed the last workflow task."""
    return "".join(version_of(one.identity) for one in scene.theirs(found).all("WORKFLOW_TASK_COMPLETED")[-1:])


def task_went_to_target(scene: Scene, found: Difference) -> bool:
    """Steadfast has given the workflow task to the pinned version, or else to the target of its queue."""
    takers = [version_of(one.identity) for one in scene.ours(found).all("WORKFLOW_TASK_STARTED")]
    return takers[-1:] == [pin(scene, found) or target(scene, found.name)]


def activity_went_to_target(scene: Scene, found: Difference) -> bool:
    started = [one for one in scene.ours(found).described.pending_activities if one.state != SCHEDULED]
    return [version_of(one.last_worker_identity) for one in started] == [target(scene, found.name, scene.step["id"])]


def inherited(scene: Scene, found: Difference) -> set[str]:
    started = scene.ours(found).started
    versions = started.inherited_pinned_version, started.inherited_auto_upgrade_info.source_deployment_version
    return set(map(short_name, versions)) - {""}


listed("Description of a versioned workflow", rf"{RUN}\[BuildIds\] = KeywordListnull / -")


@listed("Description of a versioned workflow", rf"{RUN}\.most_recent_worker_version_stamp\.build_id = - / \d")
def stamps_last_build(scene: Scene, found: Difference) -> bool:
    return found.right == last_worker(scene, found)[1:]


@listed("Description of a versioned workflow", rf"{RUN}\.continue_as_new_initial_versioning_behavior = \w+ / -")
def has_completed_task(scene: Scene, found: Difference) -> bool:
    return bool(scene.theirs(found).all("WORKFLOW_TASK_COMPLETED"))


@listed(
    "Override that a workflow has already, in the deprecated form",
    r"history: WORKFLOW_EXECUTION_OPTIONS_UPDATED / nothing = .*",
    ends=True,
)
def repeats_old_override(scene: Scene, found: Difference) -> bool:
    old, new = (run.versioning.versioning_override for run in (scene.earlier(found.name)[-1], scene.theirs(found)))
    return scene.step.op == "options" and bool(scene.step["form"]) and old == new


@listed("Override that comes with a reset", r"WORKFLOW_EXECUTION_OPTIONS_UPDATED\.identity = - / tester")
def is_from_reset(scene: Scene, found: Difference) -> bool:
    return scene.theirs(found).is_from_reset


@listed(
    "Drained version to which a run returns, or that a child inherits",
    r"version\.\S+_info\.status = \w+_(DRAINED|INACTIVE) / \w+_DRAINING",
    ends=True,
)
def holds_pinned_run(scene: Scene, found: Difference) -> bool:
    draining = scene.right.records[found.subject].draining
    return bool(draining) and any(scene.right.run(name).pinned_version == draining for name in scene.right.workflows)


@listed(
    "Next task or eager activity of a pinned workflow whose worker has another version",
    r"complete\.(workflow_task|activity_tasks)\.workflow_execution\.workflow_id = \w / -",
    ends=True,
)
def waits_for_pinned_version(scene: Scene, found: Difference) -> bool:
    ours = scene.ours(found)
    waits = ours.has_task if "workflow_task" in found.kind else bool(ours.ready_activities())
    return waits and pin(scene, found) not in ("", scene.worker)


@listed(
    "Successor of an auto-upgrade run that no routing has moved",
    r"WORKFLOW_EXECUTION_STARTED\.inherited_auto_upgrade_info\.source_deployment_version\.build_id = - / \d",
    ends=True,
)
def inherits_without_revision(scene: Scene, found: Difference) -> bool:
    revision = scene.ours(found).started.inherited_auto_upgrade_info.source_deployment_revision_number
    return not revision and inherited(scene, found) == {scene.worker}


def shows_override(scene: Scene, found: Difference) -> bool:
    """Steadfast's search attribute follows from the versioning that Temporal describes."""
    info = scene.theirs(found).versioning
    override, own = info.versioning_override, info.deployment_version
    is_pinned = override.HasField("pinned") or (not override.auto_upgrade and info.behavior == 1)
    version = override.pinned.version if override.HasField("pinned") else own
    if info.HasField("version_transition") and not override.HasField("pinned"):
        is_pinned, version = False, info.version_transition.deployment_version
    name = ":".join(short_name(version))
    if "[BuildIds]" in found.kind:
        return f'"pinned:{name}"' in found.right if is_pinned else "pinned:" not in found.right
    values = dict(Behavior="Pinned" if is_pinned else "AutoUpgrade", Version=name)
    value = next((value for key, value in values.items() if found.kind.endswith(key + "]")), name[:1])
    return found.right == (f'Keyword"{value}"' if value else "-")


@listed("Pinned override during a transition", VERSION_ATTRIBUTES, ends=True)
def pins_during_transition(scene: Scene, found: Difference) -> bool:
    info = scene.theirs(found).versioning
    is_pinned = info.HasField("version_transition") and info.versioning_override.HasField("pinned")
    return is_pinned and shows_override(scene, found)


@listed("Search attributes after an override during a transition", VERSION_ATTRIBUTES, ends=True)
def overrides_during_transition(scene: Scene, found: Difference) -> bool:
    was_moving = scene.earlier(found.name)[-1].versioning.HasField("version_transition")
    return bool(scene.step["pin"]) and was_moving and shows_override(scene, found)


@listed("Deployment of a run with an override", rf"{RUN}(\[TemporalWorkerDeployment\]|\.worker_deployment_name) = .*")
def has_deployment_of_pin_or_worker(scene: Scene, found: Difference) -> bool:
    run = scene.theirs(found)
    events = run.all("WORKFLOW_EXECUTION_STARTED", "WORKFLOW_EXECUTION_OPTIONS_UPDATED")
    name = (short_name(run.versioning.versioning_override.pinned.version) or last_worker(scene, found))[:1]
    is_right = found.right in ((name, f'Keyword"{name}"') if name else ("-",))
    return is_right and any(one.HasField("versioning_override") for one in [run.versioning, *events])


@listed(
    "Routing of a queue that has no current or ramping version",
    r"routing\.(update_time = \S+ / now\+0.0h|(ramping_version|ramping_version_percentage) = .*)",
)
def shows_ramp_of_deployment(scene: Scene, found: Difference) -> bool:
    routings = [side.records[found.subject].described for side in (scene.left, scene.right)]
    if any(one.HasField(f"{slot}_deployment_version") for one in routings for slot in ("current", "ramping")):
        return False
    ramps = [one for one in scene.routings() if one.ramping_version == "__unversioned__"]
    return found.field == "update_time" or (scene.confirms(found, ramps) if ramps else found.right == "-")


@listed(
    "Revision number that a run takes from the routing",
    rf"({RUN}\.versioning_info\.|WORKFLOW_EXECUTION_STARTED\.inherited_\S+_)revision_number = .*",
)
def has_newer_or_no_revision(scene: Scene, found: Difference) -> bool:
    """A run keeps its number while the deployment goes on, so the deployment's newest is only a limit."""
    if found.right == "-":
        return any(not one.HasField("deployment_version") for one in scene.ours(found).all("WORKFLOW_TASK_COMPLETED"))
    return any(int(found.left.strip("-") or 0) < int(found.right) <= one.revision_number for one in scene.routings())


@listed("Routing of a queue that has no current or ramping version", r"routing\.update_time = \S+ / -")
def current_version_lacks_queue(scene: Scene, found: Difference) -> bool:
    versions = scene.left.workers.get(found.subject.removeprefix("queue "), [])
    routed = [name for one in scene.routings() if (name := short_name(one.current_deployment_version))]
    return bool(routed) and not {*routed} & {*versions}


@listed("Versions in a list of deployments", r"dep_list\.latest_version_summary\.drainage_status = - / \w+")
def has_described_status(scene: Scene, found: Difference) -> bool:
    record = scene.left.records.get(f"deployment {found.name}")
    newest = record.described.worker_deployment_info.version_summaries[:1] if record else []
    return scene.confirms(found, newest, "_summary")


@listed(
    "Recent tasks of a queue that the new current or ramping version lacks",
    r"dep_(current|ramp): OK / FAILED_PRECONDITION = .* / proposed \w+ version \S+ is missing active task queues.*",
    ends=True,
)
def lacks_used_queue(scene: Scene, found: Difference) -> bool:
    lacked = [queue for queue, versions in scene.left.workers.items() if found.name not in versions]
    return not scene.step["force"] and any(scene.left.run(queue[0]).events for queue in lacked)


@listed("Task on a sticky queue when the routing changes", r"poll: no answer / OK = .*", ends=True)
def leaves_sticky_queue(scene: Scene, found: Difference) -> bool:
    run, has_moved = scene.theirs(found), target(scene, found.name) != last_worker(scene, found)
    return run.has_task and "sticky" in run.task_queue() and has_moved and task_went_to_target(scene, found)


@listed("Task on a sticky queue when the routing changes", r"join: no answer / OK = .*", ends=True)
def leaves_sticky_queue_for_new_poller(scene: Scene, found: Difference) -> bool:
    """The routing of a queue also changes when the current or ramping version polls it for the first time."""
    return not scene.step["id"] and scene.step["v"] == target(scene, found.name) and leaves_sticky_queue(scene, found)


@listed("Reset point with a pending child", r"(closed )?\S+auto_reset_points\.points\.resettable = - / True")
def has_child(scene: Scene, _found: Difference) -> bool:
    return bool(scene.commands("child"))


@listed(
    "Sticky queue after a query that went to another version",
    r"WORKFLOW_TASK_SCHEDULED\.task_queue\.name = \w / \S+-sticky-live",
    ends=True,
)
def names_last_sticky_queue(scene: Scene, found: Difference) -> bool:
    is_last = found.right == f"{found.name}{last_worker(scene, found)}-sticky-live"
    return bool(scene.left.workers) and is_last and follows_query(scene, found)


@listed(
    "Task on a sticky queue when an override keeps its version",
    rf"{WHOLE_HISTORY} = .* WORKFLOW_TASK_SCHEDULED .*WORKFLOW_EXECUTION_OPTIONS_UPDATED .*",
    ends=True,
)
def stays_on_sticky_queue(scene: Scene, found: Difference) -> bool:
    version = pin(scene, found) or target(scene, found.name)
    return version == last_worker(scene, found) and task_went_to_target(scene, found)


@listed("Activity on a queue that its workflow's version has never polled", r"act_poll: no answer / OK = .*", ends=True)
def lacks_activity_queue(scene: Scene, found: Difference) -> bool:
    version = short_name(scene.theirs(found).versioning.deployment_version)
    has_polled = version in ["", *scene.left.workers.get(found.name + scene.step["id"], ())]
    return not has_polled and activity_went_to_target(scene, found)


@listed(
    "Sticky auto-upgrade workflow when unversioned workers become current",
    r"history: WORKFLOW_TASK_COMPLETED / WORKFLOW_EXECUTION_STARTED = .*",
    ends=True,
)
def moves_to_unversioned(scene: Scene, found: Difference) -> bool:
    is_moving = scene.ours(found).versioning.version_transition.version == "__unversioned__"
    return is_moving and not target(scene, found.name) and task_went_to_target(scene, found)


@listed(
    "Ramp to unversioned workers that a version without the queue replaces",
    r"routing\.ramping_version = __unversioned__ / -",
    ends=True,
)
def ramps_to_version_without_queue(scene: Scene, found: Difference) -> bool:
    step, versions = scene.step, scene.left.workers[found.subject.removeprefix("queue ")]
    return step.op == "dep_ramp" and len(step.name) > 1 and step.name not in versions


@listed("Creation of a deleted version with the old request id", r"exists = False / True", ends=True)
def creates_version_again(scene: Scene, found: Difference) -> bool:
    is_named = found.subject == f"version {scene.step.name}"
    return is_named and scene.step.op == "dep_create_version" and scene.repeats("request")


@listed(NO_BEHAVIOUR, r"WORKFLOW_EXECUTION_STARTED\.declined_target_version_upgrade\.\S+ = \S+ / -", ends=True)
def forgets_declined_version(scene: Scene, found: Difference) -> bool:
    return any((step.op, step.name, step["mode"]) == ("complete", found.name, "") for step in scene.steps)


def has_no_behaviour(scene: Scene, found: Difference) -> bool:
    last = scene.theirs(found).all("WORKFLOW_TASK_COMPLETED")[-1:]
    return any(one.HasField("deployment_version") and not one.versioning_behavior for one in last)


@listed(NO_BEHAVIOUR, rf"(WORKFLOW_TASK_STARTED\.identity|{WHOLE_HISTORY}) = .*", ends=True)
def sticks_while_version_is_target(scene: Scene, found: Difference) -> bool:
    may_stick = "history" not in found.kind or target(scene, found.name) == last_worker(scene, found)
    return has_no_behaviour(scene, found) and may_stick and task_went_to_target(scene, found)


@listed(NO_BEHAVIOUR, r"act_poll: (no answer / OK|OK / no answer) = .*", ends=True)
def moves_only_from_its_version(scene: Scene, found: Difference) -> bool:
    """An activity starts if its queue's target is the run's version. Otherwise it waits for a transition to there."""
    ours, version = scene.ours(found), target(scene, found.name, scene.step["id"])
    is_moving = ours.versioning.HasField("version_transition") and not ours.is_idle
    waits = is_moving and version != last_worker(scene, found) and scene.step["id"] in ours.ready_activities()
    return has_no_behaviour(scene, found) and (activity_went_to_target(scene, found) if found.right != "-" else waits)


@listed(
    "Next run after a transition that another version than its target ends",
    r"WORKFLOW_EXECUTION_STARTED\.inherited_\S+ = .*",
    ends=True,
)
def inherits_from_worker(scene: Scene, found: Difference) -> bool:
    step, info = scene.step, scene.earlier(scene.step.name)[-1].versioning
    is_other = info.HasField("version_transition") and scene.worker != short_name(
        info.version_transition.deployment_version
    )
    # The retry of a pinned run inherits only what that run had inherited.
    may_lack = not (scene.worker and step["mode"]) or any(command.op == "fail" for command in step.commands)
    versions = inherited(scene, found)
    return step.op == "complete" and is_other and (versions == {scene.worker} or (may_lack and not versions))
