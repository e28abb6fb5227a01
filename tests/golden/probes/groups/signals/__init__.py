"""Signals, signal-with-start, cancel requests, termination, deletion."""

from typing import Any

from probelib import Ctx, Group, Json, Observation, exe

signal = Group("signal", parallel=6)
sws = Group("signal_with_start", parallel=6)
cancel = Group("cancel", parallel=6)
terminate = Group("terminate", parallel=6)
delete = Group("delete_workflow", parallel=6)
NO_RUN = "00000000-0000-0000-0000-000000000001"
X1001 = "x" * 1001


def sig(c: Ctx, wid: str, run: str = "", **kw: Any) -> Json:
    f: Json = dict(workflow_execution=exe(wid, run), signal_name="sig", identity="probe")
    f.update(kw)
    return c.obs("SignalWorkflowExecution", **f)


def on_running(group: Group, method: str, name: str, matters: bool = False, **kw: Any) -> None:
    """One call on a running workflow; shows the answer and the new events."""

    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.new()
        f: Json = dict(workflow_execution=exe(wid), identity="probe")
        if method == "SignalWorkflowExecution":
            f["signal_name"] = "sig"
        f.update(kw)
        o = c.obs(method, **f)
        return {"answer": o, "new_events": c.full(c.events(wid)[2:])}

    group.add(name, fn, message_matters=matters)


def after(c: Ctx, wid: str, n: int) -> Any:
    return c.names(c.events(wid)[n:])


signal.message_matters("closed_by_complete", "workflow_unknown")
terminate.message_matters("closed_by_complete", "workflow_unknown", "first_run_unknown")
cancel.message_matters("workflow_unknown")
