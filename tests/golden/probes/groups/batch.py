"""Batch operations."""

from typing import Any

from probelib import Ctx, Group, Json, Observation, ProbeTimeout, RpcFail, cmd_timer, exe, payloads

# One job at a time is allowed in a namespace, so the probes go one by one.
group = Group("batch", parallel=1, setup_seconds=60.0)
checks = Group("batch_validation", parallel=1)


def start(c: Ctx, alone: bool = True, **kw: Any) -> Any:
    """Starts a job. With alone, waits until an earlier one is out of the way."""
    f: Json = dict(job_id=c.id("job"), reason="probe")
    f.update(kw)
    while True:
        o = c.obs("StartBatchOperation", **f)
        if not alone or o.get("code") != "RESOURCE_EXHAUSTED":
            return o
        c.sleep(0.3)


def bad(name: str, **kw: Any) -> None:
    """One start. If a job comes of it, it is waited for (or stopped)."""

    def fn(c: Ctx) -> Observation:
        job = c.id("job")
        o = start(c, **{"job_id": job, **kw})
        if "ok" in o:
            try:
                d = c.until(
                    lambda: (lambda x: x.state in (2, 3) and x)(c.call("DescribeBatchOperation", job_id=job)),
                    every=0.2,
                    seconds=6,
                )
                return {"start": o, "state": int(d.state)}
            except ProbeTimeout:
                c.call("StopBatchOperation", job_id=job, reason="probe", identity="me")
                c.until(lambda: c.call("DescribeBatchOperation", job_id=job).state in (2, 3), every=0.2)
                return {"start": o, "state": "went on"}
        return {"start": o}

    checks.add(name, fn)


Q = "WorkflowId = 'probe-nope'"
TERM: Json = {"termination_operation": {"identity": "me"}}
bad("nothing")
bad("operation_missing", visibility_query=Q)
bad("query_and_executions_missing", **TERM)
bad("query_and_executions", visibility_query=Q, executions=[exe("a")], **TERM)
bad("reason_missing", visibility_query=Q, reason=None, **TERM)
bad("job_id_missing", visibility_query=Q, job_id=None, **TERM)
bad("query_malformed", visibility_query="this is not", **TERM)
bad("query_unknown_attribute", visibility_query="Nope = 1", **TERM)
bad("signal_name_missing", visibility_query=Q, signal_operation={"identity": "me"})
bad("signal_empty", visibility_query=Q, signal_operation={})
bad("reset_empty", visibility_query=Q, reset_operation={})
bad("reset_options_empty", visibility_query=Q, reset_operation={"options": {}})
bad(
    "reset_target_and_options",
    visibility_query=Q,
    reset_operation={"reset_type": "RESET_TYPE_FIRST_WORKFLOW_TASK", "options": {"first_workflow_task": {}}},
)
bad("execution_without_id", executions=[{}], **TERM)
bad("rate_negative", visibility_query=Q, max_operations_per_second=-1, **TERM)
bad("update_options_mask_missing", visibility_query=Q, update_workflow_options_operation={"identity": "me"})
bad("unpause_without_activity", visibility_query=Q, unpause_activities_operation={"identity": "me"})
bad("unpause_empty_type", visibility_query=Q, unpause_activities_operation={"identity": "me", "type": ""})
bad("reset_activities_without_activity", visibility_query=Q, reset_activities_operation={"identity": "me"})
bad(
    "update_activity_options_without_activity", visibility_query=Q, update_activity_options_operation={"identity": "me"}
)
bad("activity_operation_with_executions_field", executions=[exe("a")], cancel_activities_operation={"identity": "me"})
checks.add("describe_unknown", lambda c: c.err("DescribeBatchOperation", job_id="probe-nope"))
checks.add("describe_without_id", lambda c: c.err("DescribeBatchOperation"))
checks.add("stop_unknown", lambda c: c.err("StopBatchOperation", job_id="probe-nope", reason="x"))
checks.add("stop_without_id", lambda c: c.err("StopBatchOperation", reason="x"))
checks.add("stop_without_reason", lambda c: c.err("StopBatchOperation", job_id="probe-nope"))
checks.add("list_empty", lambda c: c.obs("ListBatchOperations", pick=lambda r: {}))
checks.add("list_negative_page_size", lambda c: c.obs("ListBatchOperations", page_size=-1, pick=lambda r: {}))


# ---- jobs that run


def targets(c: Ctx, count: int = 3, **kw: Any) -> tuple[str, Any, Any]:
    """Workflows that visibility knows: (queue, type, ids)."""
    tq, wtype = c.id("tq"), c.id("type")
    ids = []
    for _i in range(count):
        wid = c.id("wf")
        c.start(wid, tq, wtype, **kw)
        ids.append(wid)
    c.visible(f"WorkflowType = '{wtype}' AND ExecutionStatus = 'Running'", count)
    return tq, wtype, ids


def run_job(c: Ctx, **kw: Any) -> tuple[Any, Json]:
    """Starts a job, waits for its end, and returns what a description says."""
    job = c.id("job")
    o = start(c, **{"job_id": job, "reason": "probe reason", **kw})
    if "ok" not in o:
        return job, {"start": o}

    def ended() -> Any:
        d = c.call("DescribeBatchOperation", job_id=job)
        return d.state in (2, 3) and d

    d = c.until(ended, every=0.3)
    return job, {"start": o, "described": c.norm(d)}


@group.probe
def terminate_by_query(c: Ctx) -> Observation:
    tq, wtype, ids = targets(c)
    job, o = run_job(c, visibility_query=f"WorkflowType = '{wtype}'", termination_operation={"identity": "me"})
    return {
        "job": o,
        "statuses": [c.status(w) for w in ids],
        "event": c.event(c.events(ids[0])[-1], drop=("identity",)),
    }


@group.probe
def cancel_by_query(c: Ctx) -> Observation:
    tq, wtype, ids = targets(c)
    job, o = run_job(c, visibility_query=f"WorkflowType = '{wtype}'", cancellation_operation={"identity": "me"})
    return {"job": o, "event": c.event(c.events(ids[0])[-1], drop=("identity",))}


@group.probe
def signal_by_query(c: Ctx) -> Observation:
    tq, wtype, ids = targets(c)
    job, o = run_job(
        c,
        visibility_query=f"WorkflowType = '{wtype}'",
        signal_operation={"identity": "me", "signal": "batch-signal", "input": payloads("x")},
    )
    return {"job": o, "event": c.event(c.events(ids[0])[-1], drop=("request_id",))}


@group.probe
def delete_by_query(c: Ctx) -> Observation:
    tq, wtype, ids = targets(c)
    job, o = run_job(c, visibility_query=f"WorkflowType = '{wtype}'", deletion_operation={"identity": "me"})

    def gone() -> bool:
        try:
            c.describe(ids[0])
            return False
        except RpcFail as e:
            return e.code == "NOT_FOUND"

    c.until(gone, every=0.3)
    return {"job": o}


@group.probe
def reset_by_query(c: Ctx) -> Observation:
    tq, wtype, ids = targets(c, 2)
    for _ in ids:
        c.complete(c.poll_wft(tq), cmd_timer())
    job, o = run_job(
        c,
        visibility_query=f"WorkflowType = '{wtype}'",
        reset_operation={"identity": "me", "options": {"first_workflow_task": {}}},
    )
    c.until(
        lambda: all(len(c.events(w)) >= 5 and c.history(w)[3].endswith("WorkflowTaskFailed") for w in ids), every=0.2
    )
    return {"job": o, "history": c.history(ids[0])}


@group.probe
def terminate_by_executions(c: Ctx) -> Observation:
    tq, wtype, ids = targets(c)
    job, o = run_job(c, executions=[exe(ids[0]), exe(ids[1])], termination_operation={"identity": "me"})
    return {"job": o, "statuses": [c.status(w) for w in ids]}


@group.probe
def executions_that_are_not_there(c: Ctx) -> Observation:
    """What is not found counts as done."""
    tq, wtype, ids = targets(c, 1)
    job, o = run_job(c, executions=[exe(ids[0]), exe("probe-nope")], termination_operation={"identity": "me"})
    return {"job": o, "status": c.status(ids[0])}


@group.probe
def nothing_matches(c: Ctx) -> Observation:
    job, o = run_job(c, visibility_query="WorkflowType = 'probe-nope'", termination_operation={"identity": "me"})
    return o


@group.probe
def empty_query_is_refused(c: Ctx) -> Observation:
    return start(c, visibility_query="", termination_operation={"identity": "me"})


@group.probe
def same_job_id_again(c: Ctx) -> Observation:
    job, o = run_job(c, visibility_query="WorkflowType = 'probe-nope'", termination_operation={"identity": "me"})
    return start(
        c, job_id=job, visibility_query="WorkflowType = 'probe-nope'", termination_operation={"identity": "me"}
    )


@group.probe
def stop_ended_job(c: Ctx) -> Observation:
    job, o = run_job(c, visibility_query="WorkflowType = 'probe-nope'", termination_operation={"identity": "me"})
    return c.err("StopBatchOperation", job_id=job, reason="late", identity="me")


@group.probe
def second_job_is_refused_and_first_can_be_stopped(c: Ctx) -> Observation:
    """900 workflows (that are not there) at the default rate keep a job busy
    for some time."""
    job = c.id("job")
    first = start(
        c,
        job_id=job,
        reason="r",
        executions=[exe(f"nope-{i:03}") for i in range(900)],
        signal_operation={"identity": "me", "signal": "s"},
    )

    def seen() -> Any:
        return any(
            x.job_id == job and x.state == 1 for x in c.call("ListBatchOperations", page_size=100).operation_info
        )

    c.until(seen, every=0.2, seconds=10)
    second = start(
        c, alone=False, visibility_query="WorkflowType = 'probe-nope'", termination_operation={"identity": "me"}
    )
    described = c.n.msg(
        c.call("DescribeBatchOperation", job_id=job),
        drop=("complete_operation_count", "total_operation_count", "failure_operation_count", "executions"),
    )
    stop = c.obs("StopBatchOperation", job_id=job, reason="enough", identity="me")
    d = c.until(lambda: (lambda x: x.state in (2, 3) and x)(c.call("DescribeBatchOperation", job_id=job)), every=0.3)
    return {"first": first, "second": second, "running": described, "stop": stop, "state": int(d.state)}


@group.probe
def list_shows_jobs(c: Ctx) -> Observation:
    job, o = run_job(c, visibility_query="WorkflowType = 'probe-nope'", termination_operation={"identity": "me"})

    def entry() -> Any:
        r = c.call("ListBatchOperations", page_size=100)
        for x in r.operation_info:
            if x.job_id == job and x.state == 2:
                return x
        return None

    return c.norm(c.until(entry, every=0.3))


@group.probe
def jobs_are_hidden_from_workflow_lists(c: Ctx) -> Observation:
    job, o = run_job(c, visibility_query="WorkflowType = 'probe-nope'", termination_operation={"identity": "me"})
    c.sleep(1.0)
    return c.obs("ListWorkflowExecutions", query=f"WorkflowId = '{job}'", pick=lambda r: len(r.executions))
