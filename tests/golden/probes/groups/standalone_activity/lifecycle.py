"""Starts, runs and ends standalone activities."""

from typing import Any

from probelib import Ctx, Json, Observation, RpcFail, app_failure, payload, payloads, sa

from groups.standalone_activity import NO_RUN, ONCE, REUSE, X1001, describe, done, fail, group, new, start, status

_kw: Any
for _n, _kw in [
    ("activity_id_missing", dict(activity_id=None)),
    ("activity_id_1001", dict(activity_id=X1001)),
    ("type_missing", dict(activity_type=None)),
    ("type_1001", dict(activity_type={"name": X1001})),
    ("queue_missing", dict(task_queue=None)),
    ("queue_empty", dict(task_queue={})),
    ("queue_1001", dict(task_queue={"name": X1001})),
    ("request_id_missing", dict(request_id=None)),
    ("request_id_1001", dict(request_id=X1001)),
    ("identity_missing", dict(identity=None)),
    ("identity_1001", dict(identity=X1001)),
    ("no_timeouts", dict(start_to_close_timeout=None)),
    ("only_heartbeat", dict(start_to_close_timeout=None, heartbeat_timeout="5s")),
    ("only_schedule_to_close", dict(start_to_close_timeout=None, schedule_to_close_timeout="5s")),
    ("start_to_close_negative", dict(start_to_close_timeout="-1s")),
    ("schedule_to_close_negative", dict(schedule_to_close_timeout="-1s")),
    ("schedule_to_start_negative", dict(schedule_to_start_timeout="-1s")),
    ("heartbeat_negative", dict(heartbeat_timeout="-1s")),
    ("retry_coefficient_half", dict(retry_policy={"backoff_coefficient": 0.5})),
    ("retry_attempts_negative", dict(retry_policy={"maximum_attempts": -1})),
    ("search_attribute_unknown", dict(search_attributes=sa(Nope="x"))),
    ("input_over_2_mib", dict(input={"payloads": [payload(b"x" * 2097153, "binary/plain")]})),
    ("priority_negative", dict(priority={"priority_key": -1})),
    ("delay", dict(start_delay="600s")),
    ("delay_negative", dict(start_delay="-1s")),
    ("reuse_policy_unknown", dict(id_reuse_policy=9)),
    ("conflict_policy_unknown", dict(id_conflict_policy=9)),
    ("eager", dict(request_eager_execution=True)),
    ("summary_over_limit", dict(user_metadata={"summary": payload(b"x" * 401, "binary/plain")})),
    ("callback_address_not_allowed", dict(completion_callbacks=[{"nexus": {"url": "http://host.invalid/x"}}])),
]:

    def _start(c: Ctx, kw: Json = _kw) -> Observation:
        o = start(c, c.id("act"), c.id("tq"), **kw)
        return (
            o if "code" in o else {"ok": {"started": o["ok"].get("started", False), "eager": "eager_task" in o["ok"]}}
        )

    group.add("start_" + _n, _start)


@group.probe
def start_response(c: Ctx) -> Observation:
    return start(c, c.id("act"), c.id("tq"))


@group.probe
def describe_scheduled(c: Ctx) -> Observation:
    aid, tq, run = new(
        c,
        input=payloads("in"),
        header={"fields": {"h": payload("x")}},
        heartbeat_timeout="9s",
        user_metadata={"summary": payload("s")},
        priority={"priority_key": 2},
    )
    return {"plain": describe(c, aid), "with_input": describe(c, aid, include_input=True, include_outcome=True)}


@group.probe
def describe_by_run_id(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    a = c.call("DescribeActivityExecution", activity_id=aid)
    b = c.call("DescribeActivityExecution", activity_id=aid, run_id=run)
    return a.info.run_id == b.info.run_id == run


@group.probe
def task_whole(c: Ctx) -> Observation:
    aid, tq, run = new(c, input=payloads("in"), header={"fields": {"h": payload("x")}}, heartbeat_timeout="9s")
    t = c.poll_act(tq)
    c.run_name(t.activity_run_id)
    return {"task": c.norm(t), "described": describe(c, aid)}


@group.probe
def completed(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    t = c.poll_act(tq)
    o = done(c, t)
    return {
        "answer": o,
        "again": done(c, t),
        "described": describe(c, aid, include_outcome=True),
        "poll": c.obs("PollActivityExecution", activity_id=aid),
    }


@group.probe
def failed(c: Ctx) -> Observation:
    aid, tq, run = new(c, **ONCE)
    o = fail(c, c.poll_act(tq))
    return {
        "answer": o,
        "described": describe(c, aid, include_outcome=True, include_last_failure=True),
        "poll": c.obs("PollActivityExecution", activity_id=aid),
    }


@group.probe
def failed_non_retryable(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    fail(c, c.poll_act(tq), app_failure("no", non_retryable=True))
    return c.obs("PollActivityExecution", activity_id=aid)


@group.probe
def retried(c: Ctx) -> Observation:
    aid, tq, run = new(c, retry_policy={"initial_interval": "0.2s"})
    t = c.poll_act(tq)
    fail(c, t)
    stale = done(c, t)
    t2 = c.poll_act(tq)
    return {"attempts": [t.attempt, t2.attempt], "stale": stale, "end": done(c, t2), "status": status(c, aid)}


@group.probe
def between_attempts(c: Ctx) -> Observation:
    aid, tq, run = new(c, retry_policy={"initial_interval": "100s"})
    fail(c, c.poll_act(tq))
    return describe(c, aid, include_last_failure=True)


def timeout(name: str, start_it: bool = True, **kw: Any) -> None:
    def fn(c: Ctx) -> Observation:
        aid, tq, run = new(c, **kw)
        if start_it:
            c.poll_act(tq)
        return c.obs("PollActivityExecution", activity_id=aid, timeout=12)

    group.add("timeout_" + name, fn)


timeout("start_to_close", start_to_close_timeout="1s", **ONCE)
timeout("schedule_to_start", start_it=False, schedule_to_start_timeout="1s")
timeout("schedule_to_close", start_it=False, start_to_close_timeout=None, schedule_to_close_timeout="1s")
timeout("heartbeat", heartbeat_timeout="1s", **ONCE)


@group.probe
def heartbeat(c: Ctx) -> Observation:
    aid, tq, run = new(c, heartbeat_timeout="20s")
    t = c.poll_act(tq)
    o = c.obs("RecordActivityTaskHeartbeat", task_token=t.task_token, details=payloads("half"), identity="probe-worker")
    return {"answer": o, "described": describe(c, aid, include_heartbeat_details=True)}


@group.probe
def by_id_calls(c: Ctx) -> Observation:
    """The calls by id take a standalone activity when no workflow id is given."""
    aid, tq, run = new(c, heartbeat_timeout="20s")
    c.poll_act(tq)
    beat = c.obs("RecordActivityTaskHeartbeatById", activity_id=aid, details=payloads("x"))
    o = c.obs("RespondActivityTaskCompletedById", activity_id=aid, result=payloads("by-id"))
    return {"heartbeat": beat, "complete": o, "poll": c.obs("PollActivityExecution", activity_id=aid)}


@group.probe
def by_id_unknown(c: Ctx) -> Observation:
    return {
        m: c.err(m, activity_id="probe-nope")
        for m in (
            "RespondActivityTaskCompletedById",
            "RespondActivityTaskFailedById",
            "RespondActivityTaskCanceledById",
            "RecordActivityTaskHeartbeatById",
        )
    }


# ---- cancel, terminate, delete


@group.probe
def cancel_scheduled(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    o = c.obs("RequestCancelActivityExecution", activity_id=aid, identity="me", reason="why", request_id="r")
    return {
        "answer": o,
        "described": describe(c, aid, include_outcome=True),
        "poll": c.obs("PollActivityExecution", activity_id=aid, timeout=5),
    }


@group.probe
def cancel_started(c: Ctx) -> Observation:
    aid, tq, run = new(c, heartbeat_timeout="20s")
    t = c.poll_act(tq)
    o = c.obs("RequestCancelActivityExecution", activity_id=aid, identity="me", reason="why", request_id="r")
    mid = status(c, aid)
    beat = c.obs("RecordActivityTaskHeartbeat", task_token=t.task_token)
    end = c.obs("RespondActivityTaskCanceled", task_token=t.task_token, details=payloads("d"))
    return {
        "answer": o,
        "between": mid,
        "heartbeat": beat,
        "end": end,
        "poll": c.obs("PollActivityExecution", activity_id=aid),
    }


@group.probe
def canceled_without_request(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    t = c.poll_act(tq)
    return c.obs("RespondActivityTaskCanceled", task_token=t.task_token)


@group.probe
def cancel_twice(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    c.poll_act(tq)
    return [
        c.obs("RequestCancelActivityExecution", activity_id=aid, identity="me", request_id=r) for r in ("a", "a", "b")
    ]


@group.probe
def cancel_closed(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    done(c, c.poll_act(tq))
    return c.obs("RequestCancelActivityExecution", activity_id=aid, identity="me", request_id="r")


@group.probe
def terminate(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    t = c.poll_act(tq)
    o = c.obs("TerminateActivityExecution", activity_id=aid, identity="me", reason="why", request_id="r")
    return {
        "answer": o,
        "described": describe(c, aid, include_outcome=True),
        "poll": c.obs("PollActivityExecution", activity_id=aid),
        "late": done(c, t),
    }


@group.probe
def terminate_twice(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    return [c.obs("TerminateActivityExecution", activity_id=aid, identity="me", request_id=r) for r in ("a", "a", "b")]


@group.probe
def terminate_closed(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    done(c, c.poll_act(tq))
    return c.obs("TerminateActivityExecution", activity_id=aid, identity="me", request_id="r")


def gone(c: Ctx, aid: str) -> None:
    def fn() -> bool:
        try:
            c.call("DescribeActivityExecution", activity_id=aid)
            return False
        except RpcFail as e:
            return e.code == "NOT_FOUND"

    c.until(fn, every=0.3)


@group.probe
def delete_closed(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    done(c, c.poll_act(tq))
    o = c.obs("DeleteActivityExecution", activity_id=aid)
    gone(c, aid)
    return {
        "answer": o,
        "describe": describe(c, aid),
        "poll": c.err("PollActivityExecution", activity_id=aid),
        "start_again": "ok" in start(c, aid, tq, id_reuse_policy=REUSE + "REJECT_DUPLICATE"),
    }


@group.probe
def delete_running(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    o = c.obs("DeleteActivityExecution", activity_id=aid)
    gone(c, aid)
    return {"answer": o}


for _n, _m in [
    ("describe", "DescribeActivityExecution"),
    ("poll", "PollActivityExecution"),
    ("cancel", "RequestCancelActivityExecution"),
    ("terminate", "TerminateActivityExecution"),
    ("delete", "DeleteActivityExecution"),
]:
    for _w, _kw in [
        ("unknown", dict(activity_id="probe-nope")),
        ("id_missing", {}),
        ("id_1001", dict(activity_id=X1001)),
        ("run_id_malformed", dict(activity_id="probe-nope", run_id="abc")),
        ("unknown_with_run", dict(activity_id="probe-nope", run_id=NO_RUN)),
    ]:
        group.add(f"{_n}_{_w}", lambda c, m=_m, kw=_kw: c.err(m, **kw))

    def _other_run(c: Ctx, m: str = _m) -> Observation:
        aid, tq, run = new(c)
        return c.err(m, activity_id=aid, run_id=NO_RUN)

    group.add(f"{_n}_run_id_of_no_run", _other_run)


@group.probe
def cancel_request_id_1001(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    return {
        "cancel": c.err("RequestCancelActivityExecution", activity_id=aid, request_id=X1001),
        "terminate": c.err("TerminateActivityExecution", activity_id=aid, request_id=X1001),
    }
