"""How resets differ on purpose. Each name begins a row in differences.md."""

import re
from functools import partial

from compare import Difference
from scene import Known, Scene, Sort
from server import Message
from views import NO_RUN, attributes, kind_of

listed = partial(Known, Sort.LISTED)
CHILD_END = "CHILD_WORKFLOW_EXECUTION_(COMPLETED|FAILED|CANCELED|TERMINATED|TIMED_OUT)"


def repeats_signal_after_reset(scene: Scene, difference: Difference) -> bool:
    """Temporal's reset run has two signals with one request id, and Steadfast's has one."""
    left, right = scene.runs(difference)
    ours = [signal.request_id for signal in right.all("WORKFLOW_EXECUTION_SIGNALED")]
    theirs = [scene.sender(signal.input)["request"] for signal in left.all("WORKFLOW_EXECUTION_SIGNALED")]
    return left.is_from_reset and any(
        request and theirs.count(request) > ours.count(request) == 1 for request in theirs
    )


def inherited_children(scene: Scene) -> set[str]:
    """Returns the children that a run has taken over in a reset."""
    return {
        child.workflow_id.removeprefix(scene.right.prefix)
        for runs in scene.right.workflows.values()
        for run_id, run in runs.items()
        if run.is_from_reset
        for child in run.described.pending_children
        if scene.right.run(child.workflow_id.removeprefix(scene.right.prefix)).info.parent_execution.run_id
        not in ("", run_id)
    }


def reaches_inherited_child(scene: Scene, difference: Difference) -> bool:
    children = inherited_children(scene)
    if "EXTERNAL" in difference.kind:
        return any(one["child"] and one.name in children for step in scene.steps for one in step.commands)
    return difference.name in children


def learns_true_end_of_child(scene: Scene, difference: Difference) -> bool:
    """Steadfast's reset run reports the end of a child, and Temporal's child has ended in this way."""
    _, right = scene.runs(difference)
    ends = [
        event for event in right.events[-len(difference.right.split()) :] if re.fullmatch(CHILD_END, kind_of(event))
    ]

    def is_true(end: Message) -> bool:
        labels = {run_id: label for label, run_id, _ in scene.right.views()}
        name, _, number = labels.get(attributes(end).workflow_execution.run_id, "").partition("#")
        return ["CHILD_" + kind_of(last) for last in scene.left.run(name, number).events[-1:]] == [kind_of(end)]

    return right.is_from_reset and bool(ends) and all(map(is_true, ends))


def is_from_reset(scene: Scene, difference: Difference) -> bool:
    return scene.runs(difference)[0].is_from_reset


def only_order_differs(scene: Scene, difference: Difference) -> bool:
    return scene.step.op == "reset" and sorted(difference.left.split()) == sorted(difference.right.split())


def reapplies_update_twice(scene: Scene, difference: Difference) -> bool:
    """Two of the runs that the reset undoes have accepted an update with the same id."""
    accepted = [
        one.protocol_instance_id
        for run in scene.left.workflows[difference.name].values()
        for one in run.all("WORKFLOW_EXECUTION_UPDATE_ACCEPTED")
    ]
    admitted = [
        one.request.meta.update_id
        for run in scene.left.workflows[difference.name].values()
        for one in run.all("WORKFLOW_EXECUTION_UPDATE_ADMITTED")
    ]
    return len({*accepted, *admitted}) < len(accepted + admitted)


def reset_ends_child(scene: Scene, difference: Difference) -> bool:
    """The step resets an earlier workflow with the child's id. Temporal's parent waits for the terminated child."""
    child, step = scene.before[-1].get(scene.step.name, NO_RUN), scene.step
    is_pending = any(
        one.run_id == child.info.first_run_id for one in scene.runs(difference)[0].described.pending_children
    )
    return step.op == "reset" and is_pending and scene.left.run(step.name).info.first_run_id != child.info.first_run_id


ALL = [
    listed(
        "Repeated signal after a reset",
        r"history: WORKFLOW_EXECUTION_SIGNALED / .*|WORKFLOW_EXECUTION_SIGNALED\.input.*",
        repeats_signal_after_reset,
        ends=True,
    ),
    listed(
        "Parent close policy after a reset",
        r"history: \w+ / WORKFLOW_EXECUTION_(TERMINATED|CANCEL_REQUESTED) = .*"
        r"|history: nothing / .* WORKFLOW_EXECUTION_TERMINATED"
        r"|history: \w+_EXTERNAL_\w+_FAILED / EXTERNAL_.*"
        r"|run\.workflow_extended_info\.cancel_requested = - / True",
        reaches_inherited_child,
        ends=True,
    ),
    listed(
        "Events that a reset applies again",
        r"WORKFLOW_EXECUTION_SIGNALED\.external_workflow_execution\.\w+ = - / .*"
        r"|NEXUS_OPERATION_\w+\.links\S+ = - / .*",
        is_from_reset,
    ),
    listed(
        "Events that a reset applies again",
        r"history: (WORKFLOW_EXECUTION|NEXUS_OPERATION)_\w+ / (\w*CHILD|NEXUS_OPERATION)_.*",
        only_order_differs,
        ends=True,
    ),
    listed("Pending child of a reset parent", r"history: \w+ / CHILD_.*", learns_true_end_of_child, ends=True),
    listed(
        "Reset to the workflow task that accepted an update", r"reset: INVALID_ARGUMENT / OK = .*boundary.*", ends=True
    ),
    listed(
        "Execution time of a reset run",
        r"(closed )?run\.workflow_execution_info\.execution_time = \S+ / now\+0.0h",
        is_from_reset,
    ),
    listed(
        "Reset over runs that have the same update id", r"reset: INTERNAL / OK = .*", reapplies_update_twice, ends=True
    ),
    listed(
        "Child that the reset of an earlier workflow with its id terminates",
        r"history: nothing / CHILD_WORKFLOW_EXECUTION_TERMINATED = .*|run\.pending_children\.workflow_id = .*",
        reset_ends_child,
        ends=True,
    ),
]
