"""The commands and update messages with which a worker answers a workflow task."""

from __future__ import annotations

from typing import Any

# Imported for their side effect: they put every message type in the pool.
from probelib.messages import Json, Proto, jsonable, message_class, payloads


def cmd(kind: str, **attrs: Any) -> Json:
    """A command: cmd("START_TIMER", timer_id="t", start_to_fire_timeout="1s")."""
    field = {
        "SCHEDULE_ACTIVITY_TASK": "schedule_activity_task_command_attributes",
        "START_TIMER": "start_timer_command_attributes",
        "COMPLETE_WORKFLOW_EXECUTION": "complete_workflow_execution_command_attributes",
        "FAIL_WORKFLOW_EXECUTION": "fail_workflow_execution_command_attributes",
        "REQUEST_CANCEL_ACTIVITY_TASK": "request_cancel_activity_task_command_attributes",
        "CANCEL_TIMER": "cancel_timer_command_attributes",
        "CANCEL_WORKFLOW_EXECUTION": "cancel_workflow_execution_command_attributes",
        "REQUEST_CANCEL_EXTERNAL_WORKFLOW_EXECUTION": "request_cancel_external_workflow_execution_command_attributes",
        "RECORD_MARKER": "record_marker_command_attributes",
        "CONTINUE_AS_NEW_WORKFLOW_EXECUTION": "continue_as_new_workflow_execution_command_attributes",
        "START_CHILD_WORKFLOW_EXECUTION": "start_child_workflow_execution_command_attributes",
        "SIGNAL_EXTERNAL_WORKFLOW_EXECUTION": "signal_external_workflow_execution_command_attributes",
        "UPSERT_WORKFLOW_SEARCH_ATTRIBUTES": "upsert_workflow_search_attributes_command_attributes",
        "PROTOCOL_MESSAGE": "protocol_message_command_attributes",
        "MODIFY_WORKFLOW_PROPERTIES": "modify_workflow_properties_command_attributes",
        "SCHEDULE_NEXUS_OPERATION": "schedule_nexus_operation_command_attributes",
        "REQUEST_CANCEL_NEXUS_OPERATION": "request_cancel_nexus_operation_command_attributes",
    }[kind]
    c = {"command_type": "COMMAND_TYPE_" + kind, field: attrs}
    if "user_metadata" in attrs:
        c["user_metadata"] = attrs.pop("user_metadata")
    return c


def cmd_complete(*values: object) -> Json:
    return cmd("COMPLETE_WORKFLOW_EXECUTION", result=payloads(*values) if values else None)


def app_failure(message: str = "boom", type: str = "Boom", non_retryable: bool = False, **kw: Any) -> Json:
    f = {
        "message": message,
        "source": "probe",
        "application_failure_info": {"type": type, "non_retryable": non_retryable},
    }
    f.update(kw)
    return f


def cmd_fail(message: str = "boom", **kw: Any) -> Json:
    return cmd("FAIL_WORKFLOW_EXECUTION", failure=app_failure(message, **kw))


def cmd_cancel() -> Json:
    return cmd("CANCEL_WORKFLOW_EXECUTION")


def cmd_timer(timer_id: str = "t", after: str = "60s") -> Json:
    return cmd("START_TIMER", timer_id=timer_id, start_to_fire_timeout=after)


def cmd_activity(tq: str, activity_id: str | None = "a", **kw: Any) -> Json:
    a: Json = dict(
        activity_id=activity_id,
        activity_type={"name": "probe-activity"},
        task_queue={"name": tq},
        start_to_close_timeout="60s",
    )
    a.update(kw)
    return cmd("SCHEDULE_ACTIVITY_TASK", **a)


def update_response_messages(
    task: Proto,
    outcome_value: Any = None,
    failure: Json | None = None,
    reject: Json | None = None,
    complete: bool = True,
) -> tuple[list[Json], list[Json]]:
    """The messages (and the commands that place them) with which a worker
    answers every update request that came with `task`."""
    msgs, cmds = [], []
    for m in task.messages:
        uid = m.protocol_instance_id
        req = message_class("temporal.api.update.v1.Request")()
        m.body.Unpack(req)
        if reject is not None:
            msgs.append(
                {
                    "id": uid + "/reject",
                    "protocol_instance_id": uid,
                    "body": {
                        "@type": "type.googleapis.com/temporal.api.update.v1.Rejection",
                        "rejected_request_message_id": m.id,
                        "rejected_request_sequencing_event_id": m.event_id,
                        "rejected_request": jsonable(req),
                        "failure": jsonable(reject),
                    },
                }
            )
            continue
        msgs.append(
            {
                "id": uid + "/accept",
                "protocol_instance_id": uid,
                "body": {
                    "@type": "type.googleapis.com/temporal.api.update.v1.Acceptance",
                    "accepted_request_message_id": m.id,
                    "accepted_request_sequencing_event_id": m.event_id,
                    "accepted_request": jsonable(req),
                },
            }
        )
        cmds.append(cmd("PROTOCOL_MESSAGE", message_id=uid + "/accept"))
        if complete:
            r, c = update_completion(uid, outcome_value, failure, req)
            msgs.append(r)
            cmds.append(c)
    return msgs, cmds


def update_completion(
    uid: str, outcome_value: Any = None, failure: Json | None = None, req: Proto = None
) -> tuple[Json, Json]:
    outcome = (
        {"failure": jsonable(failure)}
        if failure
        else {"success": jsonable(payloads(outcome_value if outcome_value is not None else "ok"))}
    )
    body = {
        "@type": "type.googleapis.com/temporal.api.update.v1.Response",
        "meta": {"update_id": uid, "identity": "probe"},
        "outcome": outcome,
    }
    return (
        {"id": uid + "/complete", "protocol_instance_id": uid, "body": body},
        cmd("PROTOCOL_MESSAGE", message_id=uid + "/complete"),
    )
