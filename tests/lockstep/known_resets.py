"""How resets differ on purpose. Each name begins a row in a page of differences."""

import re

from compare import Difference
from scene import Rules, Scene, Sort
from server import Message
from temporalio.api.enums.v1 import ParentClosePolicy
from views import attributes, kind_of

listed = Rules(Sort.LISTED)
CHILD_END = "CHILD_WORKFLOW_EXECUTION_(COMPLETED|FAILED|CANCELED|TERMINATED|TIMED_OUT)"


def has_reset(scene: Scene, found: Difference) -> bool:
    """Only Steadfast has made a new run."""
    theirs, ours = (list(side.workflows[found.name].values()) for side in (scene.left, scene.right))
    return any(run.is_from_reset for run in ours[len(theirs) :])


def earlier_events(scene: Scene, found: Difference) -> list[Message]:
    runs = scene.left.workflows[found.name].values()
    return [event for run in runs if run is not scene.theirs(found) for event in run.events]


@listed(
    "Repeated signal after a reset",
    r"history: WORKFLOW_EXECUTION_SIGNALED / .*|WORKFLOW_EXECUTION_SIGNALED\.input.*",
    ends=True,
)
def repeats_signal_after_reset(scene: Scene, found: Difference) -> bool:
    """Temporal's reset run has two signals with one request id, and Steadfast's has one."""
    ours = [signal.request_id for signal in scene.ours(found).all("WORKFLOW_EXECUTION_SIGNALED")]
    theirs = [scene.request_id(signal.input) for signal in scene.theirs(found).all("WORKFLOW_EXECUTION_SIGNALED")]
    return scene.theirs(found).is_from_reset and any(theirs.count(one) > ours.count(one) == 1 for one in theirs)


@listed(
    "Parent close policy after a reset",
    r"history: \w+ / WORKFLOW_EXECUTION_(TERMINATED|CANCEL_REQUESTED) = .*"
    r"|history: nothing / .* WORKFLOW_EXECUTION_TERMINATED"
    r"|history: \w+_EXTERNAL_\w+_FAILED / EXTERNAL_.*"
    r"|run\.workflow_extended_info\.cancel_requested = - / True",
    ends=True,
)
def reaches_inherited_child(scene: Scene, found: Difference) -> bool:
    """A run has taken the child over in a reset. The child gets what that run's policy or its command asks for."""
    children = {
        name: "" if run.is_open else ParentClosePolicy.Name(child.parent_close_policy)
        for runs in scene.right.workflows.values()
        for run_id, run in runs.items()
        for child in run.described.pending_children
        for name in [child.workflow_id.removeprefix(scene.right.prefix)]
        if run.is_from_reset and scene.right.run(name).info.parent_execution.run_id not in ("", run_id)
    }
    asked = {(one.op, one.name) for one in scene.step.commands if one["child"] and one.name in children}
    if "EXTERNAL" in found.kind:
        return bool(asked)
    if found.right.endswith("TERMINATED"):
        return children.get(found.name, "").endswith("TERMINATE")
    return children.get(found.name, "").endswith("REQUEST_CANCEL") or ("cancel_other", found.name) in asked


@listed(
    "Events that a reset applies again",
    r"(WORKFLOW_EXECUTION_SIGNALED\.external_workflow_execution\.\w+|NEXUS_OPERATION_\w+\.links\S+) = - / .*",
)
def keeps_sender_or_link(scene: Scene, found: Difference) -> bool:
    originals = [event for event in earlier_events(scene, found) if found.kind.startswith(kind_of(event) + ".")]
    return scene.theirs(found).is_from_reset and scene.confirms(found, originals)


@listed(
    "Events that a reset applies again",
    r"history: (WORKFLOW_EXECUTION|NEXUS_OPERATION)_\w+ / (\w*CHILD|NEXUS_OPERATION)_.*",
    ends=True,
)
def keeps_order(scene: Scene, found: Difference) -> bool:
    originals = map(kind_of, earlier_events(scene, found))
    # Each search goes on where the last one has stopped.
    is_in_order = all(kind in originals for kind in found.right.split() if re.search("SIGNALED|CHILD|NEXUS", kind))
    return scene.step.op == "reset" and sorted(found.left.split()) == sorted(found.right.split()) and is_in_order


@listed("Pending child of a reset parent", r"history: \w+ / CHILD_.*", ends=True)
def learns_true_end_of_child(scene: Scene, found: Difference) -> bool:
    """Steadfast's reset run reports the end of a child, and Temporal's child has ended in this way."""
    ours = scene.ours(found)
    ends = [event for event in ours.events[-len(found.right.split()) :] if re.fullmatch(CHILD_END, kind_of(event))]

    def is_true(end: Message) -> bool:
        labels = {run_id: label for label, run_id, _ in scene.right.views()}
        name, _, number = labels.get(attributes(end).workflow_execution.run_id, "").partition("#")
        return ["CHILD_" + kind_of(last) for last in scene.left.run(name, number).events[-1:]] == [kind_of(end)]

    return ours.is_from_reset and bool(ends) and all(map(is_true, ends))


@listed("Reset to the workflow task that accepted an update", r"reset: INVALID_ARGUMENT / OK = .*boundary.*", ends=True)
def resets_into_task(scene: Scene, found: Difference) -> bool:
    return bool(scene.step["to"]) and has_reset(scene, found)


@listed("Execution time of a reset run", r"(closed )?run\.workflow_execution_info\.execution_time = \S+ / now\+0.0h")
def is_from_reset(scene: Scene, found: Difference) -> bool:
    return scene.theirs(found).is_from_reset


@listed("Reset over runs that have the same update id", r"reset: INTERNAL / OK = .*", ends=True)
def reapplies_update_twice(scene: Scene, found: Difference) -> bool:
    """Two of the runs that the reset undoes have accepted an update with the same id."""
    runs = scene.left.workflows[found.name].values()
    ids = [one.protocol_instance_id for run in runs for one in run.all("WORKFLOW_EXECUTION_UPDATE_ACCEPTED")]
    ids += [one.request.meta.update_id for run in runs for one in run.all("WORKFLOW_EXECUTION_UPDATE_ADMITTED")]
    return len(set(ids)) < len(ids) and has_reset(scene, found)


@listed(
    "Child that the reset of an earlier workflow with its id terminates",
    r"history: nothing / CHILD_WORKFLOW_EXECUTION_TERMINATED = .*|run\.pending_children\.workflow_id = .*",
    ends=True,
)
def reset_ends_child(scene: Scene, found: Difference) -> bool:
    """The step resets an earlier workflow with the child's id. Only Temporal's parent waits for the child."""
    name, child = scene.step.name, scene.earlier(scene.step.name)[-1].info.first_run_id
    theirs, ours = (run.described.pending_children for run in (scene.theirs(found), scene.ours(found)))
    others = [one.initiated_id for one in theirs if one.run_id != child]
    has_learnt = len(others) < len(theirs) and others == [one.initiated_id for one in ours]
    return scene.step.op == "reset" and has_learnt and scene.left.run(name).info.first_run_id != child
