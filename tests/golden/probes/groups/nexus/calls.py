"""Starts and cancels operations."""

from typing import Any

from probelib import Ctx, Json, Observation, Proto, RpcFail, app_failure, cmd, cmd_complete, cmd_fail, payload

from groups.nexus import X1001, operations, worker_target


def endpoint(c: Ctx, tq: str) -> Any:
    """An endpoint whose tasks go to `tq`, known to the whole server."""
    e = c.call("CreateNexusEndpoint", spec={"name": c.id("endpoint"), "target": worker_target(c, tq)}).endpoint
    c.n.name(e.id, "endpoint-id")
    c.later("DeleteNexusEndpoint", id=e.id, version=e.version)
    return e


def op(e: Any, **kw: Any) -> Json:
    a: Json = dict(
        endpoint=e if isinstance(e, str) else e.spec.name,
        service="my-service",
        operation="my-operation",
        input=payload("in"),
    )
    a.update(kw)
    return cmd("SCHEDULE_NEXUS_OPERATION", **a)


def scheduled(c: Ctx, e: Any, *more: Json, **kw: Any) -> tuple[str, str, str]:
    """A workflow that has scheduled an operation; waits until the registry
    entry has reached the server's cache."""
    wid, tq, run = c.new()
    while True:
        t = c.poll_wft(tq)
        try:
            c.complete(t, op(e, **kw), *more)
            return wid, tq, run
        except RpcFail as x:
            if "not found" not in x.message:
                raise
            # The failed try has left events: begin anew.
            c.call("TerminateWorkflowExecution", workflow_execution={"workflow_id": wid})
            c.sleep(0.3)
            wid, tq, run = c.new()


def sync(value: Any) -> Json:
    return {"start_operation": {"sync_success": {"payload": payload(value)}}}


def answer(c: Ctx, t: Proto, response: Json) -> Json:
    return c.obs("RespondNexusTaskCompleted", task_token=t.task_token, identity="nexus-worker", response=response)


def handler_error(c: Ctx, t: Proto, kind: str, **kw: Any) -> Json:
    return c.obs(
        "RespondNexusTaskFailed",
        task_token=t.task_token,
        identity="nexus-worker",
        error={"error_type": kind, "failure": {"message": "handler says no"}, **kw},
    )


def shown_task(c: Ctx, t: Proto) -> Json:
    r = t.request
    s = r.start_operation
    return {
        "headers": sorted({k.lower() for k in r.header} - {"user-agent"}),
        "service": s.service,
        "operation": s.operation,
        "input": c.norm(s.payload),
        "callback": bool(s.callback),
        "request_id": bool(s.request_id),
        "links": [sorted(f.name for f, _ in link.ListFields()) for link in s.links],
        "endpoint": c.norm(r.endpoint),
    }


def setup(c: Ctx) -> tuple[Any, Any]:
    ntq = c.id("ntq")
    e = endpoint(c, ntq)
    return e, ntq


@operations.probe
def sync_success(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e, nexus_header={"My-Header": "v"})
    t = c.poll_nexus(ntq)
    task = shown_task(c, t)
    o = answer(c, t, sync("result"))
    c.wait_event(wid, "NexusOperationCompleted")
    return {
        "task": task,
        "answer": o,
        "events": c.full(c.events(wid)[4:], drop=("request_id",)),
        "again": answer(c, t, sync("twice")),
    }


@operations.probe
def describe_while_pending(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e, schedule_to_close_timeout="100s")
    c.poll_nexus(ntq)
    return [c.n.msg(p, drop=("last_attempt_complete_time",)) for p in c.describe(wid).pending_nexus_operations]


@operations.probe
def async_started(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    t = c.poll_nexus(ntq)
    o = answer(c, t, {"start_operation": {"async_success": {"operation_token": "op-token"}}})
    c.wait_event(wid, "NexusOperationStarted")
    return {
        "answer": o,
        "event": c.n.msg(c.events(wid)[5].nexus_operation_started_event_attributes, drop=("request_id",)),
        "history": c.history(wid),
        "pending": [c.n.msg(p, drop=("last_attempt_complete_time",)) for p in c.describe(wid).pending_nexus_operations],
    }


@operations.probe
def async_completed_by_workflow(c: Ctx) -> Observation:
    """The handler starts a workflow with the callback; its result completes the operation."""
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    t = c.poll_nexus(ntq)
    s = t.request.start_operation
    kid, ktq = c.id("handler-wf"), c.id("handler-tq")
    c.start(
        kid,
        ktq,
        request_id=s.request_id,
        completion_callbacks=[{"nexus": {"url": s.callback, "header": dict(s.callback_header)}}],
    )
    answer(c, t, {"start_operation": {"async_success": {"operation_token": "op-token"}}})
    c.wait_event(wid, "NexusOperationStarted")
    c.complete(c.poll_wft(ktq), cmd_complete("handled"))
    c.wait_event(wid, "NexusOperationCompleted")
    c.until(lambda: all(x.state == 5 for x in c.describe(kid).callbacks), every=0.2)
    return {
        "event": c.last(wid, "NexusOperationCompleted"),
        "callbacks": [
            {"state": int(x.state), "trigger": bool(x.trigger.HasField("workflow_closed"))}
            for x in c.describe(kid).callbacks
        ],
    }


@operations.probe
def async_failed_by_workflow(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    t = c.poll_nexus(ntq)
    s = t.request.start_operation
    kid, ktq = c.id("handler-wf"), c.id("handler-tq")
    c.start(kid, ktq, completion_callbacks=[{"nexus": {"url": s.callback, "header": dict(s.callback_header)}}])
    answer(c, t, {"start_operation": {"async_success": {"operation_token": "op-token"}}})
    c.complete(c.poll_wft(ktq), cmd_fail("handler failed"))
    c.wait_event(wid, "NexusOperationFailed")
    return c.last(wid, "NexusOperationFailed")


@operations.probe
def async_workflow_terminated(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    t = c.poll_nexus(ntq)
    s = t.request.start_operation
    kid = c.id("handler-wf")
    c.start(
        kid,
        c.id("handler-tq"),
        completion_callbacks=[{"nexus": {"url": s.callback, "header": dict(s.callback_header)}}],
    )
    answer(c, t, {"start_operation": {"async_success": {"operation_token": "op-token"}}})
    c.call("TerminateWorkflowExecution", workflow_execution={"workflow_id": kid})
    c.wait_event(wid, "NexusOperationFailed")
    return c.last(wid, "NexusOperationFailed")


def operation_error(state: str) -> None:
    def fn(c: Ctx) -> Observation:
        e, ntq = setup(c)
        wid, tq, run = scheduled(c, e)
        t = c.poll_nexus(ntq)
        o = answer(
            c,
            t,
            {
                "start_operation": {
                    "operation_error": {
                        "operation_state": state,
                        "failure": {"message": "it did not work", "metadata": {"k": "v"}},
                    }
                }
            },
        )
        last = "NexusOperationFailed" if state == "failed" else "NexusOperationCanceled"
        c.wait_event(wid, last)
        return {"answer": o, "event": c.last(wid, last), "history": c.history(wid)}

    operations.add("operation_error_" + state, fn)


operation_error("failed")
operation_error("canceled")


def start_failure(name: str, failure: Json, last: str) -> None:
    def fn(c: Ctx) -> Observation:
        e, ntq = setup(c)
        wid, tq, run = scheduled(c, e)
        t = c.poll_nexus(ntq)
        o = answer(c, t, {"start_operation": {"failure": failure}})
        c.wait_event(wid, last)
        return {"answer": o, "event": c.last(wid, last)}

    operations.add("start_failure_" + name, fn)


start_failure("application", app_failure("failed in the handler"), "NexusOperationFailed")
start_failure("canceled", {"message": "c", "source": "probe", "canceled_failure_info": {}}, "NexusOperationCanceled")

for _k in ("BAD_REQUEST", "UNAUTHENTICATED", "UNAUTHORIZED", "NOT_FOUND", "NOT_IMPLEMENTED", "CONFLICT"):

    def _final(c: Ctx, k: str = _k) -> Observation:
        e, ntq = setup(c)
        wid, tq, run = scheduled(c, e)
        o = handler_error(c, c.poll_nexus(ntq), k)
        c.wait_event(wid, "NexusOperationFailed", seconds=8)
        return {"answer": o, "event": c.last(wid, "NexusOperationFailed")}

    operations.add(f"handler_error_{_k.lower()}", _final)

for _k in ("INTERNAL", "RESOURCE_EXHAUSTED", "UNAVAILABLE", "UPSTREAM_TIMEOUT", "REQUEST_TIMEOUT", "NO_SUCH_TYPE"):

    def _retried(c: Ctx, k: str = _k) -> Observation:
        e, ntq = setup(c)
        wid, tq, run = scheduled(c, e)
        o = handler_error(c, c.poll_nexus(ntq), k)
        p = c.until(
            lambda: [
                x
                for x in c.describe(wid).pending_nexus_operations
                if x.attempt >= 1 and x.HasField("last_attempt_failure")
            ],
            every=0.2,
            seconds=8,
        )
        return {
            "answer": o,
            "pending": c.n.msg(
                p[0], drop=("last_attempt_complete_time", "next_attempt_schedule_time", "attempt", "state")
            ),
        }

    operations.add(f"handler_error_{_k.lower()}", _retried)


@operations.probe
def handler_error_made_final(c: Ctx) -> Observation:
    """INTERNAL is retried unless the handler says otherwise."""
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    handler_error(c, c.poll_nexus(ntq), "INTERNAL", retry_behavior="NEXUS_HANDLER_ERROR_RETRY_BEHAVIOR_NON_RETRYABLE")
    c.wait_event(wid, "NexusOperationFailed", seconds=8)
    return c.last(wid, "NexusOperationFailed")


@operations.probe
def retry_after_handler_error(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    handler_error(c, c.poll_nexus(ntq), "UNAVAILABLE")
    t2 = c.poll_nexus(ntq)
    answer(c, t2, sync("second try"))
    c.wait_event(wid, "NexusOperationCompleted")
    return c.history(wid)


@operations.probe
def respond_garbage_token(c: Ctx) -> Observation:
    return {
        "complete": c.err("RespondNexusTaskCompleted", task_token=b"garbage", identity="x", response=sync("x")),
        "fail": c.err("RespondNexusTaskFailed", task_token=b"garbage", identity="x", error={"error_type": "INTERNAL"}),
    }


@operations.probe
def respond_without_response(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    t = c.poll_nexus(ntq)
    return {
        "complete": c.err("RespondNexusTaskCompleted", task_token=t.task_token, identity="x"),
        "fail": c.err("RespondNexusTaskFailed", task_token=t.task_token, identity="x"),
    }


@operations.probe
def respond_after_workflow_closed(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    t = c.poll_nexus(ntq)
    c.call("TerminateWorkflowExecution", workflow_execution={"workflow_id": wid})
    return {"answer": answer(c, t, sync("late")), "history": c.history(wid)}


@operations.probe
def schedule_to_close_timeout(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e, schedule_to_close_timeout="1s")
    c.wait_event(wid, "NexusOperationTimedOut", seconds=10)
    return c.full(c.events(wid)[4:], drop=("request_id",))


@operations.probe
def schedule_to_start_timeout(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e, schedule_to_start_timeout="1s")
    c.wait_event(wid, "NexusOperationTimedOut", seconds=10)
    return c.last(wid, "NexusOperationTimedOut")


@operations.probe
def start_to_close_timeout(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e, start_to_close_timeout="1s")
    answer(c, c.poll_nexus(ntq), {"start_operation": {"async_success": {"operation_token": "op-token"}}})
    c.wait_event(wid, "NexusOperationTimedOut", seconds=10)
    return c.last(wid, "NexusOperationTimedOut")


@operations.probe
def run_timeout_caps_schedule_to_close(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq = c.id("wf"), c.id("tq")
    w0, _, _ = scheduled(c, e)  # the endpoint is known from here on
    c.start(wid, tq, workflow_run_timeout="50s")
    c.complete(c.poll_wft(tq), op(e, schedule_to_close_timeout="100s"))
    a = [x for x in c.events(wid) if x.HasField("nexus_operation_scheduled_event_attributes")][0]
    return (
        a.nexus_operation_scheduled_event_attributes.schedule_to_close_timeout.ToJsonString() in ("50s", "49s")
        or a.nexus_operation_scheduled_event_attributes.schedule_to_close_timeout.ToJsonString()
    )


# ---- canceling


def cancel_cmd(event_id: int) -> Json:
    return cmd("REQUEST_CANCEL_NEXUS_OPERATION", scheduled_event_id=event_id)


@operations.probe
def cancel_before_started(c: Ctx) -> Observation:
    """Asked for before the handler has answered."""
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    t = c.poll_nexus(ntq)
    c.signal(wid)
    o = c.complete_obs(c.poll_wft(tq), cancel_cmd(5))
    answer(c, t, {"start_operation": {"async_success": {"operation_token": "op-token"}}})
    t2 = c.poll_nexus(ntq)
    return {
        "answer": o,
        "second_task": t2.request.WhichOneof("variant"),
        "token": t2.request.cancel_operation.operation_token,
        "history": c.history(wid),
    }


@operations.probe
def cancel_started(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    answer(c, c.poll_nexus(ntq), {"start_operation": {"async_success": {"operation_token": "op-token"}}})
    c.wait_event(wid, "NexusOperationStarted")
    c.complete(c.poll_wft(tq), cancel_cmd(5))
    t = c.poll_nexus(ntq)
    x = t.request.cancel_operation
    o = answer(c, t, {"cancel_operation": {}})
    c.settle(0.7)
    return {
        "request": {"service": x.service, "operation": x.operation, "token": x.operation_token},
        "answer": o,
        "event": c.last(wid, "NexusOperationCancelRequested"),
        "history": c.history(wid),
        "pending": [c.norm(int(p.cancellation_info.state)) for p in c.describe(wid).pending_nexus_operations],
    }


@operations.probe
def cancel_twice(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    answer(c, c.poll_nexus(ntq), {"start_operation": {"async_success": {"operation_token": "op-token"}}})
    c.wait_event(wid, "NexusOperationStarted")
    o = c.complete_obs(c.poll_wft(tq), cancel_cmd(5), cancel_cmd(5))
    return {"answer": o, "event": c.last(wid, "WorkflowTaskFailed")}


@operations.probe
def cancel_same_task(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e, cancel_cmd(5))
    return c.full(c.events(wid)[4:], drop=("request_id",))


@operations.probe
def cancel_completed(c: Ctx) -> Observation:
    e, ntq = setup(c)
    wid, tq, run = scheduled(c, e)
    answer(c, c.poll_nexus(ntq), sync("done"))
    c.wait_event(wid, "NexusOperationCompleted")
    o = c.complete_obs(c.poll_wft(tq), cancel_cmd(5))
    return {"answer": o, "event": c.last(wid, "WorkflowTaskFailed")}


# ---- bad commands


def bad(name: str, **kw: Any) -> None:
    def fn(c: Ctx) -> Observation:
        e, ntq = setup(c)
        scheduled(c, e)  # the endpoint is known from here on
        wid, tq, run = c.new()
        o = c.complete_obs(c.poll_wft(tq), op(e, **kw))
        return {"answer": o, "event": c.last(wid, "WorkflowTaskFailed")}

    operations.add("bad_" + name, fn)


bad("service_missing", service=None)
bad("operation_missing", operation=None)
bad("service_1001", service=X1001)
bad("operation_1001", operation=X1001)
bad("timeout_negative", schedule_to_close_timeout="-1s")
bad("header_over_8_kib", nexus_header={"h": "x" * 8193})
bad("header_reserved", nexus_header={"request-timeout": "5s"})
bad("input_over_2_mib", input=payload(b"x" * 2097153, "binary/plain"))
