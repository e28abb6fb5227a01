"""Steps and their text form: `start a retry=fast; poll a; complete a | timer t1`."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace


@dataclass(frozen=True)
class Step:
    """A call about the workflow, standalone activity or schedule `name`, or a command about the item `name`."""

    op: str
    name: str = "-"
    args: dict[str, str] = field(default_factory=dict)
    commands: tuple[Step, ...] = ()

    def __getitem__(self, key: str) -> str:
        return self.args.get(key, "")

    def __str__(self) -> str:
        head = " ".join([self.op, self.name, *(f"{k}={v}" for k, v in self.args.items())])
        return " | ".join([head, *map(str, self.commands)])

    def simpler(self) -> Iterator[Step]:
        """This step with one command or one option less."""
        for i, command in enumerate(self.commands):
            for middle in [(), *((c,) for c in command.simpler())]:
                yield replace(self, commands=self.commands[:i] + middle + self.commands[i + 1 :])
        for key in [k for k in self.args if k not in ("id", "v")]:
            yield replace(self, args={k: v for k, v in self.args.items() if k != key})


def parse(text: str) -> Step:
    head, *commands = text.split("|")
    op, name, *args = head.split()
    return Step(op, name, dict(a.split("=") for a in args), tuple(map(parse, commands)))


def parse_list(text: str) -> list[Step]:
    return [parse(step) for step in text.split(";")]


def show_list(steps: list[Step]) -> str:
    return "; ".join(map(str, steps))
