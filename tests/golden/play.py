"""Plays scenarios of the recorded histories while the server's leader is killed.

    python play.py HISTORIES ADDRESS OUT NAME...

HISTORIES is the folder of the suite, whose own parts are used: a scenario, its context, its
normal form. What a scenario did is written to OUT/NAME.txt, for others to compare. Prints
`ok NAME`, or `FAIL NAME` and indented why it did not get to its end.

Each call is repeated while the server is not available, as every client of a cluster does.
"""

import asyncio
import contextvars
import importlib
import logging
import os
import sys
import time
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any

from temporalio.api.workflowservice.v1 import PollActivityTaskQueueResponse
from temporalio.client import Client
from temporalio.service import RPCError, RPCStatusCode, _BridgeServiceClient

SUITE, ADDRESS, OUT = Path(sys.argv[1]), sys.argv[2], Path(sys.argv[3])
NAMES = sys.argv[4:]
# Seconds for one scenario: a lost workflow task comes back after 10.
LIMIT = 90
AT_ONCE = 4
TRIES = 3
LOST_TASK = "Workflow task not found."
NO_ACTIVITY_TASK = "no activity task within"
# After a kill, a workflow task may go to the same worker again. This SDK then can report the local
# activity that it interrupted itself as cancelled. Newer versions of its core do not.
INTERRUPTED = "Local Activity cancelled"

sys.path.insert(0, str(SUITE))
suite = importlib.import_module("run")

plain_call = _BridgeServiceClient._rpc_call
BROKEN = (
    (RPCStatusCode.UNKNOWN, "transport error"),
    (RPCStatusCode.CANCELLED, "operation was canceled"),
)
POLL_ACTIVITY = "poll_activity_task_queue"


class ActivityPolls:
    """The activity tasks that one try of a scenario received, and whether a kill broke a poll.

    A leader can record the start of an attempt and be killed before it answers the poll. That
    attempt then times out. So a scenario that counts attempts says nothing after such a kill.
    """

    def __init__(self) -> None:
        self.broken = False
        self.attempts: dict[tuple[str, str], set[int]] = {}

    def received(self, task: PollActivityTaskQueueResponse) -> None:
        if task.task_token:
            activity = (task.workflow_execution.run_id, task.activity_id)
            self.attempts.setdefault(activity, set()).add(task.attempt)

    def lost_attempt(self) -> bool:
        """Whether an attempt before the last one never arrived."""
        return self.broken and any(len(seen) < max(seen) for seen in self.attempts.values())


activity_polls = contextvars.ContextVar[ActivityPolls]("activity_polls")

# Calls that a repetition finds done: their effect is there, and its answer said nothing.
DONE_BEFORE = ("respond_", "terminate_")


async def repeated_call(
    self: Any, rpc: str, req: Any, resp_type: Any, *, retry: bool, timeout: timedelta | None = None, **more: Any
) -> Any:
    """A call, repeated while the server is not available: each has one effect, by its key."""
    limit = timeout.total_seconds() if timeout else 20
    end = time.monotonic() + limit
    repeated = False
    while True:
        began = time.monotonic()
        try:
            answer = await plain_call(self, rpc, req, resp_type, retry=retry, timeout=timeout, **more)
            if rpc == POLL_ACTIVITY and (polls := activity_polls.get(None)):
                polls.received(answer)
            return answer
        except RPCError as err:
            if err.status == RPCStatusCode.NOT_FOUND and repeated and rpc.startswith(DONE_BEFORE):
                return resp_type()
            # The SDK's words for a connection that broke during the call, or just before.
            broken = any(err.status == code and words in err.message for code, words in BROKEN)
            away = err.status == RPCStatusCode.UNAVAILABLE or broken
            if away and rpc == POLL_ACTIVITY and (polls := activity_polls.get(None)):
                polls.broken = True
            now = time.monotonic()
            if now - began > 1:
                # A long poll waited at a leader that has gone now: the limit begins anew.
                end = now + limit
            if not away or now > end:
                raise
        repeated = True
        await asyncio.sleep(0.1)


_BridgeServiceClient._rpc_call = repeated_call  # type: ignore[method-assign]


async def one(client: Client, name: str) -> None:
    """One scenario; its document goes to a file."""
    for attempt in range(TRIES):
        last = attempt + 1 == TRIES
        polls = ActivityPolls()
        activity_polls.set(polls)
        try:
            text = await suite.play(client, name, LIMIT)
            if last or not polls.lost_attempt():
                break
            print(f"RETRIED histories/{name}: a kill lost an attempt of an activity", flush=True)
        except suite.ScenarioError as err:
            # A task that a leader took down with it goes to the next poll. The scenarios that poll by
            # hand do so once.
            lost = LOST_TASK in str(err) or INTERRUPTED in str(err)
            lost = lost or (polls.broken and NO_ACTIVITY_TASK in str(err))
            if lost and not last:
                print(f"RETRIED histories/{name}: a kill lost or interrupted a task", flush=True)
                continue
            print("FAIL {}\n  {}".format(name, str(err).replace("\n", "\n  ")), flush=True)
            return
    (OUT / (name + ".txt")).write_text(text)
    print(f"ok {name}", flush=True)


async def main() -> None:
    client = await suite.connect(SimpleNamespace(address=ADDRESS, namespace="default"))
    await suite.prepare(client)
    logging.getLogger("temporalio").setLevel(logging.CRITICAL + 1)
    print("READY", flush=True)
    slots = asyncio.Semaphore(AT_ONCE)

    async def guarded(name: str) -> None:
        async with slots:
            await one(client, name)

    await asyncio.gather(*(guarded(name) for name in NAMES))


asyncio.run(main())
sys.stdout.flush()
os._exit(0)  # the SDK's threads may outlive the interpreter, and crash it at exit
