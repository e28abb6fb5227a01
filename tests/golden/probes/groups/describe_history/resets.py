"""ResetWorkflowExecution."""

from typing import Any

from probelib import (
    Ctx,
    Json,
    Observation,
    Proto,
    app_failure,
    cmd,
    cmd_activity,
    cmd_complete,
    cmd_timer,
    exe,
    payload,
    payloads,
)

from groups.describe_history import NO_RUN, X1001, five_batches, reset


def reset_call(c: Ctx, wid: str, run: str, event_id: int, **kw: Any) -> Json:
    f: Json = dict(
        workflow_execution=exe(wid, run),
        reason="probe",
        workflow_task_finish_event_id=event_id,
        request_id=c.id("reset"),
    )
    f.update(kw)

    def pick(r: Proto) -> Json:
        c.new_run = c.run_name(r.run_id)
        return {"run_id": r.run_id}

    return c.obs("ResetWorkflowExecution", pick=pick, **f)


for _n, _e in [
    ("execution_missing", None),
    ("workflow_id_missing", {}),
    ("unknown", {"workflow_id": "probe-nope"}),
    ("unknown_with_run", {"workflow_id": "probe-nope", "run_id": NO_RUN}),
    ("run_id_malformed", {"workflow_id": "probe-nope", "run_id": "abc"}),
]:
    reset.add(
        _n,
        lambda c, e=_e: c.err(
            "ResetWorkflowExecution", workflow_execution=e, request_id="r", reason="x", workflow_task_finish_event_id=4
        ),
    )
for _id in (-1, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 1000):

    def _reset_at(c: Ctx, i: int = _id) -> Observation:
        wid, tq, run = five_batches(c)
        o = reset_call(c, wid, run, i)
        return {"answer": o, "current": c.history(wid) if "ok" in o else None}

    reset.add("at_event_{}".format(str(_id).replace("-", "minus_")), _reset_at)


def reset_fields(name: str, **kw: Any) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = five_batches(c)
        return reset_call(c, wid, run, 4, **kw)

    reset.add(name, fn)


reset_fields("request_id_missing", request_id=None)
reset_fields("request_id_1001", request_id=X1001)
reset_fields("reason_missing", reason=None)
reset_fields("exclude_type_unknown", reset_reapply_exclude_types=[9])
reset_fields("identity_set", identity="me")
reset_fields("post_operation_empty", post_reset_operations=[{}])


@reset.probe
def run_id_missing(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    o = reset_call(c, wid, "", 4)
    return {"answer": o, "history": c.history(wid)}


@reset.probe
def full_history_of_new_run(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    reset_call(c, wid, run, 4, reason="my reason", identity="me")
    return c.full(c.events(wid)[2:])


@reset.probe
def running_run_is_terminated(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    o = reset_call(c, wid, run, 4, reason="my reason", identity="me")
    return {"answer": o, "old": c.full(c.events(wid, run)[4:]), "old_status": c.status(wid, run), "new": c.history(wid)}


@reset.probe
def running_with_task_started(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
    t = c.poll_wft(tq)
    o = reset_call(c, wid, run, 4)
    return {"answer": o, "old": c.history(wid, run), "new": c.history(wid), "late": c.complete_obs(t, cmd_complete())}


@reset.probe
def to_started_task_not_completed(c: Ctx) -> Observation:
    """The last task is started but not completed: its would-be finish event is not there."""
    wid, tq, run = c.new()
    c.poll_wft(tq)
    return {str(i): reset_call(c, wid, run, i) for i in (3, 4)}


@reset.probe
def same_request_id_twice(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    rid = c.id("same")
    a = reset_call(c, wid, run, 4, request_id=rid)
    b = reset_call(c, wid, run, 4, request_id=rid)
    return {"first": a, "second": b}


@reset.probe
def twice_with_other_request_ids(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    a = reset_call(c, wid, run, 4)
    first = c.new_run
    b = reset_call(c, wid, run, 4)
    return {"first": a, "second": b, "first_status": c.status(wid, first)}


@reset.probe
def old_run_while_newer_runs(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    run2 = c.start(wid, tq)
    o = reset_call(c, wid, run, 4)
    return {"answer": o, "newer_status": c.status(wid, run2), "current": c.history(wid)}


@reset.probe
def new_run_goes_on(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    reset_call(c, wid, run, 4)
    t = c.poll_wft(tq)
    o = c.complete_obs(t, cmd_complete("again"))
    return {
        "task": {
            "attempt": t.attempt,
            "previous": t.previous_started_event_id,
            "started": t.started_event_id,
            "events": c.names(t.history.events),
        },
        "complete": o,
        "status": c.status(wid),
    }


def reapply(name: str, **kw: Any) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.started(cmd_timer())
        for s in ("one", "two"):
            c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name=s, input=payloads(s))
        c.call("RequestCancelWorkflowExecution", workflow_execution=exe(wid))
        o = reset_call(c, wid, run, 4, **kw)
        return {"answer": o, "new": c.history(wid)}

    reset.add("reapply_" + name, fn)


reapply("default")
reapply("type_none", reset_reapply_type="RESET_REAPPLY_TYPE_NONE")
reapply("type_signal", reset_reapply_type="RESET_REAPPLY_TYPE_SIGNAL")
reapply("type_all_eligible", reset_reapply_type="RESET_REAPPLY_TYPE_ALL_ELIGIBLE")
reapply("exclude_signal", reset_reapply_exclude_types=["RESET_REAPPLY_EXCLUDE_TYPE_SIGNAL"])
reapply("exclude_update", reset_reapply_exclude_types=["RESET_REAPPLY_EXCLUDE_TYPE_UPDATE"])
reapply("exclude_all", reset_reapply_exclude_types=[1, 2, 3, 4])
reapply(
    "none_and_exclude",
    reset_reapply_type="RESET_REAPPLY_TYPE_NONE",
    reset_reapply_exclude_types=["RESET_REAPPLY_EXCLUDE_TYPE_UPDATE"],
)


@reset.probe
def reapplied_signal_keeps_contents(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    c.call(
        "SignalWorkflowExecution",
        workflow_execution=exe(wid),
        signal_name="s",
        input=payloads("in"),
        header={"fields": {"h": payload("x")}},
        identity="sender",
    )
    reset_call(c, wid, run, 4)
    return c.last(wid, "WorkflowExecutionSignaled")


@reset.probe
def activity_in_flight(c: Ctx) -> Observation:
    """An activity that was started, but has no started event, goes on as scheduled
    in the new run; the old token is stale."""
    tq2 = c.id("atq")
    wid, tq, run = c.started(cmd_activity(tq2))
    t = c.poll_act(tq2)
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
    c.complete(c.poll_wft(tq), cmd_timer())
    o = reset_call(c, wid, run, 8)
    return {"answer": o, "new": c.history(wid), "late": c.err("RespondActivityTaskCompleted", task_token=t.task_token)}


@reset.probe
def completed_activity_stays(c: Ctx) -> Observation:
    tq2 = c.id("atq")
    wid, tq, run = c.started(cmd_activity(tq2))
    t = c.poll_act(tq2)
    c.call("RespondActivityTaskCompleted", task_token=t.task_token)
    c.complete(c.poll_wft(tq), cmd_complete("x"))
    reset_call(c, wid, run, 10)
    return c.history(wid)


@reset.probe
def child_started_after_point(c: Ctx) -> Observation:
    child = c.id("child")
    wid, tq, run = c.started(
        cmd(
            "START_CHILD_WORKFLOW_EXECUTION",
            workflow_id=child,
            workflow_type={"name": "child-type"},
            task_queue={"name": c.id("ctq")},
        )
    )
    c.wait_event(wid, "ChildWorkflowExecutionStarted")
    c.complete(c.poll_wft(tq), cmd_timer())
    t4 = reset_call(c, wid, run, 4)
    return {"before_child": t4, "new": c.history(wid)}


@reset.probe
def child_started_before_point(c: Ctx) -> Observation:
    child = c.id("child")
    wid, tq, run = c.started(
        cmd(
            "START_CHILD_WORKFLOW_EXECUTION",
            workflow_id=child,
            workflow_type={"name": "child-type"},
            task_queue={"name": c.id("ctq")},
        )
    )
    c.wait_event(wid, "ChildWorkflowExecutionStarted")
    c.complete(c.poll_wft(tq), cmd_timer())
    o = reset_call(c, wid, run, 9)
    return {"answer": o, "new": c.history(wid)}


@reset.probe
def post_operation_signal(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    o = reset_call(
        c, wid, run, 4, post_reset_operations=[{"signal_workflow": {"signal_name": "post", "input": payloads("p")}}]
    )
    return {"answer": o, "new": c.history(wid)}


@reset.probe
def post_operation_signal_without_name(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    return reset_call(c, wid, run, 4, post_reset_operations=[{"signal_workflow": {}}])


@reset.probe
def describe_of_reset_runs(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    reset_call(c, wid, run, 4)
    old, new = c.describe(wid, run), c.describe(wid)
    return {
        "old": c.n.msg(old.workflow_extended_info),
        "new": c.n.msg(new.workflow_extended_info),
        "first_run": c.norm(new.workflow_execution_info.first_run_id),
    }


@reset.probe
def closed_by_terminate(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    o = reset_call(c, wid, run, 4)
    return {"answer": o, "new": c.history(wid)}


@reset.probe
def never_had_a_task(c: Ctx) -> Observation:
    wid, tq, run = c.closed("terminate")
    return {str(i): reset_call(c, wid, run, i) for i in (1, 2, 3, 4)}


@reset.probe
def at_task_failed_event(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.call("RespondWorkflowTaskFailed", task_token=t.task_token, failure=app_failure())
    o = reset_call(c, wid, run, 4)
    return {"answer": o, "new": c.history(wid)}
