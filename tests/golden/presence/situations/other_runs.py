"""Children, signals and cancellations."""

from collections.abc import Callable
from typing import Any

from probelib import Json, cmd, cmd_cancel, cmd_complete, cmd_fail, exe, payloads
from watch import Watch

from situations import (
    ATTRIBUTES,
    CAN_NEW,
    CANCEL,
    CHILD,
    EMPTY,
    EVERYTHING,
    HEADER,
    LINK,
    MEMO,
    META,
    PAUSE,
    SIGNAL,
    SITUATIONS,
    situation,
)


def child(s: Watch, ctq: str, wid: str, **kw: Any) -> Json:
    return cmd(
        CHILD, **dict(dict(workflow_id=wid, workflow_type={"name": "child-type"}, task_queue={"name": ctq}), **kw)
    )


def parent(s: Watch, start: Json | None = None, **kw: Any) -> tuple[str, str, str, Any, str, Any]:
    """A workflow whose child has started: both ids, both queues, both runs."""
    kid, ctq = s.id("child"), s.id("ctq")
    wid, tq, run = s.started(child(s, ctq, kid, **kw), **(start or {}))
    s.wait_event(wid, "ChildWorkflowExecutionStarted")
    return wid, tq, run, kid, ctq, s.current(kid)


def with_child(name: str, start: Json | None = None, **kw: Any) -> None:
    def fn(s: Watch) -> None:
        wid, tq, run, kid, ctq, kid_run = parent(s, start, **kw)
        s.tell(wid, run)
        s.tell(kid, kid_run, "Running")
        if "cron_schedule" not in kw:
            s.poll_wft(ctq)

    SITUATIONS["child_" + name] = fn


with_child("running")
with_child(
    "with_everything",
    input=payloads("i"),
    workflow_execution_timeout="100s",
    workflow_run_timeout="50s",
    workflow_task_timeout="5s",
    control="c",
    retry_policy={"maximum_attempts": 2},
    priority={"priority_key": 2},
    **MEMO,
    **HEADER,
    **ATTRIBUTES,
    **META,
)
with_child(
    "with_empty_messages",
    retry_policy={},
    priority={},
    workflow_execution_timeout="0s",
    workflow_run_timeout="0s",
    **EMPTY,
)
with_child("of_parent_with_everything", start=EVERYTHING)
with_child("as_cron", cron_schedule="0 0 1 1 *")


def child_ends(name: str, command: Json | None, event: str, **kw: Any) -> None:
    def fn(s: Watch) -> None:
        wid, tq, run, kid, ctq, kid_run = parent(s, **kw)
        if name == "canceled":
            s.call("RequestCancelWorkflowExecution", workflow_execution=exe(kid))
        if command:
            s.complete(s.poll_wft(ctq), command)
        elif name == "terminated":
            s.call("TerminateWorkflowExecution", workflow_execution=exe(kid))
        s.wait_event(wid, event)
        s.tell(wid, run)
        s.tell(kid, kid_run)

    SITUATIONS["child_" + name] = fn


child_ends("completed", cmd_complete("r"), "ChildWorkflowExecutionCompleted")
child_ends("completed_without_result", cmd_complete(), "ChildWorkflowExecutionCompleted")
child_ends("failed", cmd_fail(), "ChildWorkflowExecutionFailed")
child_ends("canceled", cmd_cancel(), "ChildWorkflowExecutionCanceled")
child_ends("terminated", None, "ChildWorkflowExecutionTerminated")
child_ends("timed_out", None, "ChildWorkflowExecutionTimedOut", workflow_run_timeout="1s")


@situation
def child_continues_as_new(s: Watch) -> None:
    wid, tq, run, kid, ctq, kid_run = parent(s)
    s.sleep(PAUSE)
    s.complete(s.poll_wft(ctq), cmd(CAN_NEW))
    s.tell(kid, s.current(kid))


@situation
def child_id_taken(s: Watch) -> None:
    other, _, _ = s.new()
    wid, tq, run = s.started(child(s, s.id("ctq"), other))
    s.wait_event(wid, "StartChildWorkflowExecutionFailed")
    s.tell(wid, run)


@situation
def child_when_its_parent_closes(s: Watch) -> None:
    wid, tq, run, kid, ctq, kid_run = parent(s)
    s.complete(s.poll_wft(tq), cmd_complete())
    s.wait_status(kid, "TERMINATED")
    s.tell(kid, kid_run)
    wid, tq, run, kid, ctq, kid_run = parent(s, parent_close_policy="PARENT_CLOSE_POLICY_REQUEST_CANCEL")
    s.complete(s.poll_wft(tq), cmd_complete())
    s.wait_event(kid, "WorkflowExecutionCancelRequested")
    s.tell(kid, kid_run)


def external(name: str, event: str, make: Callable[..., Any], to_child: bool = False) -> None:
    def fn(s: Watch) -> None:
        if to_child:
            wid, tq, run, other, _, other_run = parent(s)
            s.signal(wid)
        else:
            other, _, other_run = s.new()
            wid, tq, run = s.new()
        s.complete(s.poll_wft(tq), make("probe-nope" if "unknown" in name else other))
        s.wait_event(wid, event)
        s.tell(wid, run)
        s.tell(other, other_run)

    SITUATIONS["external_" + name] = fn


external("signal", "ExternalWorkflowExecutionSignaled", lambda w: cmd(SIGNAL, execution=exe(w), signal_name="s"))
external(
    "signal_with_everything",
    "ExternalWorkflowExecutionSignaled",
    lambda w: cmd(SIGNAL, execution=exe(w), signal_name="s", input=payloads("i"), control="c", **HEADER),
)
external(
    "signal_with_empty_messages",
    "ExternalWorkflowExecutionSignaled",
    lambda w: cmd(SIGNAL, execution=exe(w), signal_name="s", input={}, header={}),
)
external(
    "signal_to_child",
    "ExternalWorkflowExecutionSignaled",
    lambda w: cmd(SIGNAL, execution=exe(w), signal_name="s", child_workflow_only=True),
    to_child=True,
)
external(
    "signal_to_unknown",
    "SignalExternalWorkflowExecutionFailed",
    lambda w: cmd(SIGNAL, execution=exe(w), signal_name="s"),
)
external("cancel", "ExternalWorkflowExecutionCancelRequested", lambda w: cmd(CANCEL, workflow_id=w))
external(
    "cancel_with_reason", "ExternalWorkflowExecutionCancelRequested", lambda w: cmd(CANCEL, workflow_id=w, reason="r")
)
external(
    "cancel_of_child",
    "ExternalWorkflowExecutionCancelRequested",
    lambda w: cmd(CANCEL, workflow_id=w, child_workflow_only=True),
    to_child=True,
)
external("cancel_of_unknown", "RequestCancelExternalWorkflowExecutionFailed", lambda w: cmd(CANCEL, workflow_id=w))


# ---- signals and cancel requests


@situation
def signaled(s: Watch) -> None:
    wid, tq, run = s.new()
    f: Json = dict(workflow_execution=exe(wid), signal_name="s")
    s.call("SignalWorkflowExecution", **f)
    s.call("SignalWorkflowExecution", input={}, header={}, **f)
    s.call("SignalWorkflowExecution", input=payloads("i"), identity="me", request_id="r", links=[LINK], **HEADER, **f)
    s.tell(wid, run)


@situation
def signaled_with_start(s: Watch) -> None:
    wid, tq = s.id("wf"), s.id("tq")
    r = s.call("SignalWithStartWorkflowExecution", **s.start_fields(wid, tq, signal_name="s"))
    f: Json = s.start_fields(wid, tq, signal_name="s")
    s.call("SignalWithStartWorkflowExecution", **f)
    s.call("SignalWithStartWorkflowExecution", **f)
    s.tell(wid, r.run_id, "Running")
    wid = s.id("wf")
    r = s.call(
        "SignalWithStartWorkflowExecution",
        **s.start_fields(wid, tq, signal_name="s", signal_input=payloads("i"), **EVERYTHING),
    )
    s.tell(wid, r.run_id)
    wid = s.id("wf")
    r = s.call("SignalWithStartWorkflowExecution", **s.start_fields(wid, tq, signal_name="s", signal_input={}, **EMPTY))
    s.tell(wid, r.run_id)


@situation
def cancel_requested(s: Watch) -> None:
    wid, tq, run = s.new()
    s.call("RequestCancelWorkflowExecution", workflow_execution=exe(wid))
    s.call("RequestCancelWorkflowExecution", workflow_execution=exe(wid))
    s.tell(wid, run, "Running")


@situation
def cancel_requested_with_everything(s: Watch) -> None:
    wid, tq, run = s.new()
    s.call(
        "RequestCancelWorkflowExecution",
        workflow_execution=exe(wid, run),
        reason="r",
        identity="me",
        request_id="r",
        links=[LINK],
    )
    s.tell(wid, run)
