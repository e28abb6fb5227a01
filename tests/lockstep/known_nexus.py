"""How Nexus operations differ on purpose. Each name begins a row in docs/differences.md."""

from scene import Known, Sort

ALL = [
    Known(
        Sort.LISTED,
        "Nexus operation whose task queue has no worker",
        r"(closed )?run\.pending_nexus_operations\S*\.last_attempt_failure\.message"
        r" = (upstream timeout|request timed out) / .*",
        ends=True,
    ),
]
