"""Heartbeats, cancellations, tokens and responses by id."""

from probelib import Ctx, Json, Observation, app_failure, cmd_timer, payloads

from groups.activity_task import NO_RUN, OVER, X1001, beat, canceled, done, fail, group, one, request_cancel


@group.probe
def heartbeat_plain(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, heartbeat_timeout="20s")
    return beat(c, c.poll_act(atq))


@group.probe
def heartbeat_without_timeout_or_details(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    return beat(c, c.poll_act(atq), details=None)


@group.probe
def heartbeat_over_2_mib(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, heartbeat_timeout="20s")
    o = beat(c, c.poll_act(atq), details=OVER)
    c.wait_event(wid, "ActivityTaskFailed", seconds=5)
    return {"answer": o, "event": c.last(wid, "ActivityTaskFailed")}


@group.probe
def heartbeat_sees_cancel_request(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, heartbeat_timeout="20s")
    t = c.poll_act(atq)
    request_cancel(c, wid, tq)
    return beat(c, t)


@group.probe
def heartbeat_extends_timeout(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, heartbeat_timeout="4s")
    t = c.poll_act(atq)
    for _ in range(4):
        c.sleep(1.5)
        beat(c, t)
    return done(c, t)


# ---- canceling


@group.probe
def canceled_without_request(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    return canceled(c, c.poll_act(atq))


@group.probe
def canceled_after_request(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    t = c.poll_act(atq)
    request_cancel(c, wid, tq)
    o = canceled(c, t)
    return {"answer": o, "events": c.full(c.events(wid)[9:])}


@group.probe
def completed_after_cancel_request(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    t = c.poll_act(atq)
    request_cancel(c, wid, tq)
    o = done(c, t)
    return {"answer": o, "history": c.history(wid)}


@group.probe
def failed_after_cancel_request(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    t = c.poll_act(atq)
    request_cancel(c, wid, tq)
    o = fail(c, t)
    return {"answer": o, "events": c.full(c.events(wid)[10:])}


@group.probe
def cancel_between_attempts(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "100s"})
    fail(c, c.poll_act(atq))
    request_cancel(c, wid, tq)
    return c.full(c.events(wid)[9:])


# ---- tokens


@group.probe
def token_garbage(c: Ctx) -> Observation:
    return {
        m: c.err(m, task_token=b"garbage")
        for m in (
            "RespondActivityTaskCompleted",
            "RespondActivityTaskFailed",
            "RespondActivityTaskCanceled",
            "RecordActivityTaskHeartbeat",
        )
    }


@group.probe
def token_of_workflow_task(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    return {
        m: {"code": c.err(m, task_token=t.task_token).get("code")}
        for m in (
            "RespondActivityTaskCompleted",
            "RespondActivityTaskFailed",
            "RespondActivityTaskCanceled",
            "RecordActivityTaskHeartbeat",
        )
    }


@group.probe
def token_with_other_namespace(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    t = c.poll_act(atq)
    return {
        "complete": done(c, t, namespace="temporal-system"),
        "fail": fail(c, t, namespace="temporal-system"),
        "heartbeat": beat(c, t, namespace="temporal-system"),
        "none": done(c, t, namespace=None),
    }


@group.probe
def identity_1001(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    return done(c, c.poll_act(atq), identity=X1001)


# ---- by id


BY_ID = [
    "RespondActivityTaskCompletedById",
    "RespondActivityTaskFailedById",
    "RespondActivityTaskCanceledById",
    "RecordActivityTaskHeartbeatById",
]
for _m in BY_ID:
    _short = {
        "RespondActivityTaskCompletedById": "complete",
        "RespondActivityTaskFailedById": "fail",
        "RespondActivityTaskCanceledById": "cancel",
        "RecordActivityTaskHeartbeatById": "heartbeat",
    }[_m]
    for _n, _kw in [
        ("workflow_id_missing", dict(activity_id="a")),
        ("activity_id_missing", dict(workflow_id="probe-nope")),
        ("workflow_unknown", dict(workflow_id="probe-nope", activity_id="a")),
        ("workflow_unknown_with_run", dict(workflow_id="probe-nope", run_id=NO_RUN, activity_id="a")),
        ("run_id_malformed", dict(workflow_id="probe-nope", run_id="abc", activity_id="a")),
        ("activity_id_1001", dict(workflow_id="probe-nope", activity_id=X1001)),
    ]:
        group.add(f"by_id_{_short}_{_n}", lambda c, m=_m, kw=_kw: c.err(m, **kw))

    def _unknown(c: Ctx, m: str = _m) -> Observation:
        wid, tq, run = c.started(cmd_timer())
        return c.err(m, workflow_id=wid, activity_id="nope")

    group.add(f"by_id_{_short}_activity_unknown", _unknown)

    def _not_started(c: Ctx, m: str = _m) -> Observation:
        wid, tq, run, atq = one(c)
        return c.err(m, workflow_id=wid, activity_id="a")

    group.add(f"by_id_{_short}_not_started", _not_started)

    def _started(c: Ctx, m: str = _m) -> Observation:
        wid, tq, run, atq = one(c, retry_policy={"initial_interval": "100s"})
        c.poll_act(atq)
        kw: Json = {"failure": app_failure()} if "Failed" in m else {}
        o = c.obs(m, workflow_id=wid, activity_id="a", identity="by-id", **kw)
        return {"answer": o, "history": c.history(wid)}

    group.add(f"by_id_{_short}_started", _started)

    def _by_run(c: Ctx, m: str = _m) -> Observation:
        wid, tq, run, atq = one(c)
        c.poll_act(atq)
        return c.err(m, workflow_id=wid, run_id=run, activity_id="a")

    group.add(f"by_id_{_short}_with_run", _by_run)

    def _closed(c: Ctx, m: str = _m) -> Observation:
        wid, tq, run = c.closed("complete")
        return c.err(m, workflow_id=wid, activity_id="a")

    group.add(f"by_id_{_short}_workflow_closed", _closed)


@group.probe
def by_id_heartbeat_sees_cancel_request(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    c.poll_act(atq)
    request_cancel(c, wid, tq)
    return c.obs("RecordActivityTaskHeartbeatById", workflow_id=wid, activity_id="a", details=payloads("x"))


@group.probe
def by_id_cancel_after_request(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    c.poll_act(atq)
    request_cancel(c, wid, tq)
    o = c.obs("RespondActivityTaskCanceledById", workflow_id=wid, activity_id="a", details=payloads("x"))
    return {"answer": o, "history": c.history(wid)}


@group.probe
def by_id_complete_twice(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    c.poll_act(atq)
    c.call("RespondActivityTaskCompletedById", workflow_id=wid, activity_id="a")
    return c.err("RespondActivityTaskCompletedById", workflow_id=wid, activity_id="a")
