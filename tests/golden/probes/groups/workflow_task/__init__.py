"""Polling for workflow tasks and answering them, driven by hand: tokens,
attempts, sticky queues, time-outs, failures."""

from typing import Any

from probelib import Ctx, Group, Json, Proto, app_failure, exe

group = Group("workflow_task", parallel=6)
X1001 = "x" * 1001


def signal(c: Ctx, wid: str, name: str = "s") -> None:
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name=name)


def fail(c: Ctx, t: Proto, **kw: Any) -> Json:
    f: Json = dict(task_token=t.task_token, failure=app_failure(), identity="probe-worker")
    f.update(kw)
    return c.err("RespondWorkflowTaskFailed", **f)


def shape(c: Ctx, t: Proto) -> Json:
    return {
        "attempt": t.attempt,
        "previous": t.previous_started_event_id,
        "started": t.started_event_id,
        "events": c.names(t.history.events),
        "more": bool(t.next_page_token),
    }


group.message_matters("twice", "fail_twice_same_token")
