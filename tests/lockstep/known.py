"""Separates faults from the differences that do not count."""

from pathlib import Path

import known_activities
import known_deployments
import known_false_alarms
import known_newer
import known_nexus
import known_resets
import known_schedules
import known_workflows
from compare import Difference
from scene import Known, Scene

LISTED = [
    *known_activities.ALL,
    *known_deployments.ALL,
    *known_nexus.ALL,
    *known_resets.ALL,
    *known_schedules.ALL,
    *known_workflows.ALL,
]
KNOWN = [*LISTED, *known_newer.ALL, *known_false_alarms.ALL]


def unlisted() -> list[str]:
    """Returns the differences that claim a row in differences.md and have none."""
    pages = ("docs/reference/differences.md", "tests/lockstep/differences.md")
    page = "".join((Path(__file__).resolve().parents[2] / name).read_text() for name in pages)
    return [known.name for known in LISTED if f"\n| {known.name}" not in page]


def explain(scene: Scene, differences: list[Difference]) -> tuple[list[Difference], set[Known]]:
    """Returns the faults, worst first, and the known differences. One that ends the case covers its consequences."""
    faults = []
    for difference in differences:
        if difference in scene.explained:
            continue
        known = next((one for one in KNOWN if one.explains(scene, difference)), None)
        if not known:
            faults.append(difference)
        elif known.ends:
            return [], {known, *scene.explained.values()}
        else:
            scene.explained[difference] = known
    return sorted(faults, key=lambda fault: not fault.forks), set(scene.explained.values())
