"""Polls, completions and failures."""

from typing import Any

from probelib import Ctx, Json, Observation, cmd_activity, cmd_complete, cmd_timer, exe, payloads

from groups.workflow_task import X1001, fail, group, shape, signal

_kw: Any
for _n, _kw in [
    ("queue_missing", dict(task_queue=None)),
    ("queue_name_missing", dict(task_queue={})),
    ("queue_name_1001", dict(task_queue={"name": X1001})),
    ("sticky_without_normal_name", dict(task_queue={"name": "s", "kind": "TASK_QUEUE_KIND_STICKY"})),
    ("queue_kind_unknown", dict(task_queue={"name": "q", "kind": 9})),
    ("queue_reserved_prefix", dict(task_queue={"name": "/_sys/abc"})),
    ("identity_missing", dict(identity=None)),
    ("identity_1001", dict(identity=X1001)),
    ("versioned_without_build_id", dict(worker_version_capabilities={"use_versioning": True})),
    (
        "deployment_without_name",
        dict(deployment_options={"build_id": "b", "worker_versioning_mode": "WORKER_VERSIONING_MODE_VERSIONED"}),
    ),
    (
        "deployment_without_build_id",
        dict(deployment_options={"deployment_name": "d", "worker_versioning_mode": "WORKER_VERSIONING_MODE_VERSIONED"}),
    ),
]:
    for _m in ("PollWorkflowTaskQueue", "PollActivityTaskQueue", "PollNexusTaskQueue"):
        if _n in ("sticky_without_normal_name",) and _m != "PollWorkflowTaskQueue":
            continue

        def _poll(c: Ctx, m: str = _m, kw: Json = _kw) -> Observation:
            f: Json = dict(task_queue={"name": c.id("tq")}, identity="probe", timeout=3)
            f.update(kw)
            return c.err(m, **f)

        group.add(
            "{}_{}".format(
                {
                    "PollWorkflowTaskQueue": "poll",
                    "PollActivityTaskQueue": "poll_activity",
                    "PollNexusTaskQueue": "poll_nexus",
                }[_m],
                _n,
            ),
            _poll,
        )


@group.probe
def first_task_whole(c: Ctx) -> Observation:
    wid, tq, run = c.new(input=payloads("in"))
    t = c.poll_wft(tq)
    return c.norm(t)


@group.probe
def first_task_has_times(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    e = {x.event_id: x for x in t.history.events}
    return {"scheduled": t.scheduled_time == e[2].event_time, "started": t.started_time == e[3].event_time}


@group.probe
def second_task_on_normal_queue_has_full_history(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    signal(c, wid)
    return shape(c, c.poll_wft(tq))


@group.probe
def stored_history_while_started(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    before = c.history(wid)
    c.poll_wft(tq)
    return {"before": before, "after": c.history(wid)}


@group.probe
def started_event_whole(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.poll_wft(tq)
    return c.event(c.events(wid)[2])


@group.probe
def completed_event_whole(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = c.complete_obs(
        c.poll_wft(tq),
        sdk_metadata={"sdk_name": "s", "sdk_version": "1", "core_used_flags": [3]},
        binary_checksum="sum",
        metering_metadata={"nonfirst_local_activity_execution_attempts": 1},
    )
    return {"answer": o, "event": c.event(c.events(wid)[3])}


@group.probe
def one_task_one_poller(c: Ctx) -> Observation:
    """A task that was handed out is not handed out again."""
    wid, tq, run = c.new()
    c.poll_wft(tq)
    return c.no_wft(tq)


@group.probe
def poll_waits_for_task(c: Ctx) -> Observation:
    wid, tq = c.id("wf"), c.id("tq")
    b = c.bg(c.poll_wft, tq)
    c.settle(0.6)
    c.start(wid, tq)
    return shape(c, b.get())


@group.probe
def no_task_for_other_type_of_queue(c: Ctx) -> Observation:
    """A workflow's task does not go to activity pollers of the same queue name."""
    wid, tq, run = c.new()
    return {"empty": c.no_act(tq)}


@group.probe
def backlog_hint(c: Ctx) -> Observation:
    tq = c.id("tq")
    for _i in range(3):
        c.start(c.id("wf"), tq)
    c.settle(1.0)
    t = c.poll_wft(tq)
    return {"hint_over_0": t.backlog_count_hint > 0}


@group.probe_with(seconds=60)
def long_history_is_paged(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.signals(wid, 280)
    t = c.poll_wft(tq)
    n, token, pages = len(t.history.events), t.next_page_token, 1
    while token:
        r = c.call("GetWorkflowExecutionHistory", execution=exe(wid, run), next_page_token=token)
        n += len(r.history.events)
        token = r.next_page_token
        pages += 1
    return {"first_page": len(t.history.events), "all": n, "pages": pages, "started": t.started_event_id}


# ---- completing


@group.probe
def no_commands(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = c.complete_obs(c.poll_wft(tq))
    return {"answer": o, "history": c.history(wid), "status": c.status(wid)}


@group.probe
def token_garbage(c: Ctx) -> Observation:
    return {
        "complete": c.err("RespondWorkflowTaskCompleted", task_token=b"garbage"),
        "fail": c.err("RespondWorkflowTaskFailed", task_token=b"garbage"),
    }


@group.probe
def token_empty(c: Ctx) -> Observation:
    return {
        "complete": c.err("RespondWorkflowTaskCompleted", task_token=b""),
        "fail": c.err("RespondWorkflowTaskFailed", task_token=b""),
    }


@group.probe
def token_of_activity(c: Ctx) -> Observation:
    atq = c.id("atq")
    wid, tq, run = c.started(cmd_activity(atq))
    t = c.poll_act(atq)
    return c.err("RespondWorkflowTaskCompleted", task_token=t.task_token)


@group.probe
def twice(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.complete(t, cmd_timer())
    return {"again": c.complete_obs(t, cmd_timer()), "fail": fail(c, t), "history": c.history(wid)}


@group.probe
def twice_after_close(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.complete(t, cmd_complete("x"))
    return {"again": c.complete_obs(t, cmd_complete("x")), "fail": fail(c, t)}


@group.probe
def after_terminate(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    return {"complete": c.complete_obs(t, cmd_complete("x")), "fail": fail(c, t)}


@group.probe
def stale_after_timeout(c: Ctx) -> Observation:
    """The first try timed out and a second one is on its way."""
    wid, tq, run = c.new(workflow_task_timeout="1s")
    t = c.poll_wft(tq)
    c.wait_event(wid, "WorkflowTaskTimedOut")
    late = c.complete_obs(t, cmd_timer())
    t2 = c.poll_wft(tq)
    later = c.complete_obs(t, cmd_timer())
    return {
        "late": late,
        "later": later,
        "second": shape(c, t2),
        "complete": c.complete_obs(t2, cmd_timer()),
        "history": c.history(wid),
    }


@group.probe
def timed_out_event(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_task_timeout="1s")
    c.poll_wft(tq)
    c.wait_event(wid, "WorkflowTaskTimedOut")
    return c.full(c.events(wid)[2:])


@group.probe
def wrong_namespace_field(c: Ctx) -> Observation:
    """The namespace of the request may not differ from the token's."""
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    return {
        "unknown": c.err("RespondWorkflowTaskCompleted", task_token=t.task_token, namespace="probe-nope"),
        "other": c.err("RespondWorkflowTaskCompleted", task_token=t.task_token, namespace="temporal-system"),
        "none": c.err("RespondWorkflowTaskCompleted", task_token=t.task_token, namespace=None),
    }


@group.probe
def identity_1001(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    return c.err("RespondWorkflowTaskCompleted", task_token=t.task_token, identity=X1001)


@group.probe
def force_new_task(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = c.complete_obs(c.poll_wft(tq), force_create_new_workflow_task=True)
    return {"answer": o, "history": c.history(wid), "next": shape(c, c.poll_wft(tq))}


@group.probe
def force_new_task_inline(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    r = c.complete(c.poll_wft(tq), force_create_new_workflow_task=True, return_new_workflow_task=True)
    return {"inline": shape(c, r.workflow_task), "stored": c.history(wid)}


@group.probe
def force_new_task_with_timer(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    c.complete(c.poll_wft(tq), cmd_timer(), force_create_new_workflow_task=True)
    return c.history(wid)


@group.probe
def return_new_task_without_need(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = c.complete_obs(c.poll_wft(tq), cmd_timer(), return_new_workflow_task=True)
    return {"answer": o, "history": c.history(wid)}


@group.probe
def inline_task_whole(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    signal(c, wid)
    return c.complete_obs(t, cmd_timer(), return_new_workflow_task=True)


# ---- failing


@group.probe
def fail_whole(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    o = fail(c, t, cause="WORKFLOW_TASK_FAILED_CAUSE_NON_DETERMINISTIC_ERROR", binary_checksum="sum")
    return {"answer": o, "event": c.event(c.events(wid)[-1]), "history": c.history(wid)}


@group.probe
def fail_twice_same_token(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    t = c.poll_wft(tq)
    fail(c, t)
    return fail(c, t)


@group.probe
def fail_cause_unspecified(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = fail(c, c.poll_wft(tq))
    failed = c.last(wid, "WorkflowTaskFailed")
    assert failed
    return [o, failed["attributes"].get("cause")]


@group.probe
def fail_cause_unknown(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = fail(c, c.poll_wft(tq), cause=99)
    return [o, (c.last(wid, "WorkflowTaskFailed") or {}).get("attributes", {}).get("cause")]


@group.probe
def fail_without_failure(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = fail(c, c.poll_wft(tq), failure=None)
    return [o, c.last(wid, "WorkflowTaskFailed")]


@group.probe
def attempts_count_up_without_events(c: Ctx) -> Observation:
    """Only the first failure of a series is stored; later tries are transient."""
    wid, tq, run = c.new()
    out = []
    for _i in range(3):
        t = c.poll_wft(tq)
        out.append(shape(c, t))
        fail(c, t)
    t = c.poll_wft(tq)
    out.append(shape(c, t))
    before = c.history(wid)
    c.complete(t, cmd_timer())
    # (The time-out of a later attempt is longer, by chance.)
    return {"tasks": out, "before": before, "after": c.full(c.events(wid)[2:], drop=("start_to_close_timeout",))}


@group.probe
def signal_makes_transient_task_ordinary(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    fail(c, c.poll_wft(tq))
    t2 = c.poll_wft(tq)
    signal(c, wid)
    fail(c, t2)
    t3 = c.poll_wft(tq)
    return {"second": shape(c, t2), "third": shape(c, t3), "history": c.history(wid)}


@group.probe
def signal_while_transient_scheduled(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    fail(c, c.poll_wft(tq))
    signal(c, wid)
    t2 = c.poll_wft(tq)
    return {"second": shape(c, t2), "history": c.history(wid)}


@group.probe
def transient_task_completed_with_signal(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    fail(c, c.poll_wft(tq))
    t2 = c.poll_wft(tq)
    signal(c, wid)
    o = c.complete_obs(t2, cmd_timer())
    return {"answer": o, "history": c.history(wid)}


@group.probe
def describe_after_failures_counts_attempts(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    out = []
    for _i in range(3):
        fail(c, c.poll_wft(tq))
        out.append(c.describe(wid).pending_workflow_task.attempt)
    return out
