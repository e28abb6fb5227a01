"""Queries: direct ones through matching, ones that ride on a workflow task,
rejections and failures."""

from typing import Any

from probelib import Ctx, Group, Json, Observation, Proto, app_failure, cmd_complete, cmd_timer, exe, payload, payloads

group = Group("query", parallel=6)
NO_RUN = "00000000-0000-0000-0000-000000000001"


def ask(c: Ctx, wid: str, run: str = "", timeout: float = 10, **kw: Any) -> Json:
    f: Json = dict(execution=exe(wid, run), query={"query_type": "q"}, timeout=timeout)
    f.update(kw)
    return c.obs("QueryWorkflow", **f)


def answer(c: Ctx, task: Proto, **kw: Any) -> Json:
    f: Json = dict(
        task_token=task.task_token, completed_type="QUERY_RESULT_TYPE_ANSWERED", query_result=payloads("answer")
    )
    f.update(kw)
    return c.err("RespondQueryTaskCompleted", **f)


for _n, _kw in [
    ("execution_missing", dict(execution=None)),
    ("workflow_id_missing", dict(execution={})),
    ("query_missing", dict(query=None)),
    ("query_type_missing", dict(query={})),
    ("workflow_unknown", dict(execution={"workflow_id": "probe-nope"})),
    ("workflow_unknown_with_run", dict(execution={"workflow_id": "probe-nope", "run_id": NO_RUN})),
    ("run_id_malformed", dict(execution={"workflow_id": "probe-nope", "run_id": "abc"})),
    ("workflow_id_1001", dict(execution={"workflow_id": "x" * 1001})),
]:
    group.add(_n, lambda c, kw=_kw: ask(c, "probe-nope", **kw))


@group.probe
def query_type_missing_on_real_workflow(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    return ask(c, wid, query={}, timeout=4)


@group.probe
def query_type_1001(c: Ctx) -> Observation:
    c.may_time_out = True
    wid, tq, run = c.started(cmd_timer())
    o = ask(c, wid, query={"query_type": "x" * 1001}, timeout=4)
    return {"code": o.get("code")}


@group.probe
def direct_on_idle_workflow(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    b = c.bg(
        ask,
        c,
        wid,
        query={"query_type": "my-query", "query_args": payloads("arg", 2), "header": {"fields": {"h": payload("x")}}},
    )
    t = c.poll_wft(tq)
    out = {"task": c.n.msg(t, drop=("history",)), "events": c.names(t.history.events), "respond": answer(c, t)}
    out["answer"] = b.get()
    out["history"] = c.history(wid)
    return out


@group.probe
def direct_on_closed_workflow(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    b = c.bg(ask, c, wid)
    t = c.poll_wft(tq)
    return {
        "events": c.names(t.history.events),
        "previous": t.previous_started_event_id,
        "started": t.started_event_id,
        "respond": answer(c, t),
        "answer": b.get(),
    }


@group.probe
def by_run_id_of_old_run(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    c.start(wid, c.id("other"))
    b = c.bg(ask, c, wid, run)
    t = c.poll_wft(tq)
    answer(c, t)
    return {"run": c.norm(t.workflow_execution), "answer": b.get()}


@group.probe
def failed_with_message(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    b = c.bg(ask, c, wid)
    t = c.poll_wft(tq)
    r = answer(c, t, completed_type="QUERY_RESULT_TYPE_FAILED", query_result=None, error_message="unknown query type")
    return {"respond": r, "answer": b.get()}


@group.probe
def failed_with_failure(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    b = c.bg(ask, c, wid)
    t = c.poll_wft(tq)
    r = answer(
        c,
        t,
        completed_type="QUERY_RESULT_TYPE_FAILED",
        query_result=None,
        error_message="no such query",
        failure=app_failure("no such query", "QueryNotFound"),
    )
    return {"respond": r, "answer": b.get()}


@group.probe
def answered_without_result(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    b = c.bg(ask, c, wid)
    t = c.poll_wft(tq)
    return {"respond": answer(c, t, query_result=None), "answer": b.get()}


def respond_bad(name: str, **kw: Any) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.started(cmd_timer())
        b = c.bg(ask, c, wid, timeout=6)
        t = c.poll_wft(tq)
        r = answer(c, t, **kw)
        answer(c, t)
        return {"respond": r, "answer": b.get()}

    group.add("respond_" + name, fn)


respond_bad("both_result_and_error", error_message="also")
respond_bad("failed_without_message", completed_type="QUERY_RESULT_TYPE_FAILED", query_result=None)


@group.probe
def respond_result_over_2_mib(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    b = c.bg(ask, c, wid, timeout=6)
    t = c.poll_wft(tq)
    r = answer(c, t, query_result={"payloads": [payload(b"x" * 2097153, "binary/plain")]})
    return {"respond": r, "answer": b.get()}


@group.probe
def respond_twice(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    b = c.bg(ask, c, wid)
    t = c.poll_wft(tq)
    first = answer(c, t)
    b.get()
    return [first, answer(c, t)]


@group.probe
def respond_garbage_token(c: Ctx) -> Observation:
    return c.err("RespondQueryTaskCompleted", task_token=b"garbage", completed_type="QUERY_RESULT_TYPE_ANSWERED")


@group.probe
def respond_with_workflow_task_token(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    return c.err("RespondQueryTaskCompleted", task_token=t.task_token, completed_type="QUERY_RESULT_TYPE_ANSWERED")


@group.probe
def complete_workflow_task_with_query_token(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    b = c.bg(ask, c, wid)
    t = c.poll_wft(tq)
    o = c.complete_obs(t, cmd_complete("x"))
    answer(c, t)
    b.get()
    return o


@group.probe
def fail_workflow_task_with_query_token(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    b = c.bg(ask, c, wid)
    t = c.poll_wft(tq)
    o = c.err("RespondWorkflowTaskFailed", task_token=t.task_token, failure=app_failure())
    answer(c, t)
    b.get()
    return o


REJECT = ["NONE", "NOT_OPEN", "NOT_COMPLETED_CLEANLY"]
for _how in ("running", "complete", "fail", "terminate"):
    for _rc in REJECT:

        def _reject(c: Ctx, how: str = _how, rc: str = _rc) -> Observation:
            if how == "running":
                wid, tq, run = c.started(cmd_timer())
            elif how == "terminate":
                wid, tq, run = c.started(cmd_timer())
                c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
            else:
                wid, tq, run = c.closed(how)
            b = c.bg(ask, c, wid, query_reject_condition="QUERY_REJECT_CONDITION_" + rc)
            c.work_while(b, tq, lambda t: answer(c, t))
            return b.get()

        group.add(f"reject_{_rc.lower()}__{_how}", _reject)


@group.probe
def reject_condition_unknown(c: Ctx) -> Observation:
    wid, tq, run = c.closed("complete")
    b = c.bg(ask, c, wid, query_reject_condition=9, timeout=5)
    c.work_while(b, tq, lambda t: answer(c, t))
    return b.get()


@group.probe
def no_poller_ever(c: Ctx) -> Observation:
    """The first task was eager, so no poller was ever seen on the queue."""
    wid, tq = c.id("wf"), c.id("tq")
    r = c.call("StartWorkflowExecution", **c.start_fields(wid, tq, request_eager_execution=True))
    c.complete(r.eager_workflow_task, cmd_timer())
    return ask(c, wid, timeout=7)


@group.probe
def before_first_task_completes_rides_on_it(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b = c.bg(ask, c, wid, query={"query_type": "q1", "query_args": payloads("a")})
    c.settle(0.5)
    t = c.poll_wft(tq)
    qs = {k: c.norm(v) for k, v in t.queries.items()}
    r = c.complete_obs(
        t,
        cmd_timer(),
        query_results={
            k: {"result_type": "QUERY_RESULT_TYPE_ANSWERED", "answer": payloads("on task")} for k in t.queries
        },
    )
    return {
        "queries": sorted(qs.values(), key=str),
        "direct": t.HasField("query"),
        "complete": r,
        "answer": b.get(),
        "history": c.history(wid),
    }


@group.probe
def buffered_answered_with_failure(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b = c.bg(ask, c, wid)
    c.settle(0.5)
    t = c.poll_wft(tq)
    c.complete(
        t,
        cmd_timer(),
        query_results={
            k: {"result_type": "QUERY_RESULT_TYPE_FAILED", "error_message": "nope", "failure": app_failure("nope")}
            for k in t.queries
        },
    )
    return b.get()


@group.probe
def buffered_not_answered_becomes_direct(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b = c.bg(ask, c, wid)
    c.settle(0.5)
    t = c.poll_wft(tq)
    c.complete(t, cmd_timer())
    t2 = c.poll_wft(tq)
    direct = t2.HasField("query")
    answer(c, t2)
    return {"on_task": len(t.queries), "direct": direct, "answer": b.get()}


@group.probe
def buffered_answer_for_unknown_query(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    return c.complete_obs(
        t,
        cmd_timer(),
        query_results={"no-such": {"result_type": "QUERY_RESULT_TYPE_ANSWERED", "answer": payloads("x")}},
    )


@group.probe
def buffered_and_workflow_completes(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b = c.bg(ask, c, wid)
    c.settle(0.5)
    t = c.poll_wft(tq)
    c.complete(
        t,
        cmd_complete("x"),
        query_results={k: {"result_type": "QUERY_RESULT_TYPE_ANSWERED", "answer": payloads("last")} for k in t.queries},
    )
    return b.get()


@group.probe
def second_buffered_is_refused(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    b = c.bg(ask, c, wid, timeout=6)
    c.settle(0.5)
    o = ask(c, wid, timeout=3)
    t = c.poll_wft(tq)
    c.complete(
        t,
        cmd_timer(),
        query_results={k: {"result_type": "QUERY_RESULT_TYPE_ANSWERED", "answer": payloads("x")} for k in t.queries},
    )
    return {"second": o, "first": b.get()}


@group.probe
def during_started_task_waits_for_the_next(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    b = c.bg(ask, c, wid)
    c.settle(0.5)
    c.complete(t, cmd_timer())
    t2 = c.poll_wft(tq)
    direct = t2.HasField("query")
    answer(c, t2)
    return {"direct": direct, "answer": b.get(), "history": c.history(wid)}


@group.probe
def after_three_failed_tasks_not_ready(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    for _ in range(3):
        t = c.poll_wft(tq)
        c.call("RespondWorkflowTaskFailed", task_token=t.task_token, failure=app_failure())
    return ask(c, wid, timeout=4)


@group.probe
def terminated_before_first_task(c: Ctx) -> Observation:
    wid, tq, run = c.closed("terminate")
    b = c.bg(ask, c, wid, timeout=4)
    return b.get()


@group.probe
def worker_is_gone(c: Ctx) -> Observation:
    """A poller was seen a moment ago but none is there now: the caller's deadline ends it."""
    c.may_time_out = True
    wid, tq, run = c.started(cmd_timer())
    o = ask(c, wid, timeout=3)
    return {"code": o.get("code")}


@group.probe
def on_sticky_queue_has_only_new_events(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    sticky = c.id("sticky")
    c.complete(
        c.poll_wft(tq),
        cmd_timer(),
        sticky_attributes={
            "worker_task_queue": {"name": sticky, "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": tq},
            "schedule_to_start_timeout": "10s",
        },
    )
    poll = c.bg(c.poll_wft, sticky, sticky_of=tq, timeout=8)
    c.settle(0.5)
    b = c.bg(ask, c, wid)
    t = poll.get()
    r = answer(c, t)
    return {
        "events": c.names(t.history.events),
        "previous": t.previous_started_event_id,
        "respond": r,
        "answer": b.get(),
    }


group.message_matters("failed_with_message", "no_poller_ever")
