"""DescribeWorkflowExecution, both history calls, and reset."""

from typing import Any

from probelib import Ctx, Group, cmd_complete, cmd_timer, exe

describe = Group("describe_workflow", parallel=6)
history = Group("history", parallel=6)
reset = Group("reset", parallel=6)
NO_RUN = "00000000-0000-0000-0000-000000000001"
X1001 = "x" * 1001


def five_batches(c: Ctx, **kw: Any) -> tuple[str, str, str]:
    """1 started, 2 task scheduled | 3 started | 4 completed, 5 timer | 6 signal, 7 task | 8 | 9, 10 complete."""
    for _ in range(4):
        wid, tq, run = c.new(**kw)
        c.complete(c.poll_wft(tq), cmd_timer())
        c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
        c.complete(c.poll_wft(tq), cmd_complete("x"))
        if len(c.events(wid)) == 10:  # else a task has timed out on a busy machine
            break
    return wid, tq, run


describe.message_matters("unknown")
history.message_matters("get_unknown")
