"""Updates from their validation to their outcome."""

from typing import Any

from probelib import (
    Ctx,
    Json,
    Observation,
    app_failure,
    cmd,
    cmd_activity,
    cmd_complete,
    cmd_timer,
    exe,
    update_completion,
    update_response_messages,
)

from groups.update import NO_RUN, STAGE, admitted, idle, poll, send, update, work

for _n, _kw in [
    ("execution_missing", dict(workflow_execution=None)),
    ("workflow_id_missing", dict(workflow_execution={})),
    ("workflow_unknown", {}),
    ("workflow_unknown_with_run", dict(workflow_execution=exe("probe-nope", NO_RUN))),
    ("run_id_malformed", dict(workflow_execution=exe("probe-nope", "abc"))),
    ("request_missing", dict(request=None)),
    ("request_empty", dict(request={})),
    ("meta_missing", dict(request={"input": {"name": "u"}})),
    ("input_missing", dict(request={"meta": {"update_id": "u"}})),
    ("name_missing", dict(request={"meta": {"update_id": "u"}, "input": {}})),
    ("update_id_1001", dict(request={"meta": {"update_id": "x" * 1001}, "input": {"name": "u"}})),
    ("name_1001", dict(request={"meta": {"update_id": "u"}, "input": {"name": "x" * 1001}})),
    ("identity_1001", dict(request={"meta": {"update_id": "u", "identity": "x" * 1001}, "input": {"name": "u"}})),
    ("stage_unknown", dict(wait_policy={"lifecycle_stage": 9})),
    ("stage_admitted", dict(wait_policy={"lifecycle_stage": STAGE + "ADMITTED"})),
    ("first_run_malformed", dict(first_execution_run_id="abc")),
]:
    update.add("unknown_workflow__" + _n, lambda c, kw=_kw: send(c, "probe-nope", timeout=4, **kw))


@update.probe
def stage_admitted_is_refused(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    return [send(c, wid, stage="ADMITTED", timeout=4), c.history(wid)]


@update.probe
def first_run_of_other_chain(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    return send(c, wid, first_execution_run_id=NO_RUN, timeout=4)


@update.probe
def name_missing_on_real_workflow(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    return send(c, wid, request={"meta": {"update_id": "u"}, "input": {}}, timeout=4)


# ---- the usual ways


@update.probe
def accepted_and_completed(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    t, o = work(c, tq)
    return {
        "messages": c.norm(list(t.messages)),
        "task": {
            "attempt": t.attempt,
            "previous": t.previous_started_event_id,
            "started": t.started_event_id,
            "events": c.names(t.history.events),
        },
        "complete": o,
        "answer": b.get(),
        "history": c.full(c.events(wid)[5:]),
    }


@update.probe
def completed_with_failure(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    t, o = work(c, tq, failure=app_failure("update failed"))
    return {"answer": b.get(), "history": c.history(wid)}


def rejection(name: str, shipped: Any, **kw: Any) -> None:
    """A rejection leaves no event behind, unless the speculative task carried
    events that the worker had not seen and the worker can't do without them."""

    def fn(c: Ctx) -> Observation:
        wid, tq, run = idle(c)
        if shipped:
            # A second task, so that the rejected one carries no new events.
            c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
            c.complete(c.poll_wft(tq))
        b = c.bg(send, c, wid)
        t = c.poll_wft(tq)
        msgs, cmds = update_response_messages(t, reject=app_failure("not now", "Rejected"))
        o = c.complete_obs(t, *cmds, messages=msgs, **kw)
        return {"complete": o, "answer": b.get(), "history": c.history(wid)}

    update.add("rejected_" + name, fn)


DISCARD: Json = {"capabilities": {"discard_speculative_workflow_task_with_events": True}}
rejection("events_unseen", False)
rejection("events_unseen_discard_capability", False, **DISCARD)
rejection("nothing_unseen", True)
rejection("nothing_unseen_discard_capability", True, **DISCARD)


@update.probe
def rejected_then_same_id_again(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    work(c, tq, reject=app_failure("not now"))
    b.get()
    b2 = c.bg(send, c, wid)
    work(c, tq)
    return b2.get()


@update.probe
def rejected_poll_afterwards(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    work(c, tq, reject=app_failure("not now"))
    b.get()
    return poll(c, wid, stage="COMPLETED", timeout=4)


@update.probe
def accepted_first_completed_later(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid, stage="ACCEPTED")
    t, o = work(c, tq, complete=False)
    first = b.get()
    p0 = poll(c, wid)
    p1 = poll(c, wid, stage="ACCEPTED")
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="go")
    t2 = c.poll_wft(tq)
    m, cc = update_completion("u1", "late")
    o2 = c.complete_obs(t2, cc, messages=[m])
    return {
        "first": first,
        "poll_no_policy": p0,
        "poll_accepted": p1,
        "complete": o2,
        "poll_completed": poll(c, wid, stage="COMPLETED"),
        "history": c.history(wid),
    }


@update.probe
def waiting_for_accepted_gets_completed(c: Ctx) -> Observation:
    """One task that accepts and completes: the waiter for ACCEPTED sees COMPLETED."""
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid, stage="ACCEPTED")
    work(c, tq)
    return b.get()


@update.probe
def stage_unspecified(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid, wait_policy={})
    work(c, tq)
    return b.get()


@update.probe
def wait_policy_missing(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid, wait_policy=None)
    work(c, tq)
    return b.get()


@update.probe
def update_id_missing_is_made_up(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid, uid="")
    work(c, tq)
    return b.get()


@update.probe
def rides_on_first_task(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b = c.bg(send, c, wid)
    admitted(c, wid, "u1")
    t, o = work(c, tq)
    return {"events": c.names(t.history.events), "answer": b.get(), "history": c.history(wid)}


@update.probe
def during_started_task_comes_next(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    b = c.bg(send, c, wid)
    admitted(c, wid, "u1")
    c.complete(t, cmd_timer())
    t2, o = work(c, tq)
    return {"first_had": len(t.messages), "second_had": len(t2.messages), "answer": b.get(), "history": c.history(wid)}


@update.probe
def inline_next_task_carries_it(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    b = c.bg(send, c, wid)
    admitted(c, wid, "u1")
    r = c.complete(t, cmd_timer(), return_new_workflow_task=True)
    t2 = r.workflow_task
    msgs, cmds = update_response_messages(t2)
    c.complete(t2, *cmds, messages=msgs)
    return {"messages": len(t2.messages), "answer": b.get(), "history": c.history(wid)}


@update.probe
def two_at_once(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b1, b2 = c.bg(send, c, wid, uid="u1"), c.bg(send, c, wid, uid="u2")
    admitted(c, wid, "u1", "u2")
    t, o = work(c, tq)
    return {"messages": len(t.messages), "answers": [b1.get(), b2.get()], "history": c.history(wid)}


@update.probe
def with_activity_between(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    atq = c.id("atq")
    b = c.bg(send, c, wid)
    t = c.poll_wft(tq)
    msgs, cmds = update_response_messages(t, complete=False)
    c.complete(t, *cmds, cmd_activity(atq), messages=msgs)
    a = c.poll_act(atq)
    c.call("RespondActivityTaskCompleted", task_token=a.task_token)
    t2 = c.poll_wft(tq)
    m, cc = update_completion("u1", "late")
    c.complete(t2, cc, messages=[m])
    return {"answer": b.get(), "history": c.history(wid)}


# ---- same id


@update.probe
def same_id_after_completion(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    work(c, tq)
    b.get()
    n = len(c.events(wid))
    return {
        "again": send(c, wid),
        "other_args": send(c, wid, request={"meta": {"update_id": "u1"}, "input": {"name": "other"}}),
        "events_added": len(c.events(wid)) - n,
    }


@update.probe
def same_id_while_running(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b1 = c.bg(send, c, wid)
    admitted(c, wid, "u1")
    b2 = c.bg(send, c, wid)
    c.settle(0.4)
    t, o = work(c, tq)
    return {"messages": len(t.messages), "same": b1.get() == b2.get()}


@update.probe
def same_id_after_workflow_closed(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    work(c, tq, cmd_complete("done"))
    b.get()
    return {"again": send(c, wid), "poll": poll(c, wid, stage="COMPLETED"), "new_id": send(c, wid, uid="u2")}


# ---- no answer, or the workflow ends


@update.probe
def worker_does_not_answer(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    t = c.poll_wft(tq)
    o = c.complete_obs(t)
    return {"complete": o, "answer": b.get(), "history": c.history(wid)}


@update.probe
def workflow_completes_without_answering(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    t = c.poll_wft(tq)
    o = c.complete_obs(t, cmd_complete("done"))
    return {"complete": o, "answer": b.get(), "history": c.history(wid)}


@update.probe
def accepted_and_workflow_completes(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    t = c.poll_wft(tq)
    msgs, cmds = update_response_messages(t, complete=False)
    o = c.complete_obs(t, *cmds, cmd_complete("done"), messages=msgs)
    return {"complete": o, "answer": b.get(), "history": c.history(wid)}


@update.probe
def completed_and_workflow_completes(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    t, o = work(c, tq, cmd_complete("done"))
    return {"complete": o, "answer": b.get(), "history": c.history(wid)}


@update.probe
def admitted_and_workflow_terminated(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b = c.bg(send, c, wid)
    admitted(c, wid, "u1")
    c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    return {"answer": b.get()}


@update.probe
def accepted_and_workflow_terminated(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    t = c.poll_wft(tq)
    msgs, cmds = update_response_messages(t, complete=False)
    c.complete(t, *cmds, messages=msgs)
    c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    return {"answer": b.get(), "poll": poll(c, wid, stage="COMPLETED", timeout=5)}


@update.probe
def workflow_continues_as_new_meanwhile(c: Ctx) -> Observation:
    """The update came while a task was started; that task continues as new."""
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    b = c.bg(send, c, wid, timeout=8)
    admitted(c, wid, "u1")
    o = c.complete_obs(
        t, cmd("CONTINUE_AS_NEW_WORKFLOW_EXECUTION", workflow_type={"name": "probe-type"}, task_queue={"name": tq})
    )
    return {"complete": o, "answer": b.get(), "old": c.history(wid, run)}


for _how in ("complete", "fail", "terminate"):
    update.add("on_workflow_closed_by_" + _how, lambda c, how=_how: send(c, c.closed(how)[0], timeout=4))


@update.probe
def task_fails_then_update_is_redelivered(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid, timeout=15)
    t = c.poll_wft(tq)
    c.call("RespondWorkflowTaskFailed", task_token=t.task_token, failure=app_failure())
    t2, o = work(c, tq)
    return {
        "messages": [len(t.messages), len(t2.messages)],
        "attempts": [t.attempt, t2.attempt],
        "answer": b.get(),
        "history": c.history(wid),
    }


@update.probe
def speculative_task_dies_with_signal(c: Ctx) -> Observation:
    """A signal turns the speculative task into an ordinary one."""
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    admitted(c, wid, "u1")
    before = c.history(wid)
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
    after = c.history(wid)
    t, o = work(c, tq)
    b.get()
    return {"before": before, "after": after, "history": c.history(wid)}


@update.probe
def no_worker_gives_stage_at_deadline(c: Ctx) -> Observation:
    """Nobody accepts it: the deadline of the caller passes."""
    c.may_time_out = True
    wid, tq, run = idle(c)
    o = send(c, wid, timeout=3)
    return {"code": o.get("code"), "ok": o.get("ok")}


@update.probe
def in_flight_limit(c: Ctx) -> Observation:
    c.may_time_out = True
    wid, tq, run = c.new()
    bs = [c.bg(send, c, wid, uid=f"u{i:02}", timeout=20) for i in range(10)]
    admitted(c, wid, *(f"u{i:02}" for i in range(10)))
    o = send(c, wid, uid="one-too-many", timeout=5)
    c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    return {
        "over": o,
        "ten_were_let_in": not any(b.done() and b.value and b.value.get("code") == "RESOURCE_EXHAUSTED" for b in bs),
    }


@update.probe
def ten_in_flight_ride_on_one_task(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    bs = [c.bg(send, c, wid, uid=f"u{i:02}", timeout=20) for i in range(10)]
    admitted(c, wid, *(f"u{i:02}" for i in range(10)))
    t, _ = work(c, tq)
    return {"messages": len(t.messages), "all_ok": all("ok" in b.get() for b in bs), "history": c.history(wid)}
