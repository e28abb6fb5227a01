"""Terminates and deletes workflows."""

from probelib import Ctx, Observation, RpcFail, cmd, cmd_complete, exe, payloads

from groups.signals import NO_RUN, X1001, delete, on_running, sig, terminate

TM = "TerminateWorkflowExecution"
on_running(terminate, TM, "plain")
on_running(
    terminate,
    TM,
    "with_reason_and_details",
    reason="because",
    details=payloads("d"),
    links=[{"workflow_event": {"namespace": "n", "workflow_id": "w", "run_id": "r"}}],
)
on_running(terminate, TM, "identity_1001", identity=X1001)
on_running(terminate, TM, "reason_1001", reason=X1001)
on_running(terminate, TM, "first_run_malformed", first_execution_run_id="abc")
on_running(terminate, TM, "first_run_unknown", first_execution_run_id=NO_RUN)


@terminate.probe
def first_run_right(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return c.err(TM, workflow_execution=exe(wid), first_execution_run_id=run)


@terminate.probe
def first_run_across_continue_as_new(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.complete(
        c.poll_wft(tq),
        cmd("CONTINUE_AS_NEW_WORKFLOW_EXECUTION", workflow_type={"name": "probe-type"}, task_queue={"name": tq}),
    )
    return [c.err(TM, workflow_execution=exe(wid), first_execution_run_id=run), c.status(wid), c.status(wid, run)]


@terminate.probe
def old_run_of_chain_by_run_id(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.complete(
        c.poll_wft(tq),
        cmd("CONTINUE_AS_NEW_WORKFLOW_EXECUTION", workflow_type={"name": "probe-type"}, task_queue={"name": tq}),
    )
    return [c.err(TM, workflow_execution=exe(wid, run)), c.status(wid)]


@terminate.probe
def with_task_started(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.call(TM, workflow_execution=exe(wid), reason="r", identity="probe")
    return {"history": c.full(c.events(wid)[2:]), "late_completion": c.complete_obs(t, cmd_complete("x"))}


@terminate.probe
def with_task_started_and_signal_buffered(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.poll_wft(tq)
    sig(c, wid)
    c.call(TM, workflow_execution=exe(wid))
    return c.history(wid)


@terminate.probe
def twice(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    return [c.err(TM, workflow_execution=exe(wid)), c.err(TM, workflow_execution=exe(wid))]


# ---- delete


def gone(c: Ctx, wid: str, run: str = "") -> None:
    def g() -> bool:
        try:
            c.describe(wid, run)
            return False
        except RpcFail as e:
            return e.code == "NOT_FOUND"

    c.until(g, every=0.2)


@delete.probe_with(seconds=75)
def closed_workflow(c: Ctx) -> Observation:
    """On the real server this takes some 20 s: a closed workflow is deleted
    only when the queue that handled its closing has moved on."""
    wid, tq, run = c.closed("complete")
    run2 = c.start(wid, tq)
    c.visible(f"WorkflowId = '{wid}'", 2)
    o = c.err("DeleteWorkflowExecution", workflow_execution=exe(wid, run))
    gone(c, wid, run)
    c.visible(f"WorkflowId = '{wid}'", 1)
    return {
        "delete": o,
        "describe": c.err("DescribeWorkflowExecution", execution=exe(wid, run)),
        "history": c.err("GetWorkflowExecutionHistory", execution=exe(wid, run)),
        "signal": sig(c, wid, run),
        "current": c.status(wid),
        "current_is_second": c.describe(wid).workflow_execution_info.execution.run_id == run2,
        "again": c.err("DeleteWorkflowExecution", workflow_execution=exe(wid, run)),
    }


@delete.probe
def running_workflow(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = c.err("DeleteWorkflowExecution", workflow_execution=exe(wid))
    gone(c, wid)
    return {
        "delete": o,
        "describe_by_id": c.err("DescribeWorkflowExecution", execution=exe(wid)),
        "describe_by_run": c.err("DescribeWorkflowExecution", execution=exe(wid, run)),
        "again": c.err("DeleteWorkflowExecution", workflow_execution=exe(wid)),
    }


@delete.probe
def running_workflow_with_task_started(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    o = c.err("DeleteWorkflowExecution", workflow_execution=exe(wid))
    gone(c, wid)
    return {"delete": o, "late_completion": c.complete_obs(t, cmd_complete("x"))}


@delete.probe
def running_workflow_leaves_visibility(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.visible(f"WorkflowId = '{wid}'", 1)
    c.call("DeleteWorkflowExecution", workflow_execution=exe(wid))
    c.visible(f"WorkflowId = '{wid}'", 0)
    return c.obs("ListWorkflowExecutions", query=f"WorkflowId = '{wid}'")


@delete.probe
def id_is_free_afterwards(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.call("DeleteWorkflowExecution", workflow_execution=exe(wid))
    gone(c, wid)
    return c.err(
        "StartWorkflowExecution",
        **c.start_fields(wid, tq, workflow_id_reuse_policy="WORKFLOW_ID_REUSE_POLICY_REJECT_DUPLICATE"),
    )
