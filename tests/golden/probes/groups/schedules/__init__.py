"""Schedules: the calls, what becomes of a spec, triggers, backfills, overlap
policies, listing."""

from collections.abc import Sequence
from typing import Any

from probelib import Ctx, Group, Json, Proto

calls = Group("schedules", parallel=6)
specs = Group("schedule_specs", parallel=6)
X1001 = "x" * 1001
HOURLY = {"interval": [{"interval": "3600s"}]}


def schedule(
    c: Ctx,
    spec: Json | None = None,
    action: Json | None = None,
    policies: Json | None = None,
    state: Json | None = None,
    **kw: Any,
) -> Any:
    a = dict(workflow_id="scheduled-wf", workflow_type={"name": "scheduled-type"}, task_queue={"name": "scheduled-tq"})
    a.update(action or {})
    s = {
        "spec": HOURLY if spec is None else spec,
        "action": {"start_workflow": a},
        "state": {"paused": True} if state is None else state,
    }
    if policies is not None:
        s["policies"] = policies
    s.update(kw)
    return s


def create(c: Ctx, sid: str, sched: Json | None = None, **kw: Any) -> Json:
    f: Json = dict(
        schedule_id=sid,
        schedule=sched if sched is not None else schedule(c),
        identity="probe",
        request_id=c.id("request"),
    )
    f.update(kw)
    return c.obs("CreateSchedule", **f)


def new(c: Ctx, **kw: Any) -> str:
    sid = c.id("sched")
    create_kw = {k: kw.pop(k) for k in ("initial_patch", "memo", "search_attributes") if k in kw}
    o = create(c, sid, schedule(c, **kw), **create_kw)
    if "ok" not in o:
        raise AssertionError(f"the schedule was not created: {o}")
    return sid


def describe(c: Ctx, sid: str) -> Proto:
    return c.call("DescribeSchedule", schedule_id=sid)


def show(c: Ctx, sid: str, drop: Sequence[str] = ()) -> Json:
    d = describe(c, sid)
    return {
        "schedule": c.n.msg(d.schedule, drop),
        "memo": c.norm(d.memo),
        "search_attributes": c.norm(d.search_attributes),
        "info": info(c, d),
    }


def info(c: Ctx, d: Proto) -> Json:
    i = d.info
    return {
        "actions": i.action_count,
        "missed": i.missed_catchup_window,
        "skipped": i.overlap_skipped,
        "buffer_dropped": i.buffer_dropped,
        "buffer_size": i.buffer_size,
        "running": len(i.running_workflows),
        "recent": len(i.recent_actions),
        "future": len(i.future_action_times),
        "has_create_time": i.HasField("create_time"),
        "has_update_time": i.HasField("update_time"),
        "invalid": i.invalid_schedule_error,
    }


calls.message_matters("create_duplicate")
