"""How Nexus operations differ on purpose. Each name begins a row in a page of differences."""

from compare import Difference
from known_resets import has_reset
from scene import Rules, Scene, Sort
from temporalio.api.enums.v1 import CallbackState

listed = Rules(Sort.LISTED)


@listed("Reset after two cancel requests for one Nexus operation", r"reset: UNKNOWN / OK = .*", ends=True)
def cancels_twice(scene: Scene, found: Difference) -> bool:
    requests = scene.earlier(found.name)[-1].all("NEXUS_OPERATION_CANCEL_REQUESTED")
    return len({request.scheduled_event_id for request in requests}) < len(requests) and has_reset(scene, found)


@listed(
    "Nexus operation whose task queue has no worker",
    r"(closed )?run\.pending_nexus_operations\S*\.last_attempt_failure\.message"
    r" = (upstream timeout|request timed out) / .*",
    ends=True,
)
def has_no_new_failure(scene: Scene, found: Difference) -> bool:
    is_pending = found.position < len(scene.ours(found).described.pending_nexus_operations)
    return is_pending and (found.right == "-" or scene.confirms(found, [scene.earlier(found.name)[-1].described]))


@listed("Callbacks of a run that a reset ends", r"closed run\.callbacks\.state = \w+ / \w+_STANDBY", ends=True)
def new_run_has_callback(scene: Scene, found: Difference) -> bool:
    callback = scene.ours(found).described.callbacks[found.position].callback.nexus
    is_kept = any(one.callback.nexus == callback for one in scene.right.run(found.name).described.callbacks)
    return scene.step.op == "reset" and bool(scene.step["run"]) and is_kept


@listed(
    "Repeated callback that has ended its operation",
    r"closed run\.callbacks\.(state = \w+_FAILED / \w+_SUCCEEDED|last_attempt_failure\S* = .* / -)",
)
def twin_has_succeeded(scene: Scene, found: Difference) -> bool:
    theirs, ours = scene.theirs(found).described.callbacks, scene.ours(found).described.callbacks[found.position :][:1]
    twins = [one.state for one in theirs if one.callback.nexus == theirs[found.position].callback.nexus]
    return CallbackState.CALLBACK_STATE_SUCCEEDED in twins and [one.state for one in ours] == [
        CallbackState.CALLBACK_STATE_SUCCEEDED
    ]
