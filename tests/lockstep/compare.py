"""Names each difference between two sides."""

import re
import time
from collections.abc import Iterator, Sequence
from itertools import zip_longest
from typing import NamedTuple

from normalise import Normaliser
from server import Answer, Message, Refusal
from side import Side
from views import View, kind_of

# The servers end a long poll after 20 s without a result, and an SDK asks again.
LONG_POLL_S = 18


class Difference(NamedTuple):
    kind: str
    left: str
    right: str
    subject: str  # such as `a#2`; for an answer, the name in its step
    where: str = ""
    forks: bool = False  # The states have parted, so the case ends.

    @property
    def name(self) -> str:
        return self.subject.partition("#")[0]

    @property
    def field(self) -> str:
        return self.kind.rpartition(".")[2]

    @property
    def event_id(self) -> int:
        found = re.match(r"event (\d+)", self.where)
        return int(found[1]) if found else 0

    @property
    def position(self) -> int:
        """The index in the first list on the path."""
        return int(re.findall(r"\[(\d+)\]", self.where)[0])

    def __str__(self) -> str:
        return f"{self.kind} = {self.left} / {self.right}"


def code(answer: Answer) -> str:
    return "no answer" if answer is None else answer.code if isinstance(answer, Refusal) else "OK"


class Pair:
    def __init__(self, left: Side, right: Side) -> None:
        self.left, self.right = left, right
        self.normalisers = Normaliser(left), Normaliser(right)
        # Most messages and views stay the same from one step to the next.
        self.known_messages: dict[tuple[bytes, bytes], list[tuple[str, str, str]]] = {}
        self.known_views: dict[tuple[View, View], list[Difference]] = {}

    def differences(self, op: str, name: str, left: Answer, right: Answer) -> list[Difference]:
        """Compares the answers to a step, the views and the open calls."""
        fresh = Normaliser(self.left), Normaliser(self.right)
        if any(new.labels != old.labels for new, old in zip(fresh, self.normalisers, strict=True)):
            self.normalisers = fresh
            self.known_messages = {key: found for key, found in self.known_messages.items() if not found}
            self.known_views.clear()
        return [*self.answers(op, name, left, right), *self.views(), *self.open_calls()]

    def messages(self, kind: str, subject: str, where: str, left: Message, right: Message) -> Iterator[Difference]:
        key = left.SerializeToString(), right.SerializeToString()
        if key not in self.known_messages:
            x, y = dict(self.normalisers[0].leaves(left)), dict(self.normalisers[1].leaves(right))
            self.known_messages[key] = [
                (path, x.get(path, "-"), y.get(path, "-")) for path in x | y if x.get(path) != y.get(path)
            ]
        for path, one, other in self.known_messages[key]:
            yield Difference(kind + re.sub(r"\[\d+\]", "", path), one, other, subject, where + path)

    def histories(self, subject: str, left: Sequence[Message], right: Sequence[Message]) -> Iterator[Difference]:
        for index, (x, y) in enumerate(zip_longest(left, right)):
            one, other = kind_of(x) if x else "nothing", kind_of(y) if y else "nothing"
            where = f"event {(x or y).event_id}"
            if one != other:
                rests = [" ".join(map(kind_of, events[index:])) or "-" for events in (left, right)]
                yield Difference(f"history: {one} / {other}", rests[0], rests[1], subject, where, forks=True)
                return
            yield from self.messages(one, subject, where, x, y)

    def answers(self, op: str, name: str, left: Answer, right: Answer) -> Iterator[Difference]:
        if code(left) != code(right):
            texts = [
                names.text(answer.message)
                if isinstance(answer, Refusal)
                else str(dict(names.leaves(answer)))
                if answer
                else "-"
                for names, answer in zip(self.normalisers, (left, right), strict=True)
            ]
            yield Difference(f"{op}: {code(left)} / {code(right)}", texts[0], texts[1], name, "answer", forks=True)
        elif isinstance(left, Refusal) and isinstance(right, Refusal):
            for x, y in zip(left.details, right.details, strict=False):
                yield from self.messages(f"{op} error", name, "details", x, y)
        elif left is not None:
            yield from self.messages(op, name, "answer", left, right)
            tasks: list[Message] = [
                getattr(one, "workflow_task", getattr(one, "eager_workflow_task", one)) for one in (left, right)
            ]
            if hasattr(tasks[0], "history"):
                yield from self.histories(name, tasks[0].history.events, tasks[1].history.events)

    def views(self) -> Iterator[Difference]:
        lefts, rights = ({label: view for label, _, view in side.views()} for side in (self.left, self.right))
        for label in lefts | rights:
            left, right = lefts.get(label), rights.get(label)
            if not left or not right:
                yield Difference("exists", str(bool(left)), str(bool(right)), label, forks=True)
                continue
            if (left, right) not in self.known_views:
                found = list(self.histories(label, left.events, right.events))
                if not any(difference.forks for difference in found):
                    found += self.messages(left.title, label, "description", left.described, right.described)
                self.known_views[left, right] = found
            yield from self.known_views[left, right]

    def open_calls(self) -> Iterator[Difference]:
        for label, (step, call) in self.right.waiting.items():
            if time.time() < call.began + LONG_POLL_S:
                for found in self.answers(step.op, step.name, self.left.waiting[label].call.answer(), call.answer()):
                    yield found._replace(where=f"{label} {found.where}")
