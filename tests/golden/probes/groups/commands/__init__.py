"""Every command a workflow task can be answered with: the events that a good
one writes, and the cause with which the task fails for each bad form."""

from collections.abc import Callable
from typing import Any

from probelib import Ctx, Group, Json, Observation, RpcFail, payload, sa

good = Group("commands", parallel=6)
bad = Group("commands_invalid", parallel=6)
X1001 = "x" * 1001
NO_RUN = "00000000-0000-0000-0000-000000000001"
BIG = {"payloads": [payload(b"x" * 2097153, "binary/plain")]}


@bad.setup
def setup_attributes(c: Ctx) -> None:
    c.call(
        "AddSearchAttributes", search_attributes={"CK": "INDEXED_VALUE_TYPE_KEYWORD", "CI": "INDEXED_VALUE_TYPE_INT"}
    )

    def ready() -> bool:
        try:
            c.start(c.id("wf"), c.id("tq"), search_attributes=sa(CK="x", CI=1))
            return True
        except RpcFail:
            return False

    c.until(ready, every=0.3)


good.setup_fn = setup_attributes


def refused(name: str, *commands: Json, start: Json | None = None, make: Callable[..., Any] | None = None) -> None:
    """The commands are the answer to the first task of a workflow."""

    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.new(**(start or {}))
        cc = make(c, wid, tq) if make else commands
        o = c.complete_obs(c.poll_wft(tq), *cc)
        evs = [c.event(e, drop=("input",)) for e in c.events(wid)[3:]]
        failed = [i for i, e in enumerate(evs) if e["type"] == "WorkflowTaskFailed"]
        # What follows comes at a time of its own.
        evs = evs[: failed[0] + 1] if failed else evs[: 1 + len(cc)]
        return {"answer": o, "events": evs, "status": c.status(wid)}

    bad.add(name, fn)


SIG, CAN, CHILD = (
    "SIGNAL_EXTERNAL_WORKFLOW_EXECUTION",
    "REQUEST_CANCEL_EXTERNAL_WORKFLOW_EXECUTION",
    "START_CHILD_WORKFLOW_EXECUTION",
)


CAN_NEW = "CONTINUE_AS_NEW_WORKFLOW_EXECUTION"
UP = "UPSERT_WORKFLOW_SEARCH_ATTRIBUTES"
