"""How Nexus operations differ on purpose. Each name begins a row in differences.md."""

from compare import Difference
from scene import Known, Scene, Sort


def cancels_twice(scene: Scene, difference: Difference) -> bool:
    requests = scene.before[-1][difference.name].all("NEXUS_OPERATION_CANCEL_REQUESTED")
    return len({request.scheduled_event_id for request in requests}) < len(requests)


ALL = [
    Known(
        Sort.LISTED,
        "Reset after two cancel requests for one Nexus operation",
        r"reset: UNKNOWN / OK = .*",
        cancels_twice,
        ends=True,
    ),
    Known(
        Sort.LISTED,
        "Nexus operation whose task queue has no worker",
        r"(closed )?run\.pending_nexus_operations\S*\.last_attempt_failure\.message"
        r" = (upstream timeout|request timed out) / .*",
        ends=True,
    ),
    Known(
        Sort.LISTED,
        "Callbacks of a run that a reset ends",
        r"closed run\.callbacks\.state = \w+ / CALLBACK_STATE_STANDBY",
        lambda scene, _: scene.step.op == "reset" and bool(scene.step["run"]),
        ends=True,
    ),
]
