"""Lets the workers of several versions poll at once, where perhaps none gets a task."""

import time

from options import worker
from server import Answer, Fields
from side import Side

# How long the polls wait, times the slowness of the play: on the side that goes first, on the other side if the first
# gave a task, and on the other side if it gave none.
WAIT_S = {None: 0.7, True: 4.0, False: 0.3}


def take_task(side: Side, method: str, polls: list[tuple[str, Fields]]) -> tuple[str, Answer]:
    """Polls with each version on its queue. Returns the first answer, and the version that got it."""
    pace = side.pace
    calls = [(version, side.begin(method, task_queue=queue, **worker(side, version))) for version, queue in polls]
    end = time.time() + WAIT_S[pace.found] * pace.slowness
    while time.time() < end and not any(call.future.done() for _, call in calls):
        time.sleep(0.005)
    answers = [(version, call.answer()) for version, call in calls if not call.future.cancel()]
    pace.pause()
    pace.found = bool(answers)
    return answers[0] if answers else ("", None)
