"""Separates faults from the differences that do not count."""

from pathlib import Path

import known_activities
import known_deployments
import known_false_alarms
import known_newer
import known_nexus
import known_rare
import known_resets
import known_schedules
import known_workflows
from compare import Difference
from scene import Known, Scene

LISTED = [
    *known_activities.listed,
    *known_deployments.listed,
    *known_nexus.listed,
    *known_rare.listed,
    *known_resets.listed,
    *known_schedules.listed,
    *known_workflows.listed,
]
KNOWN = [*LISTED, *known_newer.newer, *known_false_alarms.false_alarm]
PAGES = [Path(__file__).resolve().parent / page for page in ("differences.md", "../../docs/reference/differences.md")]


def family(scene: Scene, name: str) -> set[str]:
    """Returns the name, and those that a child, a message, a callback or a schedule has ever tied to it."""
    ties = [
        {step.name, step["of"], *(one.name for one in step.commands if one.op.endswith(("child", "_other")))} - {""}
        for step in scene.steps
    ]
    ties += [{*scene.right.schedules, *scene.left.workflows, *scene.right.workflows}] * bool(scene.right.schedules)
    names = {name}
    while more := {one for tie in ties if tie & names for one in tie} - names:
        names |= more
    return names


def follows_from(scene: Scene, cause: Difference, other: Difference) -> bool:
    """Returns whether one difference may be a consequence of another, at which the states have parted."""
    if other.subject == cause.subject and 0 < other.event_id < cause.event_id:
        return False
    # A call about a deployment changes its records, and moves any task.
    if scene.step.op.startswith("dep_"):
        return True
    # The runs decide whether a version drains.
    if other.kind.startswith(("version.", "deployment.")) and ("status" in other.kind or "_time" in other.kind):
        return True
    return other.name in family(scene, cause.name)


def explain(scene: Scene, differences: list[Difference]) -> tuple[list[Difference], set[Known], list[Difference]]:
    """Returns the faults, worst first, the rules that apply, and what is taken as a consequence of those that end."""
    others, causes = [], {}
    for found in differences:
        # The reason for a value stays, but that for an open call can pass.
        if found in scene.explained and not found.forks:
            continue
        known = next((one for one in KNOWN if one.explains(scene, found)), None)
        if not known:
            others.append(found)
        elif known.ends:
            causes[found] = known
        else:
            scene.explained[found] = known
    consequences = [other for other in others if any(follows_from(scene, cause, other) for cause in causes)]
    faults = sorted((other for other in others if other not in consequences), key=lambda fault: not fault.forks)
    return faults, {*causes.values(), *scene.explained.values()}, consequences
