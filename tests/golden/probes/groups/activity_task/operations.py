"""Pauses, resets and changes pending activities."""

from typing import Any

from probelib import Ctx, Json, Observation, cmd_activity, exe

from groups.activity_task import NO_RUN, beat, done, fail, one, ops


def info(c: Ctx, wid: str) -> list[Any]:
    return [c.norm(a) for a in c.describe(wid).pending_activities]


OPS = {
    "pause": "PauseActivity",
    "unpause": "UnpauseActivity",
    "reset": "ResetActivity",
    "update": "UpdateActivityOptions",
}
for _s, _m in OPS.items():
    _x = (
        {"activity_options": {"start_to_close_timeout": "9s"}, "update_mask": "startToCloseTimeout"}
        if _s == "update"
        else {}
    )
    for _n, _kw in [
        ("execution_missing", dict(id="a")),
        ("workflow_unknown", dict(execution=exe("probe-nope"), id="a")),
        ("run_id_malformed", dict(execution=exe("probe-nope", "abc"), id="a")),
        ("workflow_unknown_with_run", dict(execution=exe("probe-nope", NO_RUN), id="a")),
        ("nothing_selected", dict(execution=exe("probe-nope"))),
    ]:
        ops.add(f"{_s}_{_n}", lambda c, m=_m, kw=_kw, x=_x: c.err(m, **{**x, **kw}))

    def _unknown_id(c: Ctx, m: str = _m, x: Json = _x) -> Observation:
        wid, tq, run, atq = one(c)
        return {
            "by_id": c.err(m, execution=exe(wid), id="nope", **x),
            "by_type": c.err(m, execution=exe(wid), type="nope", **x),
        }

    ops.add(f"{_s}_unknown_activity", _unknown_id)

    def _closed_wf(c: Ctx, m: str = _m, x: Json = _x) -> Observation:
        wid, tq, run = c.closed("complete")
        return c.err(m, execution=exe(wid), id="a", **x)

    ops.add(f"{_s}_closed_workflow", _closed_wf)


@ops.probe
def pause_scheduled(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    o = c.obs("PauseActivity", execution=exe(wid), id="a", identity="me", reason="why")
    none = c.no_act(atq)
    return {"answer": o, "pending": info(c, wid), "task_given": not none, "history": c.history(wid)}


@ops.probe
def pause_by_type(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    o = c.obs("PauseActivity", execution=exe(wid), type="probe-activity", identity="me")
    return {"answer": o, "pending": info(c, wid)}


@ops.probe
def pause_twice(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    c.call("PauseActivity", execution=exe(wid), id="a", identity="me", reason="one")
    return {
        "again": c.obs("PauseActivity", execution=exe(wid), id="a", identity="you", reason="two"),
        "pending": info(c, wid),
    }


@ops.probe
def pause_started(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, heartbeat_timeout="20s")
    t = c.poll_act(atq)
    o = c.obs("PauseActivity", execution=exe(wid), id="a", identity="me")
    return {"answer": o, "pending": info(c, wid), "heartbeat": beat(c, t)}


@ops.probe
def pause_started_then_fails(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "0.1s"})
    t = c.poll_act(atq)
    c.call("PauseActivity", execution=exe(wid), id="a", identity="me")
    o = fail(c, t)
    none = c.no_act(atq)
    return {"answer": o, "pending": info(c, wid), "task_given": not none}


@ops.probe
def pause_started_then_completes(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    t = c.poll_act(atq)
    c.call("PauseActivity", execution=exe(wid), id="a", identity="me")
    return {"answer": done(c, t), "history": c.history(wid)}


@ops.probe
def pause_without_identity_and_reason(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    o = c.obs("PauseActivity", execution=exe(wid), id="a")
    return {"answer": o, "pending": info(c, wid)}


@ops.probe
def unpause_gives_task(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    c.call("PauseActivity", execution=exe(wid), id="a", identity="me")
    o = c.obs("UnpauseActivity", execution=exe(wid), id="a", identity="me")
    t = c.poll_act(atq)
    return {"answer": o, "attempt": t.attempt, "pending": info(c, wid)}


@ops.probe
def unpause_not_paused(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    return c.obs("UnpauseActivity", execution=exe(wid), id="a", identity="me")


@ops.probe
def unpause_reset_attempts(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "100s"})
    fail(c, c.poll_act(atq))
    c.call("PauseActivity", execution=exe(wid), id="a", identity="me")
    o = c.obs("UnpauseActivity", execution=exe(wid), id="a", identity="me", reset_attempts=True)
    t = c.poll_act(atq)
    return {"answer": o, "attempt": t.attempt}


@ops.probe
def unpause_all(c: Ctx) -> Observation:
    atq = c.id("atq")
    wid, tq, run = c.started(cmd_activity(atq, "a"), cmd_activity(atq, "b"))
    for i in "ab":
        c.call("PauseActivity", execution=exe(wid), id=i, identity="me")
    o = c.obs("UnpauseActivity", execution=exe(wid), unpause_all=True, identity="me")
    ids = sorted(c.poll_act(atq).activity_id for _ in "ab")
    return {"answer": o, "tasks": ids}


@ops.probe
def reset_between_attempts(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "100s"})
    fail(c, c.poll_act(atq))
    o = c.obs("ResetActivity", execution=exe(wid), id="a", identity="me")
    t = c.poll_act(atq)
    return {"answer": o, "attempt": t.attempt, "pending": info(c, wid)}


@ops.probe
def reset_keep_paused(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "100s"})
    fail(c, c.poll_act(atq))
    c.call("PauseActivity", execution=exe(wid), id="a", identity="me")
    o = c.obs("ResetActivity", execution=exe(wid), id="a", identity="me", keep_paused=True)
    return {"answer": o, "pending": info(c, wid)}


@ops.probe
def reset_started_heartbeat_flag(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, heartbeat_timeout="20s", retry_policy={"initial_interval": "0.1s"})
    t = c.poll_act(atq)
    o = c.obs("ResetActivity", execution=exe(wid), id="a", identity="me")
    return {"answer": o, "heartbeat": beat(c, t), "pending": info(c, wid)}


@ops.probe
def reset_heartbeat_details(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, heartbeat_timeout="20s", retry_policy={"initial_interval": "100s"})
    t = c.poll_act(atq)
    beat(c, t)
    fail(c, t)
    c.call("ResetActivity", execution=exe(wid), id="a", identity="me", reset_heartbeat=True)
    t2 = c.poll_act(atq)
    return {"details": c.norm(t2.heartbeat_details), "attempt": t2.attempt}


def update_options(name: str, mask: str | None, **options: Any) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run, atq = one(c, retry_policy={"initial_interval": "5s", "maximum_attempts": 3})
        o = c.obs(
            "UpdateActivityOptions",
            execution=exe(wid),
            id="a",
            identity="me",
            activity_options=options or None,
            update_mask=mask,
        )
        return {"answer": o, "pending": [p.get("activity_options") for p in info(c, wid)]}

    ops.add("update_" + name, fn)


update_options("start_to_close", "startToCloseTimeout", start_to_close_timeout="99s")
update_options("several", "startToCloseTimeout,heartbeatTimeout", start_to_close_timeout="99s", heartbeat_timeout="9s")
update_options("retry_attempts", "retryPolicy.maximumAttempts", retry_policy={"maximum_attempts": 9})
update_options("retry_initial", "retryPolicy.initialInterval", retry_policy={"initial_interval": "9s"})
update_options("retry_whole", "retryPolicy", retry_policy={"initial_interval": "9s", "backoff_coefficient": 3})
update_options("queue", "taskQueue.name", task_queue={"name": "other-queue"})
update_options("mask_unknown", "retryPolicy.noSuchField", retry_policy={"maximum_attempts": 9})
update_options("mask_missing", None, start_to_close_timeout="99s")
update_options("options_missing", "startToCloseTimeout")
update_options("negative_timeout", "startToCloseTimeout", start_to_close_timeout="-1s")
update_options("bad_retry", "retryPolicy.backoffCoefficient", retry_policy={"backoff_coefficient": 0.5})
update_options("all_timeouts_away", "startToCloseTimeout", start_to_close_timeout="0s")
update_options("priority", "priority", priority={"priority_key": 4})


@ops.probe
def update_restore_original(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    c.call(
        "UpdateActivityOptions",
        execution=exe(wid),
        id="a",
        activity_options={"start_to_close_timeout": "99s"},
        update_mask="startToCloseTimeout",
    )
    o = c.obs("UpdateActivityOptions", execution=exe(wid), id="a", restore_original=True)
    return o


@ops.probe
def update_restore_and_options(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    return c.obs(
        "UpdateActivityOptions",
        execution=exe(wid),
        id="a",
        activity_options={"start_to_close_timeout": "99s"},
        update_mask="startToCloseTimeout",
        restore_original=True,
    )


@ops.probe
def update_queue_moves_task(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    other = c.id("other")
    c.call(
        "UpdateActivityOptions",
        execution=exe(wid),
        id="a",
        activity_options={"task_queue": {"name": other}},
        update_mask="taskQueue.name",
    )
    t = c.poll_act(other)
    return {"id": t.activity_id}


# The newer names, which also serve standalone activities.
for _s, _m in [
    ("pause", "PauseActivityExecution"),
    ("unpause", "UnpauseActivityExecution"),
    ("reset", "ResetActivityExecution"),
    ("update", "UpdateActivityExecutionOptions"),
]:
    _x = (
        {"activity_options": {"start_to_close_timeout": "9s"}, "update_mask": "startToCloseTimeout"}
        if _s == "update"
        else {}
    )

    def _new(c: Ctx, m: str = _m, x: Json = _x) -> Observation:
        wid, tq, run, atq = one(c)
        return {
            "workflow_activity": c.obs(m, workflow_id=wid, activity_id="a", identity="me", **x),
            "pending": info(c, wid),
            "unknown_activity": c.err(m, workflow_id=wid, activity_id="nope", **x),
            "unknown_workflow": c.err(m, workflow_id="probe-nope", activity_id="a", **x),
            "run_id_malformed": c.err(m, workflow_id="probe-nope", run_id="abc", activity_id="a", **x),
            "activity_id_missing": c.err(m, workflow_id=wid, **x),
        }

    ops.add("execution_form_" + _s, _new)
