"""The events of valid commands."""

from collections.abc import Callable
from typing import Any

from probelib import (
    Ctx,
    Json,
    Observation,
    app_failure,
    cmd,
    cmd_activity,
    cmd_complete,
    cmd_timer,
    exe,
    payload,
    payloads,
    sa,
    short_type,
)

from groups.commands import UP, good


def applied(name: str, make: Callable[..., Any], start: Json | None = None) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.new(**(start or {}))
        o = c.complete_obs(c.poll_wft(tq), *make(c, wid, tq))
        return {"answer": o, "events": c.full(c.events(wid)[4:])}

    good.add(name, fn)


applied("timer", lambda c, w, q: [cmd_timer("my-timer", "90.5s")])
applied(
    "timer_with_metadata",
    lambda c, w, q: [{**cmd_timer(), "user_metadata": {"summary": payload("sum"), "details": payload("det")}}],
)
applied("timer_cancel_same_task", lambda c, w, q: [cmd_timer(), cmd("CANCEL_TIMER", timer_id="t")])
applied("timer_cancel_and_start_again", lambda c, w, q: [cmd_timer(), cmd("CANCEL_TIMER", timer_id="t"), cmd_timer()])
applied(
    "marker",
    lambda c, w, q: [
        cmd(
            "RECORD_MARKER",
            marker_name="m",
            details={"a": payloads(1), "b": payloads("x", 2)},
            header={"fields": {"h": payload("v")}},
            failure=app_failure("marker failed"),
        )
    ],
)
applied("complete", lambda c, w, q: [cmd_complete("r", 2)])
applied("complete_without_result", lambda c, w, q: [cmd_complete()])
applied(
    "fail",
    lambda c, w, q: [
        cmd(
            "FAIL_WORKFLOW_EXECUTION",
            failure=app_failure("outer", "T", True, stack_trace="trace", cause=app_failure("inner", "U")),
        )
    ],
)
applied("upsert_search_attributes", lambda c, w, q: [cmd(UP, search_attributes=sa(CK="k", CI=5))])
applied("upsert_null_value", lambda c, w, q: [cmd(UP, search_attributes=sa(CK=None))])
applied("upsert_predefined", lambda c, w, q: [cmd(UP, search_attributes=sa(TemporalChangeVersion=["a-1"]))])
applied(
    "modify_properties",
    lambda c, w, q: [cmd("MODIFY_WORKFLOW_PROPERTIES", upserted_memo={"fields": {"k": payload("v")}})],
)
applied(
    "activity_everything",
    lambda c, w, q: [
        cmd_activity(
            q,
            "my-activity",
            input=payloads("a", 2),
            header={"fields": {"h": payload("v")}},
            schedule_to_close_timeout="100s",
            schedule_to_start_timeout="50s",
            start_to_close_timeout="40s",
            heartbeat_timeout="10s",
            retry_policy={
                "initial_interval": "2s",
                "backoff_coefficient": 3,
                "maximum_interval": "20s",
                "maximum_attempts": 4,
                "non_retryable_error_types": ["A"],
            },
            priority={"priority_key": 4},
        )
    ],
)


def scheduled(c: Ctx, wid: str) -> Any:
    return [e for e in c.events(wid) if short_type(e) == "ActivityTaskScheduled"][
        0
    ].activity_task_scheduled_event_attributes


def timeouts(name: str, start: Json | None = None, **kw: Any) -> None:
    """What becomes of the time-outs of an activity."""

    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.new(**(start or {}))
        a: Json = dict(start_to_close_timeout=None)
        a.update(kw)
        c.complete(c.poll_wft(tq), cmd_activity(c.id("atq"), **a))
        e = scheduled(c, wid)
        return {
            f: getattr(e, f).ToJsonString() if e.HasField(f) else None
            for f in (
                "schedule_to_close_timeout",
                "schedule_to_start_timeout",
                "start_to_close_timeout",
                "heartbeat_timeout",
            )
        }

    good.add("activity_timeouts_" + name, fn)


timeouts("start_to_close", start_to_close_timeout="10s")
timeouts("schedule_to_close", schedule_to_close_timeout="10s")
timeouts("both", schedule_to_close_timeout="20s", start_to_close_timeout="10s")
timeouts("start_over_schedule_to_close", schedule_to_close_timeout="10s", start_to_close_timeout="20s")
timeouts("schedule_to_start_over_close", schedule_to_close_timeout="10s", schedule_to_start_timeout="20s")
timeouts("start_to_close_and_schedule_to_start", start_to_close_timeout="10s", schedule_to_start_timeout="7s")
timeouts("heartbeat_over_start_to_close", start_to_close_timeout="10s", heartbeat_timeout="20s")
timeouts("heartbeat", start_to_close_timeout="10s", heartbeat_timeout="3s")
timeouts("run_timeout_caps", start={"workflow_run_timeout": "30s"}, start_to_close_timeout="100s")
timeouts(
    "run_timeout_caps_all",
    start={"workflow_run_timeout": "30s"},
    start_to_close_timeout="100s",
    schedule_to_close_timeout="200s",
    schedule_to_start_timeout="150s",
    heartbeat_timeout="99s",
)
timeouts("run_timeout_fills", start={"workflow_run_timeout": "30s"}, start_to_close_timeout="10s")


def retry(name: str, **policy: Any) -> None:
    def fn(c: Ctx) -> Observation:
        wid, tq, run = c.new()
        c.complete(c.poll_wft(tq), cmd_activity(c.id("atq"), retry_policy=policy or None))
        return c.norm(scheduled(c, wid).retry_policy)

    good.add("activity_retry_" + name, fn)


retry("none_given")
retry("initial_5s", initial_interval="5s")
retry("attempts_1", maximum_attempts=1)
retry("coefficient_1", backoff_coefficient=1)
retry("maximum_interval_only", maximum_interval="3s")
retry(
    "all",
    initial_interval="2s",
    backoff_coefficient=1.5,
    maximum_interval="9s",
    maximum_attempts=7,
    non_retryable_error_types=["X", "Y"],
)


@good.probe
def activity_queue_missing_is_refused(c: Ctx) -> Observation:
    wid, tq, run = c.new()
    o = c.complete_obs(c.poll_wft(tq), cmd_activity(tq, task_queue=None))
    e = [x for x in c.events(wid) if x.event_type == 10]
    return {"answer": o, "queue": c.norm(e[0].activity_task_scheduled_event_attributes.task_queue) if e else None}


@good.probe
def activity_id_free_after_completion(c: Ctx) -> Observation:
    atq = c.id("atq")
    wid, tq, run = c.started(cmd_activity(atq))
    c.call("RespondActivityTaskCompleted", task_token=c.poll_act(atq).task_token)
    o = c.complete_obs(c.poll_wft(tq), cmd_activity(atq))
    return {"answer": o, "history": c.history(wid)}


@good.probe
def activity_eager(c: Ctx) -> Observation:
    """The worker asks for the activity at once; it comes with the answer."""
    wid, tq, run = c.new()
    r = c.complete(c.poll_wft(tq), cmd_activity(tq, request_eager_execution=True))
    a = [c.norm(t) for t in r.activity_tasks]
    o = [c.err("RespondActivityTaskCompleted", task_token=t.task_token) for t in r.activity_tasks]
    return {"tasks": a, "complete": o, "history": c.history(wid)}


@good.probe
def activity_eager_on_other_queue(c: Ctx) -> Observation:
    """The server does not mind that the queue is not the workflow's."""
    wid, tq, run = c.new()
    r = c.complete(c.poll_wft(tq), cmd_activity(c.id("atq"), request_eager_execution=True))
    return {"tasks": len(r.activity_tasks)}


@good.probe
def activity_queue_named(c: Ctx) -> Observation:
    atq = c.id("atq")
    wid, tq, run = c.started(cmd_activity(atq))
    t = c.poll_act(atq)
    return c.norm(t)


@good.probe
def timer_fires(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer("t", "1s"))
    c.poll_wft(tq)
    return {"history": c.full(c.events(wid)[4:7])}


@good.probe
def two_timers_due_together(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer("b", "1s"), cmd_timer("a", "1s"))
    c.poll_wft(tq)
    return c.history(wid)


@good.probe
def timer_canceled_later(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer())
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
    c.complete(c.poll_wft(tq), cmd("CANCEL_TIMER", timer_id="t"))
    return c.full(c.events(wid)[7:])


@good.probe
def timer_id_free_after_fire(c: Ctx) -> Observation:
    wid, tq, run = c.started(cmd_timer("t", "1s"))
    o = c.complete_obs(c.poll_wft(tq), cmd_timer("t", "5s"))
    return {"answer": o, "history": c.history(wid)}


@good.probe
def timer_fires_while_task_started_then_cancel(c: Ctx) -> Observation:
    """The buffered firing is taken back by the cancel command."""
    wid, tq, run = c.started(cmd_timer("t", "1.2s"))
    c.call("SignalWorkflowExecution", workflow_execution=exe(wid), signal_name="s")
    t = c.poll_wft(tq)
    c.sleep(2.0)
    o = c.complete_obs(t, cmd("CANCEL_TIMER", timer_id="t"))
    return {"answer": o, "history": c.history(wid)}


@good.probe
def search_attributes_merge_and_unset(c: Ctx) -> Observation:
    wid, tq, run = c.new(search_attributes=sa(CK="start", CI=1))
    c.complete(c.poll_wft(tq), cmd(UP, search_attributes=sa(CI=2)), force_create_new_workflow_task=True)
    a = c.norm(c.describe(wid).workflow_execution_info.search_attributes)
    c.complete(c.poll_wft(tq), cmd(UP, search_attributes=sa(CK=None)))
    return [a, c.norm(c.describe(wid).workflow_execution_info.search_attributes)]


@good.probe
def memo_merge_and_unset(c: Ctx) -> Observation:
    wid, tq, run = c.new(memo={"fields": {"a": payload(1), "b": payload(2)}})
    c.complete(
        c.poll_wft(tq),
        cmd("MODIFY_WORKFLOW_PROPERTIES", upserted_memo={"fields": {"b": payload(3), "c": payload(4)}}),
        force_create_new_workflow_task=True,
    )
    a = c.norm(c.describe(wid).workflow_execution_info.memo)
    c.complete(
        c.poll_wft(tq),
        cmd(
            "MODIFY_WORKFLOW_PROPERTIES",
            upserted_memo={"fields": {"a": payload(b"", "binary/null"), "c": payload(None)}},
        ),
    )
    return [a, c.norm(c.describe(wid).workflow_execution_info.memo)]
