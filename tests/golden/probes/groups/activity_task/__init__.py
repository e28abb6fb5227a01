"""Activity tasks driven by hand: poll, answer, heartbeats, retries, time-outs,
tokens, and the calls that address an activity by id."""

from typing import Any

from probelib import Ctx, Group, Json, Proto, app_failure, cmd, cmd_activity, payload, payloads

group = Group("activity_task", parallel=8)
NO_RUN = "00000000-0000-0000-0000-000000000001"
X1001 = "x" * 1001
OVER = {"payloads": [payload(b"x" * 2097153, "binary/plain")]}


def one(c: Ctx, **kw: Any) -> tuple[str, str, str, str]:
    """A workflow that has scheduled one activity: ids, queues, run id."""
    atq = c.id("atq")
    wid, tq, run = c.started(cmd_activity(atq, **kw))
    return wid, tq, run, atq


def done(c: Ctx, t: Proto, **kw: Any) -> Json:
    f: Json = dict(task_token=t.task_token, result=payloads("r"), identity="probe-worker")
    f.update(kw)
    return c.obs("RespondActivityTaskCompleted", **f)


def fail(c: Ctx, t: Proto, **kw: Any) -> Json:
    f: Json = dict(task_token=t.task_token, failure=app_failure("oops"), identity="probe-worker")
    f.update(kw)
    return c.obs("RespondActivityTaskFailed", **f)


def canceled(c: Ctx, t: Proto, **kw: Any) -> Json:
    f: Json = dict(task_token=t.task_token, details=payloads("d"), identity="probe-worker")
    f.update(kw)
    return c.obs("RespondActivityTaskCanceled", **f)


def beat(c: Ctx, t: Proto, **kw: Any) -> Json:
    f: Json = dict(task_token=t.task_token, details=payloads("half"), identity="probe-worker")
    f.update(kw)
    return c.obs("RecordActivityTaskHeartbeat", **f)


def request_cancel(c: Ctx, wid: str, tq: str, scheduled: int = 5) -> None:
    c.signal(wid)
    c.complete(c.poll_wft(tq), cmd("REQUEST_CANCEL_ACTIVITY_TASK", scheduled_event_id=scheduled))


def pending(c: Ctx, wid: str) -> list[Any]:
    return [c.norm(a) for a in c.describe(wid).pending_activities]


ops = Group("activity_operations", parallel=8)


group.message_matters("completed_twice", "canceled_without_request", "by_id_fail_not_started")
