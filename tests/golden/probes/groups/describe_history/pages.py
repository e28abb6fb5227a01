"""Reads histories in both directions, in pages and by long polls."""

import time
from typing import Any

from probelib import (
    Ctx,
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

from groups.describe_history import five_batches, history


def get(c: Ctx, wid: str, run: str = "", **kw: Any) -> Proto:
    return c.call("GetWorkflowExecutionHistory", execution=exe(wid, run), **kw)


def page_ids(c: Ctx, wid: str, method: str, size: int, run: str = "") -> Any:
    pages, token = [], b""
    while True:
        r = c.call(method, execution=exe(wid, run), maximum_page_size=size, next_page_token=token)
        if r.history.events:  # an empty last page is a matter of the store
            pages.append([e.event_id for e in r.history.events])
        token = r.next_page_token
        if not token or len(pages) > 40:
            return pages


for _size in (1, 2, 3, 5, 10, 100):
    history.add(
        f"pages_of_{_size}", lambda c, s=_size: page_ids(c, five_batches(c)[0], "GetWorkflowExecutionHistory", s)
    )
    history.add(
        f"reverse_pages_of_{_size}",
        lambda c, s=_size: page_ids(c, five_batches(c)[0], "GetWorkflowExecutionHistoryReverse", s),
    )
for _size in (0, -1, 257, 1000000):
    history.add(
        "page_size_{}".format(str(_size).replace("-", "minus_")),
        lambda c, s=_size: page_ids(c, five_batches(c)[0], "GetWorkflowExecutionHistory", s),
    )
    history.add(
        "reverse_page_size_{}".format(str(_size).replace("-", "minus_")),
        lambda c, s=_size: page_ids(c, five_batches(c)[0], "GetWorkflowExecutionHistoryReverse", s),
    )


@history.probe
def pages_cover_everything_once(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    flat = [i for p in page_ids(c, wid, "GetWorkflowExecutionHistory", 1) for i in p]
    return flat


@history.probe
def first_page_shape(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    r = get(c, wid, maximum_page_size=1)
    return {
        "events": c.names(r.history.events),
        "token": bool(r.next_page_token),
        "archived": r.archived,
        "raw": len(r.raw_history),
    }


@history.probe_with(seconds=60)
def default_page_is_256_batches(c: Ctx) -> Observation:
    """256 batches: each signal is one, the first holds two events."""
    wid, tq, run = c.new()
    c.signals(wid, 280)
    sizes = [len(p) for p in page_ids(c, wid, "GetWorkflowExecutionHistory", 0)]
    return sizes


@history.probe
def token_garbage(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    return c.err("GetWorkflowExecutionHistory", execution=exe(wid), next_page_token=b"garbage")


@history.probe
def reverse_token_garbage(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    return c.err("GetWorkflowExecutionHistoryReverse", execution=exe(wid), next_page_token=b"garbage")


@history.probe
def token_of_other_workflow(c: Ctx) -> Observation:
    a, _, _ = five_batches(c)
    b, _, _ = five_batches(c)
    tok = get(c, a, maximum_page_size=1).next_page_token
    return c.err("GetWorkflowExecutionHistory", execution=exe(b), next_page_token=tok)


@history.probe
def token_of_other_run(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    tok = get(c, wid, maximum_page_size=1).next_page_token
    run2 = c.start(wid, tq)
    return {
        "by_other_run": c.err("GetWorkflowExecutionHistory", execution=exe(wid, run2), next_page_token=tok),
        "without_run": c.obs(
            "GetWorkflowExecutionHistory",
            execution=exe(wid),
            next_page_token=tok,
            maximum_page_size=1,
            pick=lambda r: c.names(r.history.events),
        ),
    }


@history.probe
def token_repeated_gives_same_page(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    tok = get(c, wid, maximum_page_size=1).next_page_token
    a = get(c, wid, next_page_token=tok, maximum_page_size=1)
    b = get(c, wid, next_page_token=tok, maximum_page_size=1)
    return [c.names(a.history.events), c.names(b.history.events)]


@history.probe
def token_with_other_page_size(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    tok = get(c, wid, maximum_page_size=1).next_page_token
    return c.names(get(c, wid, next_page_token=tok, maximum_page_size=100).history.events)


@history.probe
def run_id_empty_is_current(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    c.start(wid, tq)
    return [c.history(wid), c.history(wid, run)]


CLOSE = "HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT"


@history.probe
def close_event_of_closed(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    r = get(c, wid, history_event_filter_type=CLOSE)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token)}


@history.probe
def close_event_of_closed_waiting(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    r = get(c, wid, history_event_filter_type=CLOSE, wait_new_event=True)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token)}


@history.probe
def close_event_of_running(c: Ctx) -> Observation:
    """Even without wait_new_event the call waits, and then has nothing."""
    wid, tq, run = c.started(cmd_timer())
    t0 = time.monotonic()
    r = get(c, wid, history_event_filter_type=CLOSE, timeout=5)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token), "waited": time.monotonic() - t0 > 2}


@history.probe
def close_event_of_running_waiting(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    t0 = time.monotonic()
    r = get(c, wid, history_event_filter_type=CLOSE, wait_new_event=True, timeout=5)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token), "waited": time.monotonic() - t0 > 2}


@history.probe
def close_event_waits(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    b = c.bg(get, c, wid, history_event_filter_type=CLOSE, wait_new_event=True, timeout=15)
    c.settle(0.5)
    c.complete(t, cmd_complete("x"))
    r = b.get()
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token)}


@history.probe
def close_event_with_page_size_1(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    r = get(c, wid, history_event_filter_type=CLOSE, maximum_page_size=1)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token)}


@history.probe
def close_event_of_continued_run(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.complete(
        c.poll_wft(tq),
        cmd("CONTINUE_AS_NEW_WORKFLOW_EXECUTION", workflow_type={"name": "probe-type"}, task_queue={"name": tq}),
    )
    r = get(c, wid, run, history_event_filter_type=CLOSE, wait_new_event=True)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token)}


@history.probe
def wait_returns_existing_first(c: Ctx) -> Observation:
    """The first call with wait_new_event returns at once what there is."""
    wid, tq, run = c.new()
    t0 = time.monotonic()
    r = get(c, wid, wait_new_event=True, timeout=8)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token), "quick": time.monotonic() - t0 < 3}


@history.probe
def wait_on_closed_ends(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    r = get(c, wid, wait_new_event=True, timeout=8)
    out = [{"events": len(r.history.events), "token": bool(r.next_page_token)}]
    while r.next_page_token:
        r = get(c, wid, wait_new_event=True, timeout=8, next_page_token=r.next_page_token)
        out.append({"events": len(r.history.events), "token": bool(r.next_page_token)})
    return out


@history.probe
def wait_gets_new_event(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    tok = get(c, wid, wait_new_event=True, timeout=8).next_page_token
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
    r = get(c, wid, wait_new_event=True, timeout=8, next_page_token=tok)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token)}


@history.probe
def wait_times_out_with_token(c: Ctx) -> Observation:
    """The caller's deadline ends the wait: an empty page and a token."""
    wid, tq, run = c.new()
    tok = get(c, wid, wait_new_event=True, timeout=8).next_page_token
    r = get(c, wid, wait_new_event=True, timeout=4, next_page_token=tok)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token)}


@history.probe
def wait_then_close(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    tok = get(c, wid, wait_new_event=True, timeout=8).next_page_token
    c.complete(t, cmd_complete("x"))
    r = get(c, wid, wait_new_event=True, timeout=8, next_page_token=tok)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token)}


@history.probe
def no_wait_of_running_has_no_token(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    r = get(c, wid)
    return {"events": c.names(r.history.events), "token": bool(r.next_page_token)}


@history.probe
def skip_archival(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    return c.names(get(c, wid, skip_archival=True).history.events)


@history.probe
def filter_unknown(c: Ctx) -> Observation:
    wid, tq, run = five_batches(c)
    return c.obs(
        "GetWorkflowExecutionHistory",
        execution=exe(wid),
        history_event_filter_type=9,
        pick=lambda r: c.names(r.history.events),
    )


@history.probe
def transient_task_shown_to_sdks(c: Ctx) -> Observation:
    """After a failed task the next attempt is not stored; who sees it depends on the client's name."""
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.call("RespondWorkflowTaskFailed", task_token=t.task_token, failure=app_failure())
    out = {"scheduled, no name": c.names(get(c, wid).history.events)}
    c.poll_wft(tq)
    for who in ("temporal-go", "temporal-python", "temporal-cli", "temporal-ui"):
        md = (("client-name", who), ("client-version", "1.0.0"))
        out[who] = c.names(get(c, wid, metadata=md).history.events)
        out[who + " reverse"] = c.names(
            c.call("GetWorkflowExecutionHistoryReverse", execution=exe(wid), metadata=md).history.events
        )
    out["no name"] = c.names(get(c, wid).history.events)
    return out


@history.probe
def speculative_task_shown_to_sdks(c: Ctx) -> Observation:
    """The same for the task that an update makes."""
    wid, tq, run = c.started(cmd_timer())
    b = c.bg(
        c.obs,
        "UpdateWorkflowExecution",
        workflow_execution=exe(wid),
        timeout=12,
        request={"meta": {"update_id": "u"}, "input": {"name": "u"}},
    )
    c.poll_wft(tq)
    out = {}
    for who in ("temporal-go", "temporal-cli"):
        out[who] = c.names(get(c, wid, metadata=(("client-name", who), ("client-version", "1.0.0"))).history.events)
    out["no name"] = c.names(get(c, wid).history.events)
    c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    b.get()
    return out


@history.probe
def full_hello_with_activity(c: Ctx) -> Observation:
    """Every event of a workflow with one activity, with all attributes."""
    tq2 = c.id("atq")
    wid, tq, run = c.new(input=payloads("in"))
    c.complete(
        c.poll_wft(tq),
        cmd_activity(tq2, input=payloads(1), header={"fields": {"h": payload("x")}}),
        sdk_metadata={"sdk_name": "s", "sdk_version": "1", "core_used_flags": [1, 2], "lang_used_flags": [3]},
        metering_metadata={"nonfirst_local_activity_execution_attempts": 2},
    )
    t = c.poll_act(tq2)
    c.call("RespondActivityTaskCompleted", task_token=t.task_token, result=payloads("r"), identity="probe-worker")
    c.complete(c.poll_wft(tq), cmd_complete("x"))
    return c.full(c.events(wid))
