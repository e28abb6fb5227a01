"""Id policies, lists and operator commands."""

from probelib import Ctx, Json, Observation

from groups.standalone_activity import CONFLICT, ONCE, REUSE, done, fail, fields, group, new, start, status


def policy(state: str, reuse: str, conflict: str) -> None:
    def fn(c: Ctx) -> Observation:
        aid, tq = c.id("act"), c.id("tq")
        r = c.call("StartActivityExecution", **fields(c, aid, tq, **ONCE))
        c.run_name(r.run_id)
        if state == "completed":
            done(c, c.poll_act(tq))
        elif state == "failed":
            fail(c, c.poll_act(tq))
        elif state == "terminated":
            c.call("TerminateActivityExecution", activity_id=aid)
        return start(c, aid, tq, id_reuse_policy=REUSE + reuse, id_conflict_policy=CONFLICT + conflict)

    group.add(f"id_{state}__{reuse.lower()}__{conflict.lower()}", fn)


for _s in ("running", "completed", "failed", "terminated"):
    for _r in ("UNSPECIFIED", "ALLOW_DUPLICATE", "ALLOW_DUPLICATE_FAILED_ONLY", "REJECT_DUPLICATE"):
        policy(_s, _r, "UNSPECIFIED")
for _c in ("FAIL", "USE_EXISTING"):
    policy("running", "UNSPECIFIED", _c)
policy("completed", "UNSPECIFIED", "USE_EXISTING")


@group.probe
def same_request_id(c: Ctx) -> Observation:
    aid, tq, rid = c.id("act"), c.id("tq"), c.id("request")
    a = start(c, aid, tq, request_id=rid)
    b = start(c, aid, tq, request_id=rid)
    done(c, c.poll_act(tq))
    return {"first": a, "again": b, "after_end": start(c, aid, tq, request_id=rid)}


@group.probe
def workflow_may_have_same_id(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    c.start(aid, tq)
    return {"workflow": c.status(aid), "activity": status(c, aid)}


@group.probe
def poll_waits_for_end(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    b = c.bg(c.obs, "PollActivityExecution", activity_id=aid, timeout=15)
    c.settle(0.5)
    done(c, c.poll_act(tq))
    return b.get()


@group.probe
def poll_gives_up_empty(c: Ctx) -> Observation:
    """Near the caller's deadline the answer is empty, not an error."""
    aid, tq, run = new(c)
    return c.obs("PollActivityExecution", activity_id=aid, timeout=4)


@group.probe
def describe_long_poll(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    token = c.call("DescribeActivityExecution", activity_id=aid).long_poll_token
    b = c.bg(c.call, "DescribeActivityExecution", activity_id=aid, run_id=run, long_poll_token=token, timeout=15)
    c.settle(0.5)
    c.poll_act(tq)
    r = b.get()
    return {"run_state": int(r.info.run_state), "token_changed": r.long_poll_token != token}


@group.probe
def describe_long_poll_needs_run_id(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    token = c.call("DescribeActivityExecution", activity_id=aid).long_poll_token
    return {
        "without_run": c.err("DescribeActivityExecution", activity_id=aid, long_poll_token=token, timeout=4),
        "garbage": c.err(
            "DescribeActivityExecution", activity_id=aid, run_id=run, long_poll_token=b"garbage", timeout=4
        ),
    }


# ---- list and count


def visible(c: Ctx, q: str, n: int) -> None:
    c.until(lambda: c.call("CountActivityExecutions", query=q).count == n, every=0.3)


@group.probe
def list_and_count(c: Ctx) -> Observation:
    wtype = c.id("type")
    ids = []
    tq = c.id("tq")
    for _i in range(3):
        aid = c.id("act")
        c.call("StartActivityExecution", **fields(c, aid, tq, activity_type={"name": wtype}))
        ids.append(aid)
    visible(c, f"ActivityType = '{wtype}'", 3)
    done(c, c.poll_act(tq))
    visible(c, f"ActivityType = '{wtype}' AND ExecutionStatus = 'Completed'", 1)

    def lst(q: str) -> Json:
        return c.obs(
            "ListActivityExecutions", query=q, pick=lambda r: sorted(c.norm(e.activity_id) for e in r.executions)
        )

    e = c.call("ListActivityExecutions", query=f"ActivityType = '{wtype}' AND ExecutionStatus = 'Completed'").executions
    groups = c.call("CountActivityExecutions", query=f"ActivityType = '{wtype}' GROUP BY ExecutionStatus")
    return {
        "type": lst(f"ActivityType = '{wtype}'"),
        "running": len(lst(f"ActivityType = '{wtype}' AND ExecutionStatus = 'Running'")["ok"]),
        "queue": lst(f"TaskQueue = '{tq}'"),
        "none": lst("ActivityType = 'nope'"),
        "groups": sorted(
            ({"values": [c.n.payload(p) for p in g.group_values], "count": g.count} for g in groups.groups), key=str
        ),
        "entry_fields": sorted(f.name for f, _ in e[0].ListFields()) if e else None,
        "in_workflow_list": c.call("CountWorkflowExecutions", query=f"WorkflowId = '{ids[0]}'").count,
    }


for _n, _q in [
    ("unknown_attribute", "Nope = 1"),
    ("malformed", "this is not"),
    ("workflow_type", "WorkflowType = 'x'"),
    ("workflow_id", "WorkflowId = 'x'"),
    ("status_paused", "ExecutionStatus = 'Paused'"),
    ("status_bad", "ExecutionStatus = 'Nope'"),
    ("order_by", "ORDER BY StartTime"),
    ("close_time", "CloseTime IS NULL AND ActivityId = 'x'"),
    ("starts_with", "ActivityId STARTS_WITH 'no-such-'"),
    ("group_by_type", "GROUP BY ActivityType"),
]:
    group.add(
        "list_query_" + _n,
        lambda c, q=_q: {
            "list": c.obs("ListActivityExecutions", query=q, pick=lambda r: {}),
            "count": c.obs("CountActivityExecutions", query=q, pick=lambda r: {}),
        },
    )


# ---- operator commands


@group.probe
def pause_and_unpause(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    a = c.obs("PauseActivityExecution", activity_id=aid, identity="me", reason="why")
    mid = status(c, aid)
    none = c.no_act(tq)
    b = c.obs("UnpauseActivityExecution", activity_id=aid, identity="me")
    t = c.poll_act(tq)
    return {"pause": a, "paused": mid, "task_while_paused": not none, "unpause": b, "attempt": t.attempt}


@group.probe
def reset(c: Ctx) -> Observation:
    aid, tq, run = new(c, retry_policy={"initial_interval": "100s"})
    fail(c, c.poll_act(tq))
    o = c.obs("ResetActivityExecution", activity_id=aid, identity="me")
    t = c.poll_act(tq)
    return {"answer": o, "attempt": t.attempt}


@group.probe
def update_options(c: Ctx) -> Observation:
    aid, tq, run = new(c)
    return c.obs(
        "UpdateActivityExecutionOptions",
        activity_id=aid,
        identity="me",
        activity_options={"start_to_close_timeout": "99s"},
        update_mask="startToCloseTimeout",
    )


for _m in (
    "PauseActivityExecution",
    "UnpauseActivityExecution",
    "ResetActivityExecution",
    "UpdateActivityExecutionOptions",
):
    _x = (
        {"activity_options": {"start_to_close_timeout": "9s"}, "update_mask": "startToCloseTimeout"}
        if "Options" in _m
        else {}
    )
    group.add("operator_unknown_" + _m, lambda c, m=_m, x=_x: c.err(m, activity_id="probe-nope", identity="me", **x))

    def _closed(c: Ctx, m: str = _m, x: Json = _x) -> Observation:
        aid, tq, run = new(c)
        done(c, c.poll_act(tq))
        return c.err(m, activity_id=aid, identity="me", **x)

    group.add("operator_closed_" + _m, _closed)
