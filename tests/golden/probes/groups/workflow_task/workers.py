"""Sticky queues, workers that shut down, bad binaries and time-outs."""

from typing import Any

from probelib import Ctx, Json, Observation, app_failure, cmd, cmd_complete, cmd_fail, cmd_timer, exe

from groups.workflow_task import X1001, fail, group, shape, signal


def sticky(c: Ctx, tq: str, wait: str = "10s") -> tuple[Any, Json]:
    s = c.id("sticky")
    return s, {
        "worker_task_queue": {"name": s, "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": tq},
        "schedule_to_start_timeout": wait,
    }


@group.probe
def sticky_task_has_only_new_events(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    s, a = sticky(c, tq)
    c.complete(c.poll_wft(tq), cmd_timer(), sticky_attributes=a)
    b = c.bg(c.poll_wft, s, sticky_of=tq)
    c.settle(0.5)
    signal(c, wid)
    t = b.get()
    return {
        "task": shape(c, t),
        "scheduled": c.event(c.events(wid)[-2]),
        "queue": c.norm(t.workflow_execution_task_queue),
    }


@group.probe
def sticky_times_out_to_normal_queue(c: Ctx) -> Observation:
    """The poller was there a moment ago, so the task waits on the sticky queue."""
    wid, tq, run = c.new()
    s, a = sticky(c, tq, "1s")
    c.complete(c.poll_wft(tq), cmd_timer(), sticky_attributes=a)
    b = c.bg(lambda: c.no_wft(s, timeout=3.0))
    b.get()
    signal(c, wid)
    c.wait_event(wid, "WorkflowTaskTimedOut", seconds=8)
    t = c.poll_wft(tq)
    return {"task": shape(c, t), "history": c.full(c.events(wid)[5:])}


@group.probe
def sticky_without_any_poller_goes_to_normal_queue(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    s, a = sticky(c, tq, "20s")
    c.complete(c.poll_wft(tq), cmd_timer(), sticky_attributes=a)
    signal(c, wid)
    t = c.poll_wft(tq)
    return {
        "task": shape(c, t),
        "history": c.history(wid),
        "scheduled": c.event([e for e in c.events(wid) if e.event_id == 7][0]),
    }


@group.probe
def sticky_after_shutdown_worker(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    s, a = sticky(c, tq, "20s")
    c.complete(c.poll_wft(tq), cmd_timer(), sticky_attributes=a)
    o = c.err("ShutdownWorker", sticky_task_queue=s, identity="probe-worker", reason="bye")
    signal(c, wid)
    t = c.poll_wft(tq)
    return {"shutdown": o, "task": shape(c, t), "history": c.history(wid)}


@group.probe
def sticky_reset(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    s, a = sticky(c, tq, "20s")
    c.complete(c.poll_wft(tq), cmd_timer(), sticky_attributes=a)
    o = c.obs("ResetStickyTaskQueue", execution=exe(wid))
    signal(c, wid)
    t = c.poll_wft(tq)
    return {"reset": o, "task": shape(c, t), "scheduled": c.event([e for e in c.events(wid) if e.event_id == 7][0])}


for _n, _e in [
    ("execution_missing", None),
    ("workflow_id_missing", {}),
    ("unknown", {"workflow_id": "probe-nope"}),
    ("run_id_malformed", {"workflow_id": "probe-nope", "run_id": "abc"}),
]:
    group.add("reset_sticky_" + _n, lambda c, e=_e: c.err("ResetStickyTaskQueue", execution=e))


@group.probe
def reset_sticky_of_closed(c: Ctx) -> Observation:
    return c.err("ResetStickyTaskQueue", execution=exe(c.closed("complete")[0]))


@group.probe
def sticky_task_failed_goes_to_normal_queue(c: Ctx) -> Observation:
    """The first failure on a sticky queue leaves the attempt at 1."""
    wid, tq, run = c.new()
    s, a = sticky(c, tq)
    c.complete(c.poll_wft(tq), cmd_timer(), sticky_attributes=a)
    b = c.bg(c.poll_wft, s, sticky_of=tq)
    c.settle(0.5)
    signal(c, wid)
    fail(c, b.get())
    t = c.poll_wft(tq)
    return {"task": shape(c, t), "history": c.history(wid)}


@group.probe
def sticky_cleared_by_completion_without_it(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    s, a = sticky(c, tq)
    c.complete(c.poll_wft(tq), cmd_timer(), sticky_attributes=a)
    b = c.bg(c.poll_wft, s, sticky_of=tq)
    c.settle(0.5)
    signal(c, wid)
    c.complete(b.get())
    signal(c, wid)
    return shape(c, c.poll_wft(tq))


_a: Any
for _n, _a in [
    ("empty", {}),
    ("without_timeout", {"worker_task_queue": {"name": "s"}}),
    ("zero_timeout", {"worker_task_queue": {"name": "s"}, "schedule_to_start_timeout": "0s"}),
    ("negative_timeout", {"worker_task_queue": {"name": "s"}, "schedule_to_start_timeout": "-1s"}),
    ("without_queue", {"schedule_to_start_timeout": "5s"}),
    ("queue_without_name", {"worker_task_queue": {}, "schedule_to_start_timeout": "5s"}),
]:

    def _sticky(c: Ctx, a: Json = _a) -> Observation:
        wid, tq, run = c.new()
        o = c.complete_obs(c.poll_wft(tq), cmd_timer(), sticky_attributes=a)
        return {"answer": o, "history": c.history(wid)}

    group.add("sticky_attributes_" + _n, _sticky)


@group.probe
def poll_sticky_queue_of_unknown_normal_name(c: Ctx) -> Observation:
    return c.obs(
        "PollWorkflowTaskQueue",
        timeout=3,
        task_queue={"name": c.id("s"), "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": c.id("n")},
    )


# ---- shutdown worker


@group.probe
def shutdown_worker_plain(c: Ctx) -> Observation:
    return c.obs("ShutdownWorker", sticky_task_queue="no-such", identity="me")


@group.probe
def shutdown_worker_nothing_set(c: Ctx) -> Observation:
    return c.obs("ShutdownWorker")


@group.probe
def shutdown_worker_identity_1001(c: Ctx) -> Observation:
    return c.obs("ShutdownWorker", identity=X1001)


# ---- bad binaries, workflow time-outs


@group.probe
def run_timeout_while_task_started(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_run_timeout="1s")
    t = c.poll_wft(tq)
    c.wait_status(wid, "TIMED_OUT")
    return {"history": c.full(c.events(wid)[3:]), "late": c.complete_obs(t, cmd_complete("x"))}


@group.probe
def run_timeout_before_first_poll(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_run_timeout="1s")
    c.wait_status(wid, "TIMED_OUT")
    return {"history": c.full(c.events(wid)[2:]), "task_left": not c.no_wft(tq)}


@group.probe
def execution_timeout(c: Ctx) -> Observation:
    wid, tq, run = c.new(workflow_execution_timeout="1s")
    c.wait_status(wid, "TIMED_OUT")
    return c.full(c.events(wid)[2:])


@group.probe
def run_timeout_with_retry_policy(c: Ctx) -> Observation:
    wid, tq, run = c.new(
        workflow_run_timeout="1s",
        workflow_execution_timeout="60s",
        retry_policy={"initial_interval": "1s", "maximum_attempts": 2},
    )
    c.wait_status(wid, "TIMED_OUT", run)
    evs = c.events(wid, run)
    new = evs[-1].workflow_execution_timed_out_event_attributes.new_execution_run_id
    c.run_name(new)
    first = c.events(wid, new)[0].workflow_execution_started_event_attributes
    return {
        "old": c.full(evs[2:]),
        "new_initiator": int(first.initiator),
        "attempt": first.attempt,
        "continued_failure": c.norm(first.continued_failure),
        "backoff": first.first_workflow_task_backoff.ToJsonString(),
    }


@group.probe
def workflow_fails_and_is_retried(c: Ctx) -> Observation:
    wid, tq, run = c.new(retry_policy={"initial_interval": "1s", "maximum_attempts": 2})
    c.complete(c.poll_wft(tq), cmd_fail("first"))
    evs = c.events(wid, run)
    new = evs[-1].workflow_execution_failed_event_attributes.new_execution_run_id
    c.run_name(new)
    t = c.poll_wft(tq)
    c.complete(t, cmd_fail("second"))
    first = c.events(wid, new)[0]
    return {
        "old": c.event(evs[-1]),
        "new_started": c.event(first, drop=("workflow_execution_expiration_time",)),
        "new": c.full(c.events(wid, new)[3:]),
        "status": [c.status(wid, run), c.status(wid, new)],
    }


@group.probe
def workflow_fails_non_retryable(c: Ctx) -> Observation:
    wid, tq, run = c.new(retry_policy={"initial_interval": "1s", "maximum_attempts": 5})
    c.complete(c.poll_wft(tq), cmd("FAIL_WORKFLOW_EXECUTION", failure=app_failure(non_retryable=True)))
    return c.event(c.events(wid)[-1])


@group.probe
def workflow_fails_non_retryable_type(c: Ctx) -> Observation:
    wid, tq, run = c.new(retry_policy={"initial_interval": "1s", "non_retryable_error_types": ["Boom"]})
    c.complete(c.poll_wft(tq), cmd_fail())
    return c.event(c.events(wid)[-1])


@group.probe
def workflow_fails_without_policy(c: Ctx) -> Observation:
    wid, tq, run = c.closed("fail")
    return c.event(c.events(wid)[-1])
