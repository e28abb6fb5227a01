"""Plays steps on both servers until they differ."""

import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Protocol

import play_activity
import play_client
import play_deployment
import play_nexus
import play_reads
import play_schedule
import play_worker
from compare import Difference, Pair
from known import explain
from scene import Known, Scene
from server import Answer, Refusal, Server
from side import Pace, Side
from steps import Step
from views import STARTED

# Chooses each step after a look at Temporal's side.
Source = Callable[[Side], "Steps"]
PLAYERS: dict[str, Callable[[Side, Step, str], Answer]] = {
    **play_client.STEPS,
    **play_worker.STEPS,
    **play_activity.STEPS,
    **play_schedule.STEPS,
    **play_deployment.STEPS,
    **play_nexus.STEPS,
    **play_reads.STEPS,
}
# These steps and commands change only the workflow that they name, and have done so when they return.
LOCAL = (
    "act_",
    "solo_",
    "sched_times",
    "signal ",
    "cancel ",
    "poll",
    "complete",
    "fail_task",
    "activity",
    "timer",
    "cancel_timer",
    "cancel_activity",
    "marker",
    "upsert",
    "memo",
    "update ",
    "query",
    "serve",
    "unstick",
    "accept",
    "answer",
    "reject",
    "nexus_poll",
    "first_page",
    "other_pages",
    "close_event",
)
# These steps change records, as does any step that sets an override.
ON_RECORDS = ("dep_", "join", "endpoint_")
# A step ends when nothing has changed for this long, times the slowness of the play:
QUIET_S = 0.02  # if the sides agree
HIDDEN_S = 0.15  # if they agree, but a running workflow task may hide new events
KNOWN_S = 0.7  # if they have parted in a known way
PATIENCE_S = 2.0  # if they differ, or if a server has work left
LATE_S = 6.0  # if both: on a busy machine, a server does its work late
# No step begins so shortly before a time-out, because the two would race.
MARGIN_S = 0.5
STEP_LIMIT_S = 60


class Steps(Protocol):
    def __len__(self) -> int: ...

    def __iter__(self) -> Iterator[Step]: ...


@dataclass
class Result:
    steps: list[Step] = field(default_factory=list)
    faults: list[Difference] = field(default_factory=list)
    known: set[Known] = field(default_factory=set)
    consequences: list[Difference] = field(default_factory=list)
    planned: int = 0
    # The steps that twins have played on Temporal alone.
    alone: int = 0

    @property
    def compared(self) -> int:
        """Counts the steps that were compared in full: not the one that ends the case early."""
        return max(0, len(self.steps) - self.alone - (bool(self.faults) or any(one.ends for one in self.known)))


class Case:
    def __init__(self, servers: tuple[Server, Server], slowness: int) -> None:
        self.pace = Pace(slowness)
        self.left, self.right = Side(servers[0], self.pace), Side(servers[1], self.pace)
        self.sides = [self.left, self.right]
        self.pair = Pair(*self.sides)
        self.scene = Scene(self.left, self.right)

    def play(self, source: Source) -> Result:
        result = Result(self.scene.steps)
        try:
            steps = source(self.left)
            result.planned = len(steps)
            for step in steps:
                self.scene.begin(step)
                result.faults, result.known, result.consequences = self.settle(step, *self.send(step))
                if result.faults or any(one.ends for one in result.known):
                    break
        finally:
            for side in self.sides:
                side.close()
        return result

    def send(self, step: Step) -> tuple[Answer, Answer]:
        if step.op == "expire":
            time.sleep(max(0, (self.left.deadline() or 0) - time.time()))
            return None, None
        for side in self.sides:
            for workflow, sticky in side.sticky.items():
                if sticky in ("live", "soon"):
                    play_worker.show_presence(side, workflow)
        self.pace.found = None
        label = f"step{len(self.scene.steps)}"
        # Steadfast goes first and is faster. So it shows the state that Temporal still has to reach.
        right = PLAYERS[step.op](self.right, step, label) if self.right in self.sides else None
        left = PLAYERS[step.op](self.left, step, label)
        waiting = self.left.waiting.get(label)
        self.scene.refused[-1] = isinstance(waiting.call.answer() if waiting else left, Refusal)
        return left, right

    def differences(self, step: Step, left: Answer, right: Answer) -> list[Difference]:
        return self.pair.differences(step.op, step.name, left, right)

    def is_busy(self) -> bool:
        deadlines = (side.deadline() for side in self.sides)
        return any(deadline is not None and deadline < time.time() + MARGIN_S for deadline in deadlines)

    def settle(self, step: Step, left: Answer, right: Answer) -> tuple[list[Difference], set[Known], list[Difference]]:
        """Waits until the sides agree and rest, or until they have differed for long enough."""
        is_local = all(str(part).startswith(LOCAL) for part in (step, *step.commands))
        on_records = step.op.startswith(ON_RECORDS) or bool(step["pin"])
        began = changed = time.monotonic()
        while True:
            looked = time.monotonic()
            if self.left.refresh(step, not is_local) | self.right.refresh(step, not is_local):
                changed = looked
            if on_records and self.left.refresh_records() | self.right.refresh_records():
                changed = looked
            faults, known, rest = explain(self.scene, self.differences(step, left, right))
            if faults or self.is_busy():
                is_local, on_records, wait = False, True, LATE_S if faults and self.is_busy() else PATIENCE_S
            elif any(one.ends for one in known):
                wait = KNOWN_S
            elif is_local:
                wait = 0
            elif any(self.left.run(name).task.state == STARTED for name in self.left.workflows):
                wait = HIDDEN_S
            else:
                wait = QUIET_S
            if looked - changed >= wait * self.pace.slowness or looked - began > STEP_LIMIT_S:
                return faults, known, rest
            if wait >= PATIENCE_S:
                time.sleep(min(0.4, QUIET_S + (looked - changed) / 2))
            else:
                time.sleep(max(0, changed + wait * self.pace.slowness - time.monotonic()))
