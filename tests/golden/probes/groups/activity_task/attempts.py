"""Polls, completions, failures, retries and time-outs."""

from typing import Any

from probelib import Ctx, Json, Observation, app_failure, cmd_activity, cmd_complete, exe, payload, payloads

from groups.activity_task import OVER, beat, canceled, done, fail, group, one, pending


@group.probe
def task_whole(c: Ctx) -> Observation:
    wid, tq, run, atq = one(
        c,
        input=payloads("in"),
        header={"fields": {"h": payload("x")}},
        heartbeat_timeout="5s",
        schedule_to_close_timeout="100s",
        priority={"priority_key": 2},
    )
    return c.norm(c.poll_act(atq))


@group.probe
def no_events_when_started(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    before = c.history(wid)
    c.poll_act(atq)
    return {"before": before, "after": c.history(wid)}


@group.probe
def poll_waits(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    atq = c.id("atq")
    b = c.bg(c.poll_act, atq)
    c.settle(0.4)
    c.complete(c.poll_wft(tq), cmd_activity(atq))
    return {"attempt": b.get().attempt}


@group.probe
def retry_task_whole(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "0.2s"}, heartbeat_timeout="9s")
    t = c.poll_act(atq)
    beat(c, t)
    fail(c, t)
    return c.norm(c.poll_act(atq))


@group.probe
def poll_with_rate_hint(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    return {"attempt": c.poll_act(atq, task_queue_metadata={"max_tasks_per_second": 1000.0}).attempt}


# ---- completing


@group.probe
def completed_events(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    o = done(c, c.poll_act(atq))
    return {"answer": o, "events": c.full(c.events(wid)[5:])}


@group.probe
def completed_without_result(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    o = done(c, c.poll_act(atq), result=None)
    return {"answer": o, "event": c.event(c.events(wid)[6])}


@group.probe
def completed_twice(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    t = c.poll_act(atq)
    done(c, t)
    return {"complete": done(c, t), "fail": fail(c, t), "cancel": canceled(c, t), "heartbeat": beat(c, t)}


@group.probe
def completed_over_2_mib(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    o = done(c, c.poll_act(atq), result=OVER)
    c.wait_event(wid, "ActivityTaskFailed")
    return {"answer": o, "event": c.last(wid, "ActivityTaskFailed")}


@group.probe
def failed_over_2_mib(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"maximum_attempts": 1})
    o = fail(c, c.poll_act(atq), failure=app_failure("x" * 2097153))
    e = c.last(wid, "ActivityTaskFailed")
    return {"answer": o, "info": {k: v for k, v in e["attributes"]["failure"].items() if k != "message"} if e else None}


@group.probe
def after_workflow_completed(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    t = c.poll_act(atq)
    c.signal(wid)
    c.complete(c.poll_wft(tq), cmd_complete("x"))
    return {"complete": done(c, t), "fail": fail(c, t), "heartbeat": beat(c, t), "cancel": canceled(c, t)}


@group.probe
def after_workflow_terminated(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    t = c.poll_act(atq)
    c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    return {"complete": done(c, t), "heartbeat": beat(c, t)}


@group.probe
def not_started_and_workflow_terminated(c: Ctx) -> Observation:
    """The task is dropped from the queue."""
    wid, tq, run, atq = one(c)
    c.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    return {"task": not c.no_act(atq)}


@group.probe
def completed_during_workflow_task(c: Ctx) -> Observation:
    """The events wait until the workflow task ends."""
    wid, tq, run, atq = one(c)
    t = c.poll_act(atq)
    c.signal(wid)
    w = c.poll_wft(tq)
    done(c, t)
    before = c.history(wid)
    c.complete(w)
    return {"before": before, "after": c.history(wid)}


# ---- failing and retrying


@group.probe
def failed_retries(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "0.2s", "maximum_attempts": 2})
    t = c.poll_act(atq)
    first = fail(c, t)
    mid = c.history(wid)
    t2 = c.poll_act(atq)
    second = fail(c, t2)
    return {
        "answers": [first, second],
        "attempts": [t.attempt, t2.attempt],
        "between": mid,
        "events": c.full(c.events(wid)[5:]),
    }


@group.probe
def stale_attempt_token(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "0.2s"})
    t = c.poll_act(atq)
    fail(c, t)
    between = done(c, t)
    c.poll_act(atq)
    return {"between_attempts": between, "complete": done(c, t), "fail": fail(c, t), "heartbeat": beat(c, t)}


@group.probe
def failed_non_retryable(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    fail(c, c.poll_act(atq), failure=app_failure("no", non_retryable=True))
    return c.full(c.events(wid)[5:7])


@group.probe
def failed_non_retryable_type(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"non_retryable_error_types": ["Boom"]})
    fail(c, c.poll_act(atq))
    return c.event(c.events(wid)[6])


@group.probe
def failed_one_attempt(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"maximum_attempts": 1})
    fail(c, c.poll_act(atq))
    return c.event(c.events(wid)[6])


@group.probe
def failed_no_time_left(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, schedule_to_close_timeout="3s", retry_policy={"initial_interval": "60s"})
    fail(c, c.poll_act(atq))
    return c.event(c.events(wid)[6])


@group.probe
def failed_without_failure(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"maximum_attempts": 1})
    o = fail(c, c.poll_act(atq), failure=None)
    return {"answer": o, "history": c.history(wid)}


@group.probe
def failed_with_next_retry_delay(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    f = app_failure()
    f["application_failure_info"]["next_retry_delay"] = "1000s"
    fail(c, c.poll_act(atq), failure=f)
    return pending(c, wid)


@group.probe
def failed_with_last_heartbeat_details(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "0.2s"}, heartbeat_timeout="9s")
    fail(c, c.poll_act(atq), last_heartbeat_details=payloads("last"))
    t = c.poll_act(atq)
    return c.norm(t.heartbeat_details)


@group.probe
def failed_with_canceled_failure(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c)
    o = fail(c, c.poll_act(atq), failure={"message": "c", "source": "probe", "canceled_failure_info": {}})
    return {"answer": o, "history": c.history(wid)}


@group.probe
def failed_with_timeout_failure(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "100s"})
    o = fail(
        c,
        c.poll_act(atq),
        failure={
            "message": "t",
            "source": "probe",
            "timeout_failure_info": {"timeout_type": "TIMEOUT_TYPE_START_TO_CLOSE"},
        },
    )
    return {"answer": o, "history": c.history(wid)}


@group.probe
def failed_with_server_failure(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "100s"})
    o = fail(
        c, c.poll_act(atq), failure={"message": "t", "source": "probe", "server_failure_info": {"non_retryable": True}}
    )
    return {"answer": o, "history": c.history(wid)}


@group.probe
def retry_coefficient(c: Ctx) -> Observation:
    """Interval of the second retry: initial times coefficient."""
    wid, tq, run, atq = one(c, retry_policy={"initial_interval": "0.2s", "backoff_coefficient": 500})
    fail(c, c.poll_act(atq))
    fail(c, c.poll_act(atq))
    return [p["current_retry_interval"] for p in pending(c, wid)]


@group.probe
def retry_maximum_interval(c: Ctx) -> Observation:
    wid, tq, run, atq = one(
        c, retry_policy={"initial_interval": "0.2s", "backoff_coefficient": 500, "maximum_interval": "7s"}
    )
    fail(c, c.poll_act(atq))
    fail(c, c.poll_act(atq))
    return [p["current_retry_interval"] for p in pending(c, wid)]


# ---- time-outs


def timeout(name: str, event_wait: float = 10, start_it: bool = True, beat_it: bool = False, **kw: Any) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run, atq = one(c, **kw)
        t = c.poll_act(atq) if start_it else None
        if beat_it:
            beat(c, t)
        c.wait_event(wid, "ActivityTaskTimedOut", seconds=event_wait)
        evs = [e for e in c.events(wid) if e.event_id > 5]
        return {"events": c.full(evs), "late": done(c, t) if t else None}

    group.add("timeout_" + name, fn)


ONCE: Json = {"retry_policy": {"maximum_attempts": 1}}
timeout("start_to_close", start_to_close_timeout="1s", **ONCE)
timeout("schedule_to_start", start_it=False, schedule_to_start_timeout="1s")
timeout("schedule_to_close_not_started", start_it=False, start_to_close_timeout=None, schedule_to_close_timeout="1s")
timeout("schedule_to_close_started", start_to_close_timeout=None, schedule_to_close_timeout="1s")
timeout("heartbeat", heartbeat_timeout="1s", beat_it=True, **ONCE)
timeout("heartbeat_never_sent", heartbeat_timeout="1s", **ONCE)
timeout(
    "start_to_close_no_time_to_retry",
    start_to_close_timeout="1s",
    schedule_to_close_timeout="1.5s",
    retry_policy={"initial_interval": "10s"},
)
timeout(
    "start_to_close_non_retryable_type",
    start_to_close_timeout="1s",
    retry_policy={"non_retryable_error_types": ["TemporalTimeout:StartToClose"]},
)
timeout(
    "heartbeat_non_retryable_type",
    heartbeat_timeout="1s",
    retry_policy={"non_retryable_error_types": ["TemporalTimeout:Heartbeat"]},
)


@group.probe
def timeout_start_to_close_is_retried(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, start_to_close_timeout="1s", retry_policy={"initial_interval": "0.2s"})
    c.poll_act(atq)
    t2 = c.poll_act(atq, timeout=10)
    p = pending(c, wid)
    return {"attempt": t2.attempt, "pending_failure": p[0].get("last_failure"), "history": c.history(wid)}


@group.probe
def timeout_heartbeat_details_kept_for_retry(c: Ctx) -> Observation:
    wid, tq, run, atq = one(c, heartbeat_timeout="1s", retry_policy={"initial_interval": "0.2s"})
    beat(c, c.poll_act(atq))
    t2 = c.poll_act(atq, timeout=10)
    return {"attempt": t2.attempt, "details": c.norm(t2.heartbeat_details)}
