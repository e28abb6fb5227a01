"""Requests to cancel a workflow."""

from probelib import Ctx, Observation, cmd, cmd_cancel, cmd_timer, exe, payloads

from groups.signals import NO_RUN, X1001, after, cancel, on_running

C = "RequestCancelWorkflowExecution"
on_running(cancel, C, "plain")
on_running(
    cancel,
    C,
    "with_reason",
    reason="because",
    request_id="r",
    links=[{"workflow_event": {"namespace": "n", "workflow_id": "w", "run_id": "r"}}],
)
on_running(cancel, C, "request_id_1001", request_id=X1001)
on_running(cancel, C, "identity_1001", identity=X1001)
on_running(cancel, C, "first_run_malformed", first_execution_run_id="abc")
on_running(cancel, C, "first_run_unknown", first_execution_run_id=NO_RUN)


@cancel.probe
def first_run_right(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return c.err(C, workflow_execution=exe(wid), first_execution_run_id=run)


@cancel.probe
def first_run_and_run(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return c.err(C, workflow_execution=exe(wid, run), first_execution_run_id=run)


@cancel.probe
def first_run_of_closed_chain(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    run2 = c.start(wid, tq)
    return [
        c.err(C, workflow_execution=exe(wid), first_execution_run_id=run),
        c.status(wid, run2),
        c.history(wid, run2),
    ]


@cancel.probe
def twice(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    a = c.err(C, workflow_execution=exe(wid), request_id="a")
    b = c.err(C, workflow_execution=exe(wid), request_id="b")
    return [a, b, after(c, wid, 2)]


@cancel.probe
def twice_same_request_id(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    a = c.err(C, workflow_execution=exe(wid), request_id="a")
    b = c.err(C, workflow_execution=exe(wid), request_id="a")
    return [a, b, after(c, wid, 2)]


@cancel.probe
def idle_workflow_gets_a_task(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    c.call(C, workflow_execution=exe(wid))
    return after(c, wid, 4)


@cancel.probe
def completes_as_canceled(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.call(C, workflow_execution=exe(wid), reason="why")
    t = c.poll_wft(tq)
    c.complete(t, cmd("CANCEL_WORKFLOW_EXECUTION", details=payloads("d")))
    return c.full(c.events(wid)[2:])


@cancel.probe
def cancel_command_without_request(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = c.complete_obs(c.poll_wft(tq), cmd_cancel())
    return [o, c.history(wid), c.status(wid)]


@cancel.probe
def describe_says_cancel_requested(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    before = c.describe(wid).workflow_extended_info.cancel_requested
    c.call(C, workflow_execution=exe(wid))
    return [before, c.describe(wid).workflow_extended_info.cancel_requested]
