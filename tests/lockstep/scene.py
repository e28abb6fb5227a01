"""The facts by which a known difference is recognised."""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from enum import Enum

from compare import Difference
from normalise import Normaliser
from server import Message
from side import Side
from steps import Step
from views import NO_RUN, Record, Run


def label_in(payloads: Message) -> str:
    """Returns an empty label if the step has left the payloads out."""
    return "".join(payload.data.decode().strip('"') for payload in payloads.payloads[:1])


def number_of(label: str) -> int:
    return int(label.removeprefix("step"))


@dataclass
class Scene:
    """A case up to its current step. Temporal is on the left."""

    left: Side
    right: Side
    steps: list[Step] = field(default_factory=list)
    # For each step: whether Temporal refused it, and Temporal's newest runs before it.
    refused: list[bool] = field(default_factory=list)
    before: list[dict[str, Run]] = field(default_factory=list)
    records_before: dict[str, Record] = field(default_factory=dict)
    explained: dict[Difference, "Known"] = field(default_factory=dict)

    def begin(self, step: Step) -> None:
        self.steps.append(step)
        self.refused.append(False)
        self.before.append({name: self.left.run(name) for name in self.left.workflows})
        self.records_before = dict(self.left.records)

    @property
    def step(self) -> Step:
        return self.steps[-1]

    @property
    def worker(self) -> str:
        """The version that the worker of this step reports, such as `d1`."""
        return (self.step["as"] or self.left.taker.get(self.step.name, "")).replace("none", "")

    def theirs(self, found: Difference) -> Run:
        return self.left.run(found.name, found.subject.partition("#")[2])

    def ours(self, found: Difference) -> Run:
        return self.right.run(found.name, found.subject.partition("#")[2])

    def caller(self, found: Difference) -> Step:
        """Returns the step that this answer belongs to."""
        label = found.where.partition(" ")[0]
        return self.steps[number_of(label) - 1] if label.startswith("step") else self.step

    def earlier(self, workflow: str) -> list[Run]:
        """Returns Temporal's newest run before each step."""
        return [runs.get(workflow, NO_RUN) for runs in self.before]

    def routings(self) -> list[Message]:
        """Returns the routing of each deployment on Temporal."""
        records = [record for record in self.left.records.values() if record.kind == "deployment"]
        return [record.described.worker_deployment_info.routing_config for record in records]

    def leaves(self, message: Message) -> dict[str, str]:
        return dict(Normaliser(self.left).leaves(message))

    def confirms(self, found: Difference, messages: Iterable[Message], below: str = "") -> bool:
        """Returns whether one of Temporal's messages has Steadfast's value, at the path that follows `below`."""
        path = found.kind.rpartition(below)[2] if below else found.kind[found.kind.index(".") :]
        leaves = (leaf for message in messages for leaf in self.leaves(message).items())
        return any((re.sub(r"\[\d+\]", "", at), text) == (path, found.right) for at, text in leaves)

    def commands(self, *ops: str) -> list[Step]:
        return [command for step in self.steps for command in step.commands if command.op in ops]

    def taken(self, *ops: str) -> list[str]:
        """Returns the labels of the steps of these kinds that Temporal has not refused."""
        return [f"step{at + 1}" for at, step in enumerate(self.steps) if step.op in ops and not self.refused[at]]

    def request_id(self, payloads: Message) -> str:
        """Returns the request id of the step whose label is in these payloads."""
        label = label_in(payloads)
        return label and (self.steps[number_of(label) - 1]["request"] or label)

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
    LISTED = "listed difference"  # has a row in a page of differences
    NEWER = "change of Temporal 1.32"  # Steadfast follows 1.32, but the server on the left is 1.31.
    FALSE_ALARM = "false alarm"  # Temporal can differ from itself in this way.


Condition = Callable[[Scene, Difference], bool]


@dataclass(eq=False)
class Known:
    """A rule. Its pattern or its condition must say what Steadfast answers; `test_known.txt` proves that."""

    sort: Sort
    name: str
    pattern: str  # matches the whole of "KIND = LEFT / RIGHT"
    ends: bool  # The states have parted, so the case ends.
    condition: Condition | None = None

    def __call__(self, condition: Condition) -> Condition:
        self.condition = condition
        return condition

    def explains(self, scene: Scene, found: Difference) -> bool:
        matches = re.fullmatch(self.pattern, str(found), re.DOTALL)
        return bool(matches) and (self.condition is None or self.condition(scene, found))


class Rules(list[Known]):
    def __init__(self, sort: Sort) -> None:
        self.kind = sort

    def __call__(self, name: str, pattern: str, ends: bool = False) -> Known:
        """Adds a rule. As a decorator, it takes the function as its condition."""
        self.append(Known(self.kind, name, pattern, ends))
        return self[-1]
