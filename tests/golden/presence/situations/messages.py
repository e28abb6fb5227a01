"""Queries, updates and resets."""

from typing import Any

from probelib import (
    Background,
    Json,
    Proto,
    RpcFail,
    app_failure,
    cmd_activity,
    cmd_complete,
    cmd_timer,
    exe,
    payloads,
    update_completion,
)
from watch import Watch

from situations import EVERYTHING, HEADER, SITUATIONS, situation, sticky


def ask(s: Watch, wid: str, **kw: Any) -> Proto:
    return s.call("QueryWorkflow", **Json(dict(execution=exe(wid), query={"query_type": "q"}), **kw))


def answer_query(s: Watch, t: Proto, **kw: Any) -> None:
    s.call(
        "RespondQueryTaskCompleted",
        **Json(
            dict(task_token=t.task_token, completed_type="QUERY_RESULT_TYPE_ANSWERED", query_result=payloads("a")), **kw
        ),
    )


@situation
def query_of_idle_workflow(s: Watch) -> None:
    wid, tq, run = s.started(cmd_timer())
    answer: Any
    for kw, answer in [
        ({}, {}),
        ({}, {"query_result": {}}),
        ({"query": {"query_type": "q", "query_args": payloads("a"), **HEADER}}, {}),
        ({"query": {"query_type": "q", "query_args": {}, "header": {}}}, {"query_result": None}),
    ]:
        b = s.bg(ask, s, wid, **kw)
        answer_query(s, s.poll_wft(tq), **answer)
        b.get()


@situation
def query_fails(s: Watch) -> None:
    wid, tq, run = s.started(cmd_timer())
    b = s.bg(ask, s, wid)
    answer_query(
        s,
        s.poll_wft(tq),
        completed_type="QUERY_RESULT_TYPE_FAILED",
        query_result=None,
        error_message="no",
        failure=app_failure(),
    )
    try:
        b.get()
    except RpcFail:
        pass


@situation
def query_of_closed_workflow(s: Watch) -> None:
    wid, tq, run = s.closed("complete")
    b = s.bg(ask, s, wid)
    answer_query(s, s.poll_wft(tq))
    b.get()
    ask(s, wid, query_reject_condition="QUERY_REJECT_CONDITION_NOT_OPEN")


@situation
def query_on_sticky_queue(s: Watch) -> None:
    wid, tq, run = s.new()
    name, attributes = sticky(s, tq)
    s.complete(s.poll_wft(tq), cmd_timer(), sticky_attributes=attributes)
    p = s.bg(s.poll_wft, name, sticky_of=tq)
    s.sleep(0.5)
    b = s.bg(ask, s, wid)
    answer_query(s, p.get())
    b.get()


@situation
def query_with_a_workflow_task(s: Watch) -> None:
    wid, tq, run = s.new()
    b = s.bg(ask, s, wid)
    s.sleep(0.7)
    with s.quietly():  # the keys of the queries vary
        t = s.poll_wft(tq)
    for q in t.queries.values():
        s.note("PollWorkflowTaskQueue.queries", q)
    s.complete(
        t,
        cmd_timer(),
        query_results={
            k: {"result_type": "QUERY_RESULT_TYPE_ANSWERED", "answer": payloads("on task")} for k in t.queries
        },
    )
    b.get()


# ---- updates


STAGE = "UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE_"


def update_fields(wid: str, uid: str = "u1", stage: str = "COMPLETED", given: Json | None = None) -> Json:
    return dict(
        workflow_execution=exe(wid),
        wait_policy={"lifecycle_stage": STAGE + stage},
        request={
            "meta": {"update_id": uid, "identity": "probe"},
            "input": given if given is not None else {"name": "upd", "args": payloads("a")},
        },
    )


def update(s: Watch, wid: str, **kw: Any) -> Background:
    return s.bg(s.call, "UpdateWorkflowExecution", timeout=15, **update_fields(wid, **kw))


def poll_update(s: Watch, wid: str, uid: str = "u1", stage: str = "COMPLETED", **kw: Any) -> Proto:
    return s.call(
        "PollWorkflowExecutionUpdate",
        update_ref={"workflow_execution": exe(wid), "update_id": uid},
        wait_policy={"lifecycle_stage": STAGE + stage},
        **kw,
    )


def updated(name: str, given: Json | None = None, on_first: bool = False, **kw: Any) -> None:
    def fn(s: Watch) -> None:
        wid, tq, run = s.new() if on_first else s.started(cmd_timer())
        b = update(s, wid, given=given)
        if on_first:
            s.sleep(0.7)
        s.answer_updates(s.poll_wft(tq), **kw)
        b.get()
        if "reject" not in kw:
            poll_update(s, wid)
        s.tell(wid, run)

    SITUATIONS["update_" + name] = fn


updated("completed")
updated("completed_on_first_task", on_first=True)
updated("with_header", given={"name": "upd", "args": payloads("a"), **HEADER})
updated("with_empty_messages", given={"name": "upd", "args": {}, "header": {}})
updated("with_name_only", given={"name": "upd"})
updated("failed", failure=app_failure())
updated("rejected", reject=app_failure())


@situation
def update_accepted_and_completed_later(s: Watch) -> None:
    wid, tq, run = s.started(cmd_timer())
    b = update(s, wid, stage="ACCEPTED")
    s.answer_updates(s.poll_wft(tq), complete=False)
    b.get()
    s.tell(wid, run)
    poll_update(s, wid, stage="ACCEPTED")
    try:
        poll_update(s, wid, timeout=3)
    except RpcFail:
        pass
    s.signal(wid)
    t = s.poll_wft(tq)
    m, c = update_completion("u1", "late")
    s.complete(t, c, messages=[m])
    poll_update(s, wid)
    s.tell(wid, run)


@situation
def update_with_start(s: Watch) -> None:
    def multi(wid: str, tq: str, **kw: Any) -> Background:
        return s.bg(
            s.call,
            "ExecuteMultiOperation",
            timeout=15,
            operations=[
                {
                    "start_workflow": dict(
                        s.start_fields(
                            wid,
                            tq,
                            workflow_task_timeout="30s",
                            workflow_id_conflict_policy=("WORKFLOW_ID_CONFLICT_POLICY_USE_EXISTING"),
                        ),
                        namespace=s.ns,
                        **kw,
                    )
                },
                {"update_workflow": dict(update_fields(wid), namespace=s.ns)},
            ],
        )

    wid, tq = s.id("wf"), s.id("tq")
    b = multi(wid, tq)
    s.answer_updates(s.poll_wft(tq), cmd_timer())
    b.get()
    multi(wid, tq).get()
    s.tell(wid)


# ---- reset


def reset_to(s: Watch, wid: str, run: str, event_id: int, **kw: Any) -> Any:
    r = s.call(
        "ResetWorkflowExecution",
        workflow_execution=exe(wid, run),
        workflow_task_finish_event_id=event_id,
        request_id=s.id("reset"),
        **kw,
    )
    return s.run_name(r.run_id)


@situation
def reset_of_running(s: Watch) -> None:
    wid, tq, run = s.started(cmd_timer(), cmd_activity(s.id("atq")), **EVERYTHING)
    s.signal(wid, input=payloads("i"))
    s.signal(wid)
    new = reset_to(s, wid, run, 4, reason="r", identity="me")
    s.tell(wid, run, "Terminated")
    s.tell(wid, new, "Running")
    s.poll_wft(tq)


@situation
def reset_of_closed(s: Watch) -> None:
    wid, tq, run = s.started(cmd_timer())
    s.signal(wid)
    s.complete(s.poll_wft(tq), cmd_complete("r"))
    new = reset_to(s, wid, run, 8)
    s.tell(wid, run, "Completed")
    s.tell(wid, new, "Running")
    s.complete(s.poll_wft(tq), cmd_complete())
    s.tell(wid, new)


@situation
def reset_with_activity_pending(s: Watch) -> None:
    wid, tq, run, atq = s.activity()
    s.poll_act(atq)
    s.signal(wid)
    s.complete(s.poll_wft(tq), cmd_timer())
    s.tell(wid, reset_to(s, wid, run, 8, reason="r"))


@situation
def reset_that_reapplies_an_update(s: Watch) -> None:
    wid, tq, run = s.started(cmd_timer())
    b = update(s, wid)
    s.answer_updates(s.poll_wft(tq))
    b.get()
    new = reset_to(s, wid, run, 4, reason="r")
    s.tell(wid, new)
    s.poll_wft(tq)
