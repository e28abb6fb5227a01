"""Bad messages of workers, and polls for outcomes."""

from collections.abc import Callable
from typing import Any

from probelib import Ctx, Observation, Proto, app_failure, cmd, exe, update_completion, update_response_messages

from groups.update import NO_RUN, admitted, idle, poll, send, update, work


def bad_messages(name: str, make: Callable[..., Any]) -> None:
    """The worker answers an update wrongly: the task fails."""

    def fn(c: Ctx) -> Observation:
        wid, tq, run = idle(c)
        b = c.bg(send, c, wid, timeout=20)
        t = c.poll_wft(tq)
        msgs, cmds = make(t)
        o = c.complete_obs(t, *cmds, messages=msgs)
        f = c.last(wid, "WorkflowTaskFailed")
        if "code" in o:
            work(c, tq)
        return {"complete": o, "failed_event": f, "answer": b.get()}

    update.add("bad_message_" + name, fn)


def only_response(t: Proto) -> tuple[list[Any], list[Any]]:
    m, cc = update_completion("u1")
    return [m], [cc]


def no_command(t: Proto) -> tuple[Any, list[Any]]:
    msgs, cmds = update_response_messages(t)
    return msgs, []


def command_without_message(t: Proto) -> tuple[list[Any], Any]:
    msgs, cmds = update_response_messages(t)
    return [], cmds


def unknown_message_id(t: Proto) -> tuple[Any, Any]:
    msgs, cmds = update_response_messages(t)
    return msgs, cmds + [cmd("PROTOCOL_MESSAGE", message_id="no-such")]


def empty_message_id(t: Proto) -> tuple[Any, Any]:
    msgs, cmds = update_response_messages(t)
    return msgs, cmds + [cmd("PROTOCOL_MESSAGE")]


def other_instance(t: Proto) -> tuple[Any, Any]:
    msgs, cmds = update_response_messages(t)
    for m in msgs:
        m["protocol_instance_id"] = "other"
    return msgs, cmds


def body_missing(t: Proto) -> tuple[Any, Any]:
    msgs, cmds = update_response_messages(t, complete=False)
    del msgs[0]["body"]
    return msgs, cmds


def body_of_other_type(t: Proto) -> tuple[Any, Any]:
    msgs, cmds = update_response_messages(t, complete=False)
    msgs[0]["body"] = {"@type": "type.googleapis.com/temporal.api.common.v1.WorkflowType", "name": "x"}
    return msgs, cmds


def accept_twice(t: Proto) -> tuple[Any, Any]:
    msgs, cmds = update_response_messages(t, complete=False)
    again = dict(msgs[0])
    again["id"] = "again"
    return msgs + [again], cmds + [cmd("PROTOCOL_MESSAGE", message_id="again")]


def accept_then_reject(t: Proto) -> tuple[Any, Any]:
    msgs, cmds = update_response_messages(t, complete=False)
    rej, _ = update_response_messages(t, reject=app_failure("no"))
    return msgs + rej, cmds


for _f in (
    only_response,
    no_command,
    command_without_message,
    unknown_message_id,
    empty_message_id,
    other_instance,
    body_missing,
    body_of_other_type,
    accept_twice,
    accept_then_reject,
):
    bad_messages(_f.__name__, _f)


# ---- polling


for _n, _kw in [
    ("ref_missing", dict(update_ref=None)),
    ("execution_missing", dict(update_ref={"update_id": "u"})),
    ("update_id_missing", dict(update_ref={"workflow_execution": exe("probe-nope")})),
    ("workflow_unknown", {}),
    ("run_id_malformed", dict(update_ref={"workflow_execution": exe("probe-nope", "abc"), "update_id": "u"})),
]:
    update.add("poll_" + _n, lambda c, kw=_kw: poll(c, "probe-nope", timeout=4, **kw))


@update.probe
def poll_unknown_update(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    return {
        "no_policy": poll(c, wid, timeout=4),
        "accepted": poll(c, wid, stage="ACCEPTED", timeout=4),
        "completed": poll(c, wid, stage="COMPLETED", timeout=4),
    }


@update.probe
def poll_unknown_update_of_closed(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    return poll(c, wid, stage="COMPLETED", timeout=4)


@update.probe
def poll_completed(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    work(c, tq)
    b.get()
    return {
        "no_policy": poll(c, wid),
        "accepted": poll(c, wid, stage="ACCEPTED"),
        "completed": poll(c, wid, stage="COMPLETED"),
        "admitted": poll(c, wid, stage="ADMITTED"),
        "by_run": poll(c, wid, run=run, stage="COMPLETED"),
        "by_wrong_run": poll(c, wid, run=NO_RUN, stage="COMPLETED"),
    }


@update.probe
def poll_accepted_waits_for_completion_until_deadline(c: Ctx) -> Observation:
    c.may_time_out = True
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid, stage="ACCEPTED")
    work(c, tq, complete=False)
    b.get()
    o = poll(c, wid, stage="COMPLETED", timeout=3)
    return o


@update.probe
def poll_admitted(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b = c.bg(send, c, wid, timeout=15)
    admitted(c, wid, "u1")
    o = poll(c, wid, timeout=4)
    work(c, tq)
    b.get()
    return o
