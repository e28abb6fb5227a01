"""Creates, updates and patches schedules."""

from typing import Any

from probelib import Ctx, Json, Observation, payload, payloads, sa

from groups.schedules import HOURLY, X1001, calls, create, describe, info, new, schedule, show

for _n, _kw in [
    ("id_missing", dict(schedule_id=None)),
    ("id_1001", dict(schedule_id=X1001)),
    ("schedule_missing", dict(schedule={})),
    ("request_id_missing", dict(request_id=None)),
    ("request_id_1001", dict(request_id=X1001)),
    ("identity_missing", dict(identity=None)),
    ("memo_over_2_mib", dict(memo={"fields": {"k": payload(b"x" * 2097153, "binary/plain")}})),
    ("search_attribute_unknown", dict(search_attributes=sa(Nope="x"))),
    ("initial_patch_empty", dict(initial_patch={})),
    ("id_with_slash", dict(schedule_id="a/b")),
    ("id_with_space", dict(schedule_id="a b")),
]:
    calls.add("create_" + _n, lambda c, kw=_kw: create(c, c.id("sched"), **kw))

for _n, _a in [
    ("workflow_id_missing", dict(workflow_id=None)),
    ("workflow_id_1001", dict(workflow_id=X1001)),
    ("workflow_id_990", dict(workflow_id="w" * 990)),
    ("type_missing", dict(workflow_type=None)),
    ("type_1001", dict(workflow_type={"name": X1001})),
    ("queue_missing", dict(task_queue=None)),
    ("queue_1001", dict(task_queue={"name": X1001})),
    ("cron", dict(cron_schedule="* * * * *")),
    ("cron_bad", dict(cron_schedule="nope")),
    ("reuse_policy_allow_duplicate", dict(workflow_id_reuse_policy="WORKFLOW_ID_REUSE_POLICY_ALLOW_DUPLICATE")),
    ("reuse_policy_reject_duplicate", dict(workflow_id_reuse_policy="WORKFLOW_ID_REUSE_POLICY_REJECT_DUPLICATE")),
    ("run_timeout_negative", dict(workflow_run_timeout="-1s")),
    ("retry_coefficient_half", dict(retry_policy={"backoff_coefficient": 0.5})),
    ("search_attribute_unknown", dict(search_attributes=sa(Nope="x"))),
    ("input_over_2_mib", dict(input={"payloads": [payload(b"x" * 2097153, "binary/plain")]})),
    ("priority_negative", dict(priority={"priority_key": -1})),
]:
    calls.add("create_action_" + _n, lambda c, a=_a: create(c, c.id("sched"), schedule(c, action=a)))


@calls.probe
def create_action_missing(c: Ctx) -> Observation:
    return create(c, c.id("sched"), {"spec": HOURLY})


@calls.probe
def create_action_empty(c: Ctx) -> Observation:
    return create(c, c.id("sched"), {"spec": HOURLY, "action": {}})


_p: Any
for _n, _p in [
    ("overlap_unknown", dict(overlap_policy=9)),
    ("catchup_zero", dict(catchup_window="0s")),
    ("catchup_negative", dict(catchup_window="-5s")),
    ("catchup_1s", dict(catchup_window="1s")),
    ("catchup_10s", dict(catchup_window="10s")),
    ("pause_on_failure", dict(pause_on_failure=True)),
    ("keep_original_id", dict(keep_original_workflow_id=True)),
    ("none", {}),
    ("overlap_buffer_all", dict(overlap_policy="SCHEDULE_OVERLAP_POLICY_BUFFER_ALL")),
]:

    def _policy(c: Ctx, p: Json = _p) -> Observation:
        sid = c.id("sched")
        o = create(c, sid, schedule(c, policies=p))
        return {"create": o, "described": c.norm(describe(c, sid).schedule.policies) if "ok" in o else None}

    calls.add("create_policies_" + _n, _policy)

_s: Any
for _n, _s in [
    ("paused_with_notes", dict(paused=True, notes="why")),
    ("limited_without_remaining", dict(limited_actions=True, paused=True)),
    ("limited_3", dict(limited_actions=True, remaining_actions=3, paused=True)),
]:

    def _state(c: Ctx, s: Json = _s) -> Observation:
        sid = c.id("sched")
        o = create(c, sid, schedule(c, state=s))
        return {"create": o, "described": c.norm(describe(c, sid).schedule.state) if "ok" in o else None}

    calls.add("create_state_" + _n, _state)


@calls.probe
def create_and_describe(c: Ctx) -> Observation:
    sid = c.id("sched")
    o = create(c, sid, schedule(c, state={"paused": True, "notes": "n"}), memo={"fields": {"m": payload("v")}})
    d = describe(c, sid)
    return {"create": o, "described": show(c, sid), "has_token": bool(d.conflict_token)}


@calls.probe
def create_action_everything(c: Ctx) -> Observation:
    sid = c.id("sched")
    o = create(
        c,
        sid,
        schedule(
            c,
            action=dict(
                input=payloads("i", 1),
                workflow_execution_timeout="100s",
                workflow_run_timeout="50s",
                workflow_task_timeout="5s",
                retry_policy={"maximum_attempts": 3},
                memo={"fields": {"m": payload("v")}},
                header={"fields": {"h": payload("x")}},
                user_metadata={"summary": payload("s")},
                priority={"priority_key": 2},
            ),
        ),
    )
    return {"create": o, "action": c.norm(describe(c, sid).schedule.action)}


@calls.probe
def create_duplicate(c: Ctx) -> Observation:
    sid = new(c)
    return create(c, sid)


@calls.probe
def create_same_request_id(c: Ctx) -> Observation:
    sid, rid = c.id("sched"), c.id("same")
    a = create(c, sid, request_id=rid)
    b = create(c, sid, request_id=rid)
    return [a, b]


@calls.probe
def create_initial_trigger(c: Ctx) -> Observation:
    sid = new(c, initial_patch={"trigger_immediately": {}}, action={"workflow_id": c.id("wf")})
    c.until(lambda: describe(c, sid).info.action_count == 1)
    return show(c, sid, drop=("workflow_id",))["info"]


@calls.probe
def create_initial_pause(c: Ctx) -> Observation:
    sid = new(c, state={}, initial_patch={"pause": "initially"})
    return c.norm(describe(c, sid).schedule.state)


@calls.probe
def create_paused_has_future_times(c: Ctx) -> Observation:
    """A paused schedule still tells when it would act."""
    sid = new(c)
    return info(c, describe(c, sid))


@calls.probe
def create_with_search_attributes(c: Ctx) -> Observation:
    sid = new(c, search_attributes=sa(BatcherUser="u"))
    return c.norm(describe(c, sid).search_attributes)


# ---- calls on unknown schedules, and bad fields


UNKNOWN = [
    ("describe", "DescribeSchedule", {}),
    ("update", "UpdateSchedule", {"schedule": 1, "request_id": "r"}),
    ("patch", "PatchSchedule", {"patch": {"pause": "x"}, "request_id": "r"}),
    (
        "matching_times",
        "ListScheduleMatchingTimes",
        {"start_time": "2024-01-01T00:00:00Z", "end_time": "2024-01-02T00:00:00Z"},
    ),
    ("delete", "DeleteSchedule", {}),
]
_f: Any
for _n, _m, _f in UNKNOWN:
    for _w, _sid in [("unknown", "probe-nope"), ("id_missing", ""), ("id_1001", X1001)]:

        def _call(c: Ctx, m: str = _m, f: Json = _f, sid: str = _sid) -> Observation:
            f = dict(f)
            if "schedule" in f:
                f["schedule"] = schedule(c)
            return c.err(m, schedule_id=sid, **f)

        calls.add(f"{_n}_{_w}", _call)


@calls.probe
def update_without_schedule(c: Ctx) -> Observation:
    return c.err("UpdateSchedule", schedule_id=new(c), request_id="r")


@calls.probe
def update_without_action(c: Ctx) -> Observation:
    return c.err("UpdateSchedule", schedule_id=new(c), schedule={"spec": HOURLY}, request_id="r")


@calls.probe
def update_request_id_1001(c: Ctx) -> Observation:
    return c.err("UpdateSchedule", schedule_id=new(c), schedule=schedule(c), request_id=X1001)


@calls.probe
def update_replaces_all(c: Ctx) -> Observation:
    sid = new(
        c,
        state={"paused": True, "notes": "old"},
        policies={"overlap_policy": "SCHEDULE_OVERLAP_POLICY_BUFFER_ONE"},
        memo={"fields": {"m": payload("kept")}},
    )
    o = c.obs(
        "UpdateSchedule",
        schedule_id=sid,
        request_id="r",
        identity="me",
        schedule={
            "spec": {"interval": [{"interval": "7200s", "phase": "60s"}]},
            "state": {"paused": True, "notes": "new"},
            "action": {
                "start_workflow": {
                    "workflow_id": "new-wf",
                    "workflow_type": {"name": "new-type"},
                    "task_queue": {"name": "new-tq"},
                }
            },
        },
    )
    c.until(lambda: describe(c, sid).schedule.state.notes == "new")
    return {"update": o, "described": show(c, sid)}


@calls.probe
def update_conflict_token(c: Ctx) -> Observation:
    sid = new(c)
    token = describe(c, sid).conflict_token
    f: Json = dict(schedule_id=sid, schedule=schedule(c, state={"paused": True, "notes": "one"}))
    first = c.obs("UpdateSchedule", conflict_token=token, request_id="r1", **f)
    c.until(lambda: describe(c, sid).schedule.state.notes == "one")
    changed = describe(c, sid).conflict_token != token
    f["schedule"] = schedule(c, state={"paused": True, "notes": "two"})
    second = c.obs("UpdateSchedule", conflict_token=token, request_id="r2", **f)
    c.settle(1.0)
    return {
        "first": first,
        "stale": second,
        "token_changed": changed,
        "stale_was_applied": describe(c, sid).schedule.state.notes == "two",
    }


@calls.probe
def update_conflict_token_garbage(c: Ctx) -> Observation:
    sid = new(c)
    o = c.obs(
        "UpdateSchedule",
        schedule_id=sid,
        conflict_token=b"garbage",
        request_id="r",
        schedule=schedule(c, state={"paused": True, "notes": "changed"}),
    )
    c.settle(0.7)
    return {"update": o, "changed": describe(c, sid).schedule.state.notes == "changed"}


@calls.probe
def update_bad_spec(c: Ctx) -> Observation:
    sid = new(c)
    return c.err(
        "UpdateSchedule", schedule_id=sid, request_id="r", schedule=schedule(c, spec={"cron_string": ["nope"]})
    )


@calls.probe
def update_search_attributes(c: Ctx) -> Observation:
    sid = new(c, search_attributes=sa(BatcherUser="u"))
    c.call(
        "UpdateSchedule",
        schedule_id=sid,
        request_id="r",
        schedule=schedule(c),
        search_attributes=sa(BatcherNamespace="n"),
    )
    c.until(lambda: "BatcherNamespace" in describe(c, sid).search_attributes.indexed_fields)
    return c.norm(describe(c, sid).search_attributes)


@calls.probe
def update_search_attributes_left_out(c: Ctx) -> Observation:
    sid = new(c, search_attributes=sa(BatcherUser="u"))
    c.call(
        "UpdateSchedule", schedule_id=sid, request_id="r", schedule=schedule(c, state={"paused": True, "notes": "x"})
    )
    c.until(lambda: describe(c, sid).schedule.state.notes == "x")
    return c.norm(describe(c, sid).search_attributes)


# ---- patch


@calls.probe
def patch_missing(c: Ctx) -> Observation:
    return c.err("PatchSchedule", schedule_id=new(c), request_id="r")


@calls.probe
def patch_empty(c: Ctx) -> Observation:
    return c.obs("PatchSchedule", schedule_id=new(c), patch={}, request_id="r")


@calls.probe
def patch_pause_and_unpause(c: Ctx) -> Observation:
    sid = new(c, state={})
    out = [c.norm(describe(c, sid).schedule.state)]
    c.call("PatchSchedule", schedule_id=sid, patch={"pause": "stop it"}, request_id="r1")
    c.until(lambda: describe(c, sid).schedule.state.paused)
    out.append(c.norm(describe(c, sid).schedule.state))
    c.call("PatchSchedule", schedule_id=sid, patch={"unpause": "go on"}, request_id="r2")
    c.until(lambda: not describe(c, sid).schedule.state.paused)
    out.append(c.norm(describe(c, sid).schedule.state))
    return out


@calls.probe
def patch_request_id_missing(c: Ctx) -> Observation:
    return c.obs("PatchSchedule", schedule_id=new(c), patch={"pause": "x"})


@calls.probe
def patch_backfill_backward(c: Ctx) -> Observation:
    sid = new(c)
    o = c.obs(
        "PatchSchedule",
        schedule_id=sid,
        request_id="r",
        patch={"backfill_request": [{"start_time": "2024-01-02T00:00:00Z", "end_time": "2024-01-01T00:00:00Z"}]},
    )
    c.settle(0.7)
    return {"patch": o, "info": info(c, describe(c, sid))}


@calls.probe
def patch_backfill_without_times(c: Ctx) -> Observation:
    sid = new(c)
    o = c.obs("PatchSchedule", schedule_id=sid, request_id="r", patch={"backfill_request": [{}]})
    c.settle(0.7)
    return {"patch": o, "actions": describe(c, sid).info.action_count}
