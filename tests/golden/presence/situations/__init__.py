"""The situations. Each module adds its own when it is imported."""

from collections.abc import Callable

from probelib import Json, payload, payloads, sa
from watch import Watch

Situation = Callable[[Watch], None]
SITUATIONS: dict[str, Situation] = {}


def situation(fn: Situation) -> Situation:
    SITUATIONS[fn.__name__] = fn
    return fn


MEMO: Json = {"memo": {"fields": {"m": payload("v")}}}
ATTRIBUTES: Json = {"search_attributes": sa(CK="k")}
HEADER: Json = {"header": {"fields": {"h": payload("v")}}}
META: Json = {"user_metadata": {"summary": payload("s"), "details": payload("d")}}
EMPTY: Json = {"memo": {}, "search_attributes": {}, "header": {}, "input": {}}
LINK = {"workflow_event": {"namespace": "n", "workflow_id": "w", "run_id": "r"}}
EVERYTHING: Json = dict(
    MEMO,
    **ATTRIBUTES,
    **HEADER,
    **META,
    input=payloads("in"),
    workflow_execution_timeout="1000s",
    workflow_run_timeout="900s",
    retry_policy={"maximum_attempts": 3},
    priority={"priority_key": 3},
    links=[LINK],
)
CAN_NEW, CHILD = "CONTINUE_AS_NEW_WORKFLOW_EXECUTION", "START_CHILD_WORKFLOW_EXECUTION"
SIGNAL, CANCEL = "SIGNAL_EXTERNAL_WORKFLOW_EXECUTION", "REQUEST_CANCEL_EXTERNAL_WORKFLOW_EXECUTION"
CLOSE_EVENT = "HISTORY_EVENT_FILTER_TYPE_CLOSE_EVENT"
PAUSE = 1.3  # a run that continues within its first second makes the next one wait for the rest of it


def sticky(s: Watch, tq: str) -> tuple[str, Json]:
    name = s.id("sticky")
    return name, {
        "worker_task_queue": {"name": name, "kind": "TASK_QUEUE_KIND_STICKY", "normal_name": tq},
        "schedule_to_start_timeout": "20s",
    }


WF, ACT = "TASK_QUEUE_TYPE_WORKFLOW", "TASK_QUEUE_TYPE_ACTIVITY"
