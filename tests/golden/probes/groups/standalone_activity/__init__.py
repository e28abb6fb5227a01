"""Activities without a workflow: start, poll, describe, list, cancel,
terminate, delete, and answering their tasks."""

import uuid
from collections.abc import Sequence
from typing import Any

from probelib import Ctx, Group, Json, Proto, app_failure, payloads

group = Group("standalone_activity", parallel=6)
X1001 = "x" * 1001
NO_RUN = "00000000-0000-0000-0000-000000000001"
REUSE, CONFLICT = "ACTIVITY_ID_REUSE_POLICY_", "ACTIVITY_ID_CONFLICT_POLICY_"


def fields(c: Ctx, aid: str, tq: str, **kw: Any) -> Any:
    f = dict(
        activity_id=aid,
        activity_type={"name": "lone-type"},
        task_queue={"name": tq},
        start_to_close_timeout="60s",
        identity="probe",
        request_id=str(uuid.uuid4()),
    )
    f.update(kw)
    return f


def pick(c: Ctx) -> Any:
    def fn(r: Proto) -> Proto:
        c.run_name(r.run_id)
        return r

    return fn


def start(c: Ctx, aid: str, tq: str, **kw: Any) -> Json:
    return c.obs("StartActivityExecution", pick=pick(c), **fields(c, aid, tq, **kw))


def new(c: Ctx, **kw: Any) -> tuple[str, str, Any]:
    aid, tq = c.id("act"), c.id("tq")
    r = c.call("StartActivityExecution", **fields(c, aid, tq, **kw))
    c.run_name(r.run_id)
    return aid, tq, r.run_id


def describe(c: Ctx, aid: str, run: str = "", drop: Sequence[str] = (), **kw: Any) -> Json:
    return c.obs(
        "DescribeActivityExecution",
        activity_id=aid,
        run_id=run,
        pick=lambda r: c.n.msg(r, drop=tuple(drop) + ("state_size_bytes", "execution_duration", "long_poll_token")),
        **kw,
    )


def status(c: Ctx, aid: str, run: str = "") -> Json:
    i = c.call("DescribeActivityExecution", activity_id=aid, run_id=run).info
    return {"status": int(i.status), "run_state": int(i.run_state)}


def done(c: Ctx, t: Proto, **kw: Any) -> Json:
    return c.obs(
        "RespondActivityTaskCompleted", task_token=t.task_token, result=payloads("r"), identity="probe-worker", **kw
    )


def fail(c: Ctx, t: Proto, f: Json | None = None) -> Json:
    return c.obs(
        "RespondActivityTaskFailed", task_token=t.task_token, failure=f or app_failure("oops"), identity="probe-worker"
    )


ONCE: Json = {"retry_policy": {"maximum_attempts": 1}}
