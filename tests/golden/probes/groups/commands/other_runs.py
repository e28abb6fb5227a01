"""Commands that reach other runs: signals, cancellations, children and continue-as-new."""

from collections.abc import Callable
from typing import Any

from probelib import (
    Ctx,
    Json,
    Observation,
    app_failure,
    cmd,
    cmd_cancel,
    cmd_complete,
    cmd_fail,
    cmd_timer,
    exe,
    payload,
    payloads,
    sa,
)

from groups.commands import CAN, CAN_NEW, CHILD, NO_RUN, SIG, good


@good.probe
def signal_external(c: Ctx) -> Observation:
    target, tq2, run2 = c.new()
    wid, tq, run = c.started(
        cmd(
            SIG,
            execution=exe(target),
            signal_name="s",
            input=payloads("i"),
            header={"fields": {"h": payload("v")}},
            control="ctl",
        )
    )
    c.wait_event(wid, "ExternalWorkflowExecutionSignaled")
    return {"source": c.full(c.events(wid)[4:]), "target": c.full(c.events(target)[2:])}


def external(name: str, make: Callable[..., Any], last: str) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.new()
        c.complete(c.poll_wft(tq), make(c, wid))
        c.wait_event(wid, last)
        return c.full(c.events(wid)[4:])

    good.add(name, fn)


external(
    "signal_external_unknown",
    lambda c, w: cmd(SIG, execution=exe("probe-nope"), signal_name="s"),
    "SignalExternalWorkflowExecutionFailed",
)
external(
    "signal_external_closed",
    lambda c, w: cmd(SIG, execution=exe(c.closed("complete")[0]), signal_name="s"),
    "SignalExternalWorkflowExecutionFailed",
)
external(
    "signal_external_unknown_run",
    lambda c, w: cmd(SIG, execution=exe("probe-nope", NO_RUN), signal_name="s"),
    "SignalExternalWorkflowExecutionFailed",
)
external(
    "signal_external_child_only_not_child",
    lambda c, w: cmd(SIG, execution=exe(c.new()[0]), signal_name="s", child_workflow_only=True),
    "SignalExternalWorkflowExecutionFailed",
)
external(
    "cancel_external_unknown",
    lambda c, w: cmd(CAN, workflow_id="probe-nope"),
    "RequestCancelExternalWorkflowExecutionFailed",
)
external(
    "cancel_external_closed",
    lambda c, w: cmd(CAN, workflow_id=c.closed("complete")[0]),
    "ExternalWorkflowExecutionCancelRequested",
)
external(
    "cancel_external_unknown_run",
    lambda c, w: cmd(CAN, workflow_id="probe-nope", run_id=NO_RUN),
    "RequestCancelExternalWorkflowExecutionFailed",
)


@good.probe
def signal_external_self(c: Ctx) -> Observation:
    """Not forbidden, but it is not delivered either."""
    wid, tq, run = c.new()
    o = c.complete_obs(c.poll_wft(tq), cmd(SIG, execution=exe(wid), signal_name="s"))
    c.settle(1.0)
    return {"answer": o, "events": c.full(c.events(wid)[4:])}


def timer_at_once(name: str, command: Json) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.new()
        o = c.complete_obs(c.poll_wft(tq), command)
        if "ok" in o:
            c.wait_event(wid, "TimerFired")
        return {"answer": o, "history": c.history(wid)}

    good.add(name, fn)


timer_at_once("timer_of_zero_fires_at_once", cmd_timer("t", "0s"))
timer_at_once("timer_without_timeout_fires_at_once", cmd("START_TIMER", timer_id="t"))


@good.probe
def cancel_external(c: Ctx) -> Observation:
    target, tq2, run2 = c.new()
    wid, tq, run = c.started(cmd(CAN, workflow_id=target, reason="why", control="ctl"))
    c.wait_event(wid, "ExternalWorkflowExecutionCancelRequested")
    return {"source": c.full(c.events(wid)[4:]), "target": c.full(c.events(target)[2:])}


@good.probe
def cancel_external_self(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = c.complete_obs(c.poll_wft(tq), cmd(CAN, workflow_id=wid))
    c.settle(1.0)
    return {"answer": o, "history": c.history(wid)}


# ---- children


def start_child(c: Ctx, tq: str, wid: str | None = None, **kw: Any) -> Json:
    a: Json = dict(workflow_id=wid or c.id("child"), workflow_type={"name": "child-type"}, task_queue={"name": tq})
    a.update(kw)
    return cmd(CHILD, **a)


@good.probe
def child_everything(c: Ctx) -> Observation:
    ctq = c.id("ctq")
    wid, tq, run = c.started(
        start_child(
            c,
            ctq,
            input=payloads("i"),
            workflow_execution_timeout="100s",
            workflow_run_timeout="50s",
            workflow_task_timeout="5s",
            parent_close_policy="PARENT_CLOSE_POLICY_ABANDON",
            control="ctl",
            retry_policy={"maximum_attempts": 2},
            header={"fields": {"h": payload("v")}},
            memo={"fields": {"m": payload("v")}},
            search_attributes=sa(CK="k"),
        )
    )
    c.wait_event(wid, "ChildWorkflowExecutionStarted")
    t = c.poll_wft(ctq)
    return {
        "parent": c.full(c.events(wid)[4:]),
        "child": c.full(list(t.history.events), drop=("workflow_execution_expiration_time",)),
    }


@good.probe
def child_defaults(c: Ctx) -> Observation:
    ctq = c.id("ctq")
    wid, tq, run = c.started(start_child(c, ctq))
    c.wait_event(wid, "ChildWorkflowExecutionStarted")
    t = c.poll_wft(ctq)
    return {"parent": c.full(c.events(wid)[4:]), "child_started": c.event(t.history.events[0])}


@good.probe
def child_queue_missing_uses_parents(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd(CHILD, workflow_id=c.id("child"), workflow_type={"name": "child-type"}))
    c.wait_event(wid, "ChildWorkflowExecutionStarted")
    return c.event(c.events(wid)[4])


@good.probe
def child_id_taken(c: Ctx) -> Observation:
    other, _, _ = c.new()
    wid, tq, run = c.started(start_child(c, c.id("ctq"), wid=other))
    c.wait_event(wid, "StartChildWorkflowExecutionFailed")
    return c.full(c.events(wid)[4:])


@good.probe
def child_id_of_closed_reject_duplicate(c: Ctx) -> Observation:
    other, _, _ = c.closed("complete")
    wid, tq, run = c.started(
        start_child(c, c.id("ctq"), wid=other, workflow_id_reuse_policy="WORKFLOW_ID_REUSE_POLICY_REJECT_DUPLICATE")
    )
    c.wait_event(wid, "StartChildWorkflowExecutionFailed")
    return c.event(c.events(wid)[5])


@good.probe
def child_is_parent_itself(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = c.complete_obs(c.poll_wft(tq), start_child(c, tq, wid=wid))
    c.wait_event(wid, "StartChildWorkflowExecutionFailed")
    return {"answer": o, "history": c.history(wid)}


def child_ends(name: str, how: str, last: str) -> None:
    def fn(c: Ctx) -> Observation:
        ctq = c.id("ctq")
        kid = c.id("child")
        kw: Json = {"workflow_run_timeout": "1s"} if how == "timeout" else {}
        wid, tq, run = c.started(start_child(c, ctq, wid=kid, **kw))
        c.wait_event(wid, "ChildWorkflowExecutionStarted")
        if how == "terminate":
            c.call("TerminateWorkflowExecution", workflow_execution=exe(kid), reason="r")
        elif how != "timeout":
            if how == "cancel":
                c.call("RequestCancelWorkflowExecution", workflow_execution=exe(kid))
            t = c.poll_wft(ctq)
            c.complete(t, {"complete": cmd_complete("r"), "fail": cmd_fail(), "cancel": cmd_cancel()}[how])
        c.wait_event(wid, last)
        return c.last(wid, last)

    good.add("child_ends_" + name, fn)


child_ends("complete", "complete", "ChildWorkflowExecutionCompleted")
child_ends("fail", "fail", "ChildWorkflowExecutionFailed")
child_ends("cancel", "cancel", "ChildWorkflowExecutionCanceled")
child_ends("terminate", "terminate", "ChildWorkflowExecutionTerminated")
child_ends("timeout", "timeout", "ChildWorkflowExecutionTimedOut")


def parent_closes(policy: str) -> None:
    def fn(c: Ctx) -> Observation:
        ctq, kid = c.id("ctq"), c.id("child")
        wid, tq, run = c.started(start_child(c, ctq, wid=kid, parent_close_policy="PARENT_CLOSE_POLICY_" + policy))
        c.wait_event(wid, "ChildWorkflowExecutionStarted")
        c.complete(c.poll_wft(tq), cmd_complete("x"))
        if policy == "ABANDON":
            c.sleep(1.5)
        else:
            want = "WorkflowExecutionCancelRequested" if policy == "REQUEST_CANCEL" else "WorkflowExecutionTerminated"
            c.wait_event(kid, want)
        c.run_name(c.describe(kid).workflow_execution_info.execution.run_id)
        return {"status": c.status(kid), "events": c.full(c.events(kid)[2:])}

    good.add(f"parent_closes_{policy.lower()}", fn)


for _p in ("UNSPECIFIED", "TERMINATE", "REQUEST_CANCEL", "ABANDON"):
    parent_closes(_p)


@good.probe
def parent_terminated_with_default_policy(c: Ctx) -> Observation:
    ctq, kid = c.id("ctq"), c.id("child")
    wid, tq, run = c.started(start_child(c, ctq, wid=kid))
    c.wait_event(wid, "ChildWorkflowExecutionStarted")
    c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    c.wait_status(kid, "TERMINATED")
    return c.full(c.events(kid)[2:])


@good.probe
def grandchild_has_root(c: Ctx) -> Observation:
    ctq, gtq = c.id("ctq"), c.id("gtq")
    wid, tq, run = c.started(start_child(c, ctq))
    t = c.poll_wft(ctq)
    c.complete(t, start_child(c, gtq, wid=c.id("grandchild")))
    g = c.poll_wft(gtq)
    a = g.history.events[0].workflow_execution_started_event_attributes
    return {
        "parent": c.norm(a.parent_workflow_execution),
        "root": c.norm(a.root_workflow_execution),
        "initiated": a.parent_initiated_event_id,
    }


# ---- continue as new


@good.probe
def continue_as_new_everything(c: Ctx) -> Observation:
    wid, tq, run = c.new(
        memo={"fields": {"old": payload(1)}}, search_attributes=sa(CK="old"), header={"fields": {"h": payload("old")}}
    )
    o = c.complete_obs(
        c.poll_wft(tq),
        cmd(
            CAN_NEW,
            workflow_type={"name": "new-type"},
            task_queue={"name": c.id("newtq")},
            input=payloads("i"),
            workflow_run_timeout="50s",
            workflow_task_timeout="5s",
            retry_policy={"maximum_attempts": 2},
            memo={"fields": {"new": payload(2)}},
            search_attributes=sa(CK="new"),
            header={"fields": {"h": payload("new")}},
            last_completion_result=payloads("last"),
            failure=app_failure("prior"),
        ),
    )
    new = c.describe(wid).workflow_execution_info.execution.run_id
    c.run_name(new)
    return {
        "answer": o,
        "old": c.full(c.events(wid, run)[4:]),
        "new": c.event(
            c.events(wid, new)[0], drop=("first_workflow_task_backoff", "workflow_execution_expiration_time")
        ),
    }


@good.probe
def continue_as_new_minimal(c: Ctx) -> Observation:
    """What is left out: type, queue, time-outs, memo, search attributes."""
    wid, tq, run = c.new(
        memo={"fields": {"old": payload(1)}},
        search_attributes=sa(CK="old"),
        workflow_run_timeout="77s",
        workflow_task_timeout="7s",
        retry_policy={"maximum_attempts": 3},
        header={"fields": {"h": payload("old")}},
        input=payloads("in"),
    )
    o = c.complete_obs(c.poll_wft(tq), cmd(CAN_NEW))
    new = c.describe(wid).workflow_execution_info.execution.run_id
    c.run_name(new)
    return {
        "answer": o,
        "old": c.full(c.events(wid, run)[3:]),
        "new": c.event(
            c.events(wid, new)[0], drop=("first_workflow_task_backoff", "workflow_execution_expiration_time")
        ),
    }


@good.probe
def continue_as_new_with_backoff(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.complete(
        c.poll_wft(tq),
        cmd(CAN_NEW, workflow_type={"name": "probe-type"}, task_queue={"name": tq}, backoff_start_interval="600s"),
    )
    a = c.events(wid)[0].workflow_execution_started_event_attributes
    return {"backoff": a.first_workflow_task_backoff.ToJsonString(), "history": c.history(wid)}


@good.probe
def continue_as_new_with_buffered_signal(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
    o = c.complete_obs(t, cmd(CAN_NEW, workflow_type={"name": "probe-type"}, task_queue={"name": tq}))
    return {"answer": o, "event": c.last(wid, "WorkflowTaskFailed")}
