"""ExecuteMultiOperation."""

from collections.abc import Callable
from typing import Any

from probelib import Ctx, Json, Observation, Proto, app_failure, cmd_complete, exe, payload

from groups.update import NO_RUN, answer_all, fields, idle, multi, send, work

R = "WORKFLOW_ID_REUSE_POLICY_"
T = "WORKFLOW_ID_CONFLICT_POLICY_"


def ops(
    c: Ctx,
    wid: str,
    tq: str,
    start: Json | None = None,
    upd: Json | None = None,
    uid: str = "u1",
    stage: str = "COMPLETED",
) -> list[Any]:
    s = c.start_fields(wid, tq)
    s["namespace"] = c.ns
    s.update(start or {})
    u = fields(wid, "", uid, stage)
    u["namespace"] = c.ns
    u.update(upd or {})
    return [{"start_workflow": s}, {"update_workflow": u}]


def run_multi(c: Ctx, operations: list[Json], timeout: float = 10) -> Json:
    def pick(r: Proto) -> Proto:
        for x in r.responses:
            if x.HasField("start_workflow"):
                c.run_name(x.start_workflow.run_id)
        return r

    return c.obs("ExecuteMultiOperation", operations=operations, timeout=timeout, pick=pick)


def bad_ops(name: str, make: Callable[..., Any]) -> None:
    multi.add(name, lambda c: run_multi(c, make(c, c.id("wf"), c.id("tq")), timeout=4))


bad_ops("no_operations", lambda c, w, q: [])
bad_ops("one_operation_start", lambda c, w, q: ops(c, w, q)[:1])
bad_ops("one_operation_update", lambda c, w, q: ops(c, w, q)[1:])
bad_ops("wrong_order", lambda c, w, q: ops(c, w, q)[::-1])
bad_ops("two_starts", lambda c, w, q: ops(c, w, q)[:1] * 2)
bad_ops("two_updates", lambda c, w, q: ops(c, w, q)[1:] * 2)
bad_ops("three_operations", lambda c, w, q: ops(c, w, q) + ops(c, w, q)[1:])
bad_ops("empty_operation", lambda c, w, q: [{}, {}])
bad_ops("start_then_empty", lambda c, w, q: ops(c, w, q)[:1] + [{}])
bad_ops("other_workflow_id", lambda c, w, q: ops(c, w, q, upd={"workflow_execution": exe("other")}))
bad_ops("update_with_run_id", lambda c, w, q: ops(c, w, q, upd={"workflow_execution": exe(w, NO_RUN)}))
bad_ops("update_with_first_run_id", lambda c, w, q: ops(c, w, q, upd={"first_execution_run_id": NO_RUN}))
bad_ops("start_with_cron", lambda c, w, q: ops(c, w, q, start={"cron_schedule": "* * * * *"}))
bad_ops("start_eager", lambda c, w, q: ops(c, w, q, start={"request_eager_execution": True}))
bad_ops("start_with_delay", lambda c, w, q: ops(c, w, q, start={"workflow_start_delay": "5s"}))
bad_ops("start_without_type", lambda c, w, q: ops(c, w, q, start={"workflow_type": None}))
bad_ops("start_without_queue", lambda c, w, q: ops(c, w, q, start={"task_queue": None}))
bad_ops("start_without_workflow_id", lambda c, w, q: ops(c, w, q, start={"workflow_id": None}))
bad_ops("start_bad_retry", lambda c, w, q: ops(c, w, q, start={"retry_policy": {"backoff_coefficient": 0.5}}))
bad_ops(
    "start_bad_search_attribute",
    lambda c, w, q: ops(c, w, q, start={"search_attributes": {"indexed_fields": {"Nope": payload("x")}}}),
)
bad_ops("update_without_request", lambda c, w, q: ops(c, w, q, upd={"request": None}))
bad_ops("update_without_name", lambda c, w, q: ops(c, w, q, upd={"request": {"meta": {"update_id": "u"}, "input": {}}}))
bad_ops("update_without_execution", lambda c, w, q: ops(c, w, q, upd={"workflow_execution": None}))
bad_ops(
    "update_id_1001",
    lambda c, w, q: ops(c, w, q, upd={"request": {"meta": {"update_id": "x" * 1001}, "input": {"name": "u"}}}),
)
bad_ops("update_stage_admitted", lambda c, w, q: ops(c, w, q, stage="ADMITTED"))
bad_ops(
    "update_stage_unspecified_and_bad_start",
    lambda c, w, q: ops(c, w, q, start={"workflow_type": None}, stage="UNSPECIFIED"),
)
bad_ops("other_namespace_in_start", lambda c, w, q: ops(c, w, q, start={"namespace": "probe-nope"}))
bad_ops("other_namespace_in_update", lambda c, w, q: ops(c, w, q, upd={"namespace": "probe-nope"}))
bad_ops("both_bad", lambda c, w, q: ops(c, w, q, start={"workflow_type": None}, upd={"request": None}))


@multi.probe
def namespaces_only_outside(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    b = c.bg(run_multi, c, ops(c, wid, tq, start={"namespace": None}, upd={"namespace": None}))
    c.work_while(b, tq, lambda t: answer_all(c, t))
    return b.get()


@multi.probe
def new_workflow(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    b = c.bg(run_multi, c, ops(c, wid, tq))
    t, o = work(c, tq)
    return {
        "task": {"events": c.names(t.history.events), "messages": len(t.messages)},
        "answer": b.get(),
        "history": c.history(wid),
    }


@multi.probe
def new_workflow_accepted_only(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    b = c.bg(run_multi, c, ops(c, wid, tq, stage="ACCEPTED"))
    work(c, tq, complete=False)
    return b.get()


@multi.probe
def new_workflow_rejected(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    b = c.bg(run_multi, c, ops(c, wid, tq))
    work(c, tq, reject=app_failure("not now"))
    return {"answer": b.get(), "history": c.history(wid), "status": c.status(wid)}


@multi.probe
def new_workflow_completes_without_answer(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    b = c.bg(run_multi, c, ops(c, wid, tq), timeout=12)
    t = c.poll_wft(tq)
    c.complete(t, cmd_complete("x"))
    # The server tries once more, with a new run.
    c.work_while(b, tq, lambda t: c.complete(t, cmd_complete("x")))
    return {"answer": b.get()}


def running(name: str, conflict: str) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = idle(c)
        b = c.bg(run_multi, c, ops(c, wid, tq, start={"workflow_id_conflict_policy": T + conflict}), timeout=15)
        c.work_while(b, tq, lambda t: answer_all(c, t))
        return {"answer": b.get(), "old_status": c.status(wid, run)}

    multi.add("running__" + name, fn)


running("unspecified", "UNSPECIFIED")
running("fail", "FAIL")
running("use_existing", "USE_EXISTING")
running("terminate_existing", "TERMINATE_EXISTING")


def closed(how: str, reuse: str, conflict: str = "USE_EXISTING") -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.closed(how)
        b = c.bg(
            run_multi,
            c,
            ops(c, wid, tq, start={"workflow_id_conflict_policy": T + conflict, "workflow_id_reuse_policy": R + reuse}),
            timeout=15,
        )
        c.work_while(b, tq, lambda t: answer_all(c, t))
        return {"answer": b.get()}

    multi.add(f"closed_{how}__{reuse.lower()}__{conflict.lower()}", fn)


closed("complete", "ALLOW_DUPLICATE")
closed("complete", "REJECT_DUPLICATE")
closed("complete", "ALLOW_DUPLICATE_FAILED_ONLY")
closed("fail", "ALLOW_DUPLICATE_FAILED_ONLY")
closed("fail", "REJECT_DUPLICATE", "FAIL")


@multi.probe
def same_request_again_after_completion(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    o = ops(c, wid, tq)
    b = c.bg(run_multi, c, o)
    work(c, tq)
    first = b.get()
    return {"first": first, "again": run_multi(c, o)}


@multi.probe
def same_update_id_on_running(c: Ctx) -> Observation:
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    work(c, tq)
    b.get()
    return run_multi(c, ops(c, wid, tq, start={"workflow_id_conflict_policy": T + "USE_EXISTING"}), timeout=6)


@multi.probe
def same_update_id_on_closed(c: Ctx) -> Observation:
    """The update completed on a run that is closed now."""
    wid, tq, run = idle(c)
    b = c.bg(send, c, wid)
    work(c, tq, cmd_complete("x"))
    b.get()
    b = c.bg(run_multi, c, ops(c, wid, tq, start={"workflow_id_conflict_policy": T + "USE_EXISTING"}), timeout=6)
    c.work_while(b, tq, lambda t: answer_all(c, t))
    return b.get()
