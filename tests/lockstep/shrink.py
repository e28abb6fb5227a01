"""Shortens a list of steps that shows a difference."""

import time
from collections.abc import Callable

from case import Result
from steps import Step


def shrink(play: Callable[[list[Step]], Result], best: Result, limit_s: float) -> Result:
    deadline, kind = time.monotonic() + limit_s, best.faults[0].kind

    def shows(steps: list[Step]) -> bool:
        nonlocal best
        if steps == best.steps or time.monotonic() > deadline:
            return False
        result = play(steps)
        if result.faults and result.faults[0].kind == kind:
            best = result
        return best is result

    for name in sorted({step.name for step in best.steps} - {best.steps[-1].name}):
        shows([step for step in best.steps if step.name != name])
    for first in reversed(range(len(best.steps))):
        if "start" in best.steps[first].op and shows(best.steps[first:]):
            break
    for size in (6, 2, 1):
        for first in range(len(best.steps) - 1 - size, -1, -size):
            shows(best.steps[:first] + best.steps[first + size :])
    at = 0
    while at < len(best.steps):
        if not any(shows([*best.steps[:at], step, *best.steps[at + 1 :]]) for step in best.steps[at].simpler()):
            at += 1
    return best
