"""Activities, timers and markers."""

from collections.abc import Sequence
from typing import Any

from probelib import Json, app_failure, cmd, cmd_activity, cmd_timer, exe, payload, payloads
from watch import Watch

from situations import ATTRIBUTES, HEADER, MEMO, META, SITUATIONS, situation


@situation
def activity_scheduled(s: Watch) -> None:
    wid, tq, run, atq = s.activity()
    s.tell(wid, run)


@situation
def activity_scheduled_with_everything(s: Watch) -> None:
    wid, tq, run, atq = s.activity(
        input=payloads("i"),
        heartbeat_timeout="50s",
        schedule_to_close_timeout="500s",
        schedule_to_start_timeout="400s",
        retry_policy={"maximum_attempts": 3, "non_retryable_error_types": ["x"]},
        priority={"priority_key": 2},
        **HEADER,
        **META,
    )
    s.tell(wid, run)
    s.poll_act(atq)
    s.tell(wid, run)


@situation
def activity_scheduled_with_empty_messages(s: Watch) -> None:
    wid, tq, run, atq = s.activity(
        input={},
        header={},
        retry_policy={},
        priority={},
        heartbeat_timeout="0s",
        schedule_to_close_timeout="0s",
        schedule_to_start_timeout="0s",
    )
    s.tell(wid, run)
    s.poll_act(atq)


@situation
def activity_of_workflow_with_timeouts(s: Watch) -> None:
    atq = s.id("atq")
    wid, tq, run = s.started(cmd_activity(atq), workflow_run_timeout="100s", priority={"priority_key": 2})
    s.poll_act(atq)
    s.tell(wid, run)


@situation
def activity_started_and_heartbeats(s: Watch) -> None:
    wid, tq, run, atq = s.activity(heartbeat_timeout="50s")
    t = s.poll_act(atq)
    s.tell(wid, run)
    s.call("RecordActivityTaskHeartbeat", task_token=t.task_token)
    s.tell(wid, run)
    s.call("RecordActivityTaskHeartbeat", task_token=t.task_token, details=payloads("half"), identity="me")
    s.call("RecordActivityTaskHeartbeatById", workflow_id=wid, activity_id="a", details=payloads("half"), identity="me")
    s.tell(wid, run)
    s.call("RespondActivityTaskCompleted", task_token=t.task_token, result=payloads("r"), identity="me")
    s.tell(wid, run)


@situation
def activity_between_attempts(s: Watch) -> None:
    wid, tq, run, atq = s.activity(heartbeat_timeout="50s", retry_policy={"initial_interval": "600s"})
    t = s.poll_act(atq)
    s.call(
        "RespondActivityTaskFailed",
        task_token=t.task_token,
        failure=app_failure(),
        identity="me",
        last_heartbeat_details=payloads("half"),
    )
    s.tell(wid, run)


@situation
def activity_on_its_second_attempt(s: Watch) -> None:
    wid, tq, run, atq = s.activity(heartbeat_timeout="50s", retry_policy={"initial_interval": "0.1s"})
    t = s.poll_act(atq)
    s.call("RecordActivityTaskHeartbeat", task_token=t.task_token, details=payloads("half"))
    s.call("RespondActivityTaskFailed", task_token=t.task_token, failure=app_failure())
    t = s.poll_act(atq)
    s.tell(wid, run)
    s.call("RespondActivityTaskCompleted", task_token=t.task_token)
    s.tell(wid, run)


@situation
def activity_cancel_requested(s: Watch) -> None:
    wid, tq, run, atq = s.activity(heartbeat_timeout="50s")
    t = s.poll_act(atq)
    s.signal(wid)
    s.complete(s.poll_wft(tq), cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=5))
    s.tell(wid, run)
    s.call("RecordActivityTaskHeartbeat", task_token=t.task_token, details=payloads("half"))
    s.call("RespondActivityTaskCanceled", task_token=t.task_token, details=payloads("d"), identity="me")
    s.tell(wid, run)


@situation
def activity_canceled_before_it_starts(s: Watch) -> None:
    wid, tq, run, atq = s.activity()
    s.signal(wid)
    s.complete(s.poll_wft(tq), cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=5))
    s.tell(wid, run)


def activity_ends(name: str, method: str, **kw: Any) -> None:
    def fn(s: Watch) -> None:
        wid, tq, run, atq = s.activity(retry_policy={"maximum_attempts": 1})
        t = s.poll_act(atq)
        if "Canceled" in method:
            s.signal(wid)
            s.complete(s.poll_wft(tq), cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=5))
        who: Json = (
            {"workflow_id": wid, "activity_id": "a"} if method.endswith("ById") else {"task_token": t.task_token}
        )
        s.call(method, **who, **kw)
        s.tell(wid, run)

    SITUATIONS["activity_" + name] = fn


activity_ends("completed_without_result", "RespondActivityTaskCompleted")
activity_ends("completed_with_empty_result", "RespondActivityTaskCompleted", result={})
activity_ends("completed_by_id", "RespondActivityTaskCompletedById", result=payloads("r"))
activity_ends("failed", "RespondActivityTaskFailed", failure=app_failure())
activity_ends("failed_without_failure", "RespondActivityTaskFailed")
activity_ends("failed_by_id", "RespondActivityTaskFailedById", failure=app_failure())
activity_ends("canceled_without_details", "RespondActivityTaskCanceled")
activity_ends("canceled_by_id", "RespondActivityTaskCanceledById", details=payloads("d"))


def activity_times_out(name: str, start: bool = True, **kw: Any) -> None:
    def fn(s: Watch) -> None:
        wid, tq, run, atq = s.activity(**dict({"retry_policy": {"maximum_attempts": 1}}, **kw))
        if start:
            t = s.poll_act(atq)
            if "heartbeat_timeout" in kw:
                s.call("RecordActivityTaskHeartbeat", task_token=t.task_token, details=payloads("half"))
        if "retry_policy" in kw:
            s.until(lambda: s.describe(wid).pending_activities[0].attempt > 1)
        else:
            s.wait_event(wid, "ActivityTaskTimedOut")
        s.tell(wid, run)

    SITUATIONS["activity_times_out_" + name] = fn


activity_times_out("start_to_close", start_to_close_timeout="1s")
activity_times_out(
    "start_to_close_and_is_retried", start_to_close_timeout="1s", retry_policy={"initial_interval": "600s"}
)
activity_times_out("schedule_to_start", start=False, schedule_to_start_timeout="1s")
activity_times_out("schedule_to_close", schedule_to_close_timeout="2s")
activity_times_out("heartbeat", heartbeat_timeout="2s")


@situation
def activity_eager(s: Watch) -> None:
    wid, tq, run = s.new()
    eager: Json = {"request_eager_execution": True}
    r = s.complete(s.poll_wft(tq), cmd_activity(tq, **HEADER, **eager), cmd_activity(tq, "b", **eager))
    for t in r.activity_tasks:
        s.call("RespondActivityTaskCompleted", task_token=t.task_token)
    s.tell(wid, run)


@situation
def activity_gone(s: Watch) -> None:
    wid, tq, run, atq = s.activity()
    t = s.poll_act(atq)
    s.call("TerminateWorkflowExecution", workflow_execution=exe(wid))
    s.fails("RecordActivityTaskHeartbeat", task_token=t.task_token)
    s.fails("RespondActivityTaskCompleted", task_token=t.task_token)


# ---- other commands


def commands(
    name: str, *cc: Json, start: Json | None = None, wait: str | None = None, then: Sequence[Json] = ()
) -> None:
    def fn(s: Watch) -> None:
        wid, tq, run = s.started(*cc, **(start or {}))
        if wait:
            s.wait_event(wid, wait)
        if then:
            s.signal(wid)
            s.complete(s.poll_wft(tq), *then)
        s.tell(wid, run, "Running")

    SITUATIONS["command_" + name] = fn


commands("timer", cmd_timer())
commands("timer_with_summary", {**cmd_timer(), **META})
commands("timer_fired", cmd_timer("t", "1s"), wait="TimerFired")
commands("timer_canceled", cmd_timer(), then=[cmd("CANCEL_TIMER", timer_id="t")])
commands("marker", cmd("RECORD_MARKER", marker_name="m"))
commands(
    "marker_with_everything",
    cmd("RECORD_MARKER", marker_name="m", details={"d": payloads("x"), "e": {}}, failure=app_failure(), **HEADER),
)
commands("marker_with_empty_messages", cmd("RECORD_MARKER", marker_name="m", header={}))
commands("upsert_search_attributes", cmd("UPSERT_WORKFLOW_SEARCH_ATTRIBUTES", **ATTRIBUTES))
commands(
    "upsert_that_removes",
    cmd("UPSERT_WORKFLOW_SEARCH_ATTRIBUTES", search_attributes={"indexed_fields": {"CK": payload(b"", "binary/null")}}),
    start=ATTRIBUTES,
)
commands("modify_memo", cmd("MODIFY_WORKFLOW_PROPERTIES", upserted_memo=MEMO["memo"]))
commands(
    "modify_memo_that_removes",
    cmd("MODIFY_WORKFLOW_PROPERTIES", upserted_memo={"fields": {"m": payload(b"", "binary/null")}}),
    start=MEMO,
)
