"""The workflows that schedules start; deletions and lists."""

from typing import Any

from probelib import Ctx, Json, Observation, RpcFail, cmd_complete, cmd_fail, payload, payloads, sa

from groups.schedules import HOURLY, calls, create, describe, info, new


def started(c: Ctx, wf: str) -> Any:
    """Ids and nominal times of the workflows that a schedule started."""
    r = c.call("ListWorkflowExecutions", query=f"TemporalScheduledById IS NOT NULL AND WorkflowId STARTS_WITH '{wf}'")
    return sorted(x.execution.workflow_id[len(wf) :] for x in r.executions)


@calls.probe
def trigger_starts_workflow(c: Ctx) -> Observation:
    wf, tq = c.id("wf"), c.id("tq")
    sid = new(
        c,
        action={
            "workflow_id": wf,
            "task_queue": {"name": tq},
            "input": payloads("i"),
            "memo": {"fields": {"m": payload("v")}},
        },
    )
    o = c.obs("PatchSchedule", schedule_id=sid, request_id="r", patch={"trigger_immediately": {}})
    t = c.poll_wft(tq)
    wid = t.workflow_execution.workflow_id
    c.n.name(wid[len(wf) + 1 :], "nominal time")
    a = t.history.events[0].workflow_execution_started_event_attributes
    x = c.describe(wid)
    return {
        "patch": o,
        "workflow_id": c.norm(wid),
        "started_event": c.n.msg(a),
        "info": info(c, c.until(lambda: (lambda q: q.info.recent_actions and q)(describe(c, sid)))),
        "search_attributes": sorted(x.workflow_execution_info.search_attributes.indexed_fields),
        "by_id_value": c.norm(x.workflow_execution_info.search_attributes.indexed_fields["TemporalScheduledById"]),
        "recent": [c.n.msg(r) for r in describe(c, sid).info.recent_actions],
    }


@calls.probe
def trigger_workflow_completion_is_noticed(c: Ctx) -> Observation:
    wf, tq = c.id("wf"), c.id("tq")
    sid = new(c, action={"workflow_id": wf, "task_queue": {"name": tq}})
    c.call("PatchSchedule", schedule_id=sid, request_id="r", patch={"trigger_immediately": {}})
    t = c.poll_wft(tq)
    c.until(lambda: len(describe(c, sid).info.running_workflows) == 1)
    c.complete(t, cmd_complete("done"))
    c.until(lambda: len(describe(c, sid).info.running_workflows) == 0)
    return [c.norm(int(r.start_workflow_status)) for r in describe(c, sid).info.recent_actions]


@calls.probe
def trigger_of_paused_limited_schedule(c: Ctx) -> Observation:
    """Triggers don't count against, and are not stopped by, the limit."""
    sid = new(
        c, action={"workflow_id": c.id("wf")}, state={"paused": True, "limited_actions": True, "remaining_actions": 1}
    )
    c.call("PatchSchedule", schedule_id=sid, request_id="r", patch={"trigger_immediately": {}})
    c.until(lambda: describe(c, sid).info.action_count == 1)
    return c.norm(describe(c, sid).schedule.state)


@calls.probe
def trigger_keep_original_id(c: Ctx) -> Observation:
    wf, tq = c.id("wf"), c.id("tq")
    sid = new(c, action={"workflow_id": wf, "task_queue": {"name": tq}}, policies={"keep_original_workflow_id": True})
    c.call("PatchSchedule", schedule_id=sid, request_id="r", patch={"trigger_immediately": {}})
    t = c.poll_wft(tq)
    return c.norm(t.workflow_execution.workflow_id)


@calls.probe
def trigger_scheduled_time(c: Ctx) -> Observation:
    """A trigger may name the time that it stands for."""
    wf, tq = c.id("wf"), c.id("tq")
    sid = new(c, action={"workflow_id": wf, "task_queue": {"name": tq}})
    c.call(
        "PatchSchedule",
        schedule_id=sid,
        request_id="r",
        patch={"trigger_immediately": {"scheduled_time": "2020-02-03T04:05:06Z"}},
    )
    t = c.poll_wft(tq)
    wid = t.workflow_execution.workflow_id
    return {"suffix": wid[len(wf) :] == "-2020-02-03T04:05:06Z"}


def two_triggers(policy: str) -> None:
    """Two triggers while the first workflow still runs."""

    def fn(c: Ctx) -> Observation:
        wf, tq = c.id("wf"), c.id("tq")
        sid = new(
            c,
            action={"workflow_id": wf, "task_queue": {"name": tq}},
            policies={"overlap_policy": "SCHEDULE_OVERLAP_POLICY_" + policy},
        )
        c.call(
            "PatchSchedule",
            schedule_id=sid,
            request_id="r1",
            patch={"trigger_immediately": {"overlap_policy": "SCHEDULE_OVERLAP_POLICY_UNSPECIFIED"}},
        )
        t = c.poll_wft(tq)
        c.complete(t)
        first = t.workflow_execution.workflow_id
        c.until(lambda: describe(c, sid).info.action_count == 1)
        c.sleep(1.1)  # the id of the next one ends with another second
        c.call("PatchSchedule", schedule_id=sid, request_id="r2", patch={"trigger_immediately": {}})
        want: Any = {
            "UNSPECIFIED": lambda i: i.overlap_skipped == 1,
            "SKIP": lambda i: i.overlap_skipped == 1,
            "BUFFER_ONE": lambda i: i.buffer_size == 1,
            "BUFFER_ALL": lambda i: i.buffer_size == 1,
            "ALLOW_ALL": lambda i: i.action_count == 2,
            "TERMINATE_OTHER": lambda i: i.action_count == 2,
        }.get(policy)
        if policy == "CANCEL_OTHER":
            c.wait_event(first, "WorkflowExecutionCancelRequested")
        else:
            c.until(lambda: want(describe(c, sid).info))
        d = describe(c, sid)
        return {"info": info(c, d), "first": c.status(first), "first_tail": c.names(c.events(first))[4:]}

    calls.add("overlap_" + policy.lower(), fn)


for _p in ("UNSPECIFIED", "SKIP", "BUFFER_ONE", "BUFFER_ALL", "ALLOW_ALL", "TERMINATE_OTHER", "CANCEL_OTHER"):
    two_triggers(_p)


@calls.probe
def overlap_buffer_one_runs_after_completion(c: Ctx) -> Observation:
    wf, tq = c.id("wf"), c.id("tq")
    sid = new(
        c,
        action={"workflow_id": wf, "task_queue": {"name": tq}},
        policies={"overlap_policy": "SCHEDULE_OVERLAP_POLICY_BUFFER_ONE"},
    )
    t = None
    for i in range(3):
        c.call("PatchSchedule", schedule_id=sid, request_id=f"r{i}", patch={"trigger_immediately": {}})
        if i == 0:
            t = c.poll_wft(tq)
        c.sleep(1.1)
    c.until(lambda: describe(c, sid).info.overlap_skipped == 1)
    before = info(c, describe(c, sid))
    c.complete(t, cmd_complete("x"))
    c.poll_wft(tq)
    c.until(lambda: describe(c, sid).info.action_count == 2)
    return {"before": before, "after": info(c, describe(c, sid))}


def backfill(
    name: str, spec: Json, start: str, end: str, count: int, overlap: str = "ALLOW_ALL", more: Any = (), **kw: Any
) -> None:
    def fn(c: Ctx) -> Observation:
        wf = c.id("wf")
        sid = new(c, spec=spec, action={"workflow_id": wf}, **kw)
        reqs = [{"start_time": start, "end_time": end, "overlap_policy": "SCHEDULE_OVERLAP_POLICY_" + overlap}]
        o = c.obs("PatchSchedule", schedule_id=sid, request_id="r", patch={"backfill_request": reqs + list(more)})
        if count:
            c.until(lambda: describe(c, sid).info.action_count >= count)
            c.until(lambda: len(started(c, wf)) >= count)
        c.settle(0.8)
        return {"patch": o, "info": info(c, describe(c, sid)), "workflows": started(c, wf)}

    calls.add("backfill_" + name, fn)


DAY1 = "2024-03-01T00:00:00Z"
backfill("allow_all_end_is_inclusive", HOURLY, DAY1, "2024-03-01T03:00:00Z", 4)
backfill("start_between_times", HOURLY, "2024-03-01T00:30:00Z", "2024-03-01T02:30:00Z", 2)
backfill("no_times_in_range", HOURLY, "2024-03-01T00:10:00Z", "2024-03-01T00:20:00Z", 0)
backfill("one_instant", HOURLY, DAY1, DAY1, 1)
backfill("skip_policy", HOURLY, DAY1, "2024-03-01T02:00:00Z", 1, overlap="SKIP")
backfill(
    "two_ranges",
    HOURLY,
    DAY1,
    "2024-03-01T01:00:00Z",
    4,
    more=[
        {
            "start_time": "2024-04-01T00:00:00Z",
            "end_time": "2024-04-01T01:00:00Z",
            "overlap_policy": "SCHEDULE_OVERLAP_POLICY_ALLOW_ALL",
        }
    ],
)
backfill(
    "cron_in_time_zone",
    {"cron_string": ["30 8 * * *"], "timezone_name": "Europe/Berlin"},
    "2024-03-30T00:00:00Z",
    "2024-04-01T23:00:00Z",
    3,
)
backfill(
    "limited_schedule",
    HOURLY,
    DAY1,
    "2024-03-01T02:00:00Z",
    3,
    state={"paused": True, "limited_actions": True, "remaining_actions": 1},
)


@calls.probe
def interval_fires(c: Ctx) -> Observation:
    """A schedule of every second starts workflows by itself, up to its limit."""
    wf = c.id("wf")
    sid = new(
        c,
        spec={"interval": [{"interval": "1s"}]},
        action={"workflow_id": wf},
        policies={"overlap_policy": "SCHEDULE_OVERLAP_POLICY_ALLOW_ALL"},
        state={"limited_actions": True, "remaining_actions": 2},
    )
    c.until(lambda: describe(c, sid).info.action_count == 2)
    c.sleep(2.2)
    d = describe(c, sid)
    return {"info": {k: v for k, v in info(c, d).items() if k != "has_update_time"}, "state": c.norm(d.schedule.state)}


@calls.probe
def pause_on_failure(c: Ctx) -> Observation:
    wf, tq = c.id("wf"), c.id("tq")
    sid = new(c, state={}, action={"workflow_id": wf, "task_queue": {"name": tq}}, policies={"pause_on_failure": True})
    c.call("PatchSchedule", schedule_id=sid, request_id="r", patch={"trigger_immediately": {}})
    t = c.poll_wft(tq)
    wid = t.workflow_execution.workflow_id
    c.n.name(wid, "wf-time")
    c.run_name(t.workflow_execution.run_id)
    c.until(lambda: len(describe(c, sid).info.running_workflows) == 1)
    c.complete(t, cmd_fail("broken"))
    c.until(lambda: describe(c, sid).schedule.state.paused)
    s = describe(c, sid).schedule.state
    return {"paused": s.paused, "~notes": c.norm(s.notes)}


# ---- delete and list


@calls.probe
def delete_then_describe(c: Ctx) -> Observation:
    sid = new(c)
    o = c.obs("DeleteSchedule", schedule_id=sid, identity="me")

    def gone() -> bool:
        try:
            describe(c, sid)
            return False
        except RpcFail:
            return True

    c.until(gone)
    return {
        "delete": o,
        "describe": c.err("DescribeSchedule", schedule_id=sid),
        "again": c.err("DeleteSchedule", schedule_id=sid),
        "patch": c.err("PatchSchedule", schedule_id=sid, patch={"pause": "x"}, request_id="r"),
        "create_again": create(c, sid),
    }


def listed(c: Ctx, sid: str) -> Any:
    """The entry of a schedule in the list (found by paging)."""
    token = b""
    while True:
        r = c.call("ListSchedules", maximum_page_size=100, next_page_token=token)
        for s in r.schedules:
            if s.schedule_id == sid:
                return s
        token = r.next_page_token
        if not token:
            return None


@calls.probe
def list_entry(c: Ctx) -> Observation:
    sid = new(
        c,
        spec={"cron_string": ["0 12 * * MON"]},
        state={"paused": True, "notes": "n"},
        memo={"fields": {"m": payload("v")}},
        search_attributes=sa(BatcherUser="u"),
    )
    e = c.until(lambda: (lambda x: x and len(x.info.future_action_times) > 0 and x)(listed(c, sid)), every=0.3)
    return c.norm(e)


@calls.probe
def list_entry_follows_pause(c: Ctx) -> Observation:
    sid = new(c, state={})
    c.until(lambda: listed(c, sid), every=0.3)
    c.call("PatchSchedule", schedule_id=sid, patch={"pause": "p"}, request_id="r")
    c.until(lambda: listed(c, sid).info.paused, every=0.3)
    return listed(c, sid).info.notes


@calls.probe
def list_by_id_query(c: Ctx) -> Observation:
    sid = new(c)
    c.until(lambda: listed(c, sid), every=0.3)
    return {
        "list": c.obs(
            "ListSchedules", query=f"ScheduleId = '{sid}'", pick=lambda r: [s.schedule_id for s in r.schedules]
        ),
        "starts_with": c.obs(
            "ListSchedules", query=f"ScheduleId STARTS_WITH '{sid[:12]}'", pick=lambda r: len(r.schedules) >= 1
        ),
        "count": c.obs("CountSchedules", query=f"ScheduleId = '{sid}'"),
        "other": c.obs("ListSchedules", query="ScheduleId = 'probe-nope'", pick=lambda r: len(r.schedules)),
    }


@calls.probe
def list_by_paused_query(c: Ctx) -> Observation:
    a, b = new(c, state={"paused": True}), new(c, state={})
    q = "ScheduleId IN ('%s', '%s') AND TemporalSchedulePaused = %s"
    c.until(
        lambda: (
            c.call("CountSchedules", query=q % (a, b, "true")).count == 1
            and c.call("CountSchedules", query=q % (a, b, "false")).count == 1
        ),
        every=0.3,
    )
    return {
        "true": c.obs(
            "ListSchedules", query=q % (a, b, "true"), pick=lambda r: sorted(s.schedule_id == a for s in r.schedules)
        ),
        "false": c.obs(
            "ListSchedules", query=q % (a, b, "false"), pick=lambda r: sorted(s.schedule_id == b for s in r.schedules)
        ),
    }


for _n, _q in [
    ("malformed", "this is not"),
    ("unknown_attribute", "Nope = 'x'"),
    ("order_by", "ORDER BY StartTime"),
    ("namespace_division", "TemporalNamespaceDivision = 'x'"),
    ("group_by", "GROUP BY ExecutionStatus"),
]:
    calls.add("list_query_" + _n, lambda c, q=_q: c.obs("ListSchedules", query=q, pick=lambda r: {}))
    calls.add("count_query_" + _n, lambda c, q=_q: c.obs("CountSchedules", query=q, pick=lambda r: {}))


@calls.probe
def schedules_are_hidden_from_workflow_lists(c: Ctx) -> Observation:
    sid = new(c)
    c.until(lambda: listed(c, sid), every=0.3)
    r = c.call("ListWorkflowExecutions", query="WorkflowId STARTS_WITH 'temporal-sys-scheduler'")
    return {"in_list": len(r.executions)}


@calls.probe
def schedule_id_may_equal_workflow_id(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = create(c, wid)
    return {"create": o, "workflow": c.status(wid)}
