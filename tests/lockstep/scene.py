"""The facts by which a known difference is recognised."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum

from compare import Difference
from server import Message
from side import Side
from steps import Step
from views import Run


@dataclass
class Scene:
    """A case up to its current step. Temporal is on the left."""

    left: Side
    right: Side
    steps: list[Step] = field(default_factory=list)
    # For each step: whether Temporal refused it, and Temporal's newest runs before it.
    refused: list[bool] = field(default_factory=list)
    before: list[dict[str, Run]] = field(default_factory=list)
    explained: dict[Difference, "Known"] = field(default_factory=dict)

    def begin(self, step: Step) -> None:
        self.steps.append(step)
        self.refused.append(False)
        self.before.append({name: self.left.run(name) for name in self.left.workflows})

    @property
    def step(self) -> Step:
        return self.steps[-1]

    def runs(self, difference: Difference) -> tuple[Run, Run]:
        name, _, number = difference.subject.partition("#")
        return self.left.run(name, number), self.right.run(name, number)

    def sender(self, payloads: Message) -> Step:
        """Returns the step whose label is in these payloads."""
        return self.steps[int(payloads.payloads[0].data.strip(b'"').removeprefix(b"step")) - 1]

    def repeats(self, *keys: str) -> bool:
        """Returns whether an earlier call like the current one was taken, with the same values of these options."""
        step = self.step
        return any(
            (one.op, one.name) == (step.op, step.name)
            and all(one[key] == step[key] != "" for key in keys)
            and not refused
            for one, refused in zip(self.steps[:-1], self.refused, strict=False)
        )


class Sort(Enum):
    LISTED = "listed difference"  # has a row in differences.md
    NEWER = "change of Temporal 1.32"  # Steadfast follows 1.32, but the server on the left is 1.31.
    FALSE_ALARM = "false alarm"  # Temporal can differ from itself in this way.


@dataclass(frozen=True)
class Known:
    sort: Sort
    name: str
    pattern: str  # matches the whole of "KIND = LEFT / RIGHT"
    condition: Callable[[Scene, Difference], bool] | None = None
    ends: bool = False  # The states have parted, so the case ends.

    def explains(self, scene: Scene, difference: Difference) -> bool:
        matches = re.fullmatch(self.pattern, str(difference), re.DOTALL)
        return bool(matches) and (self.condition is None or self.condition(scene, difference))
