"""Commands and update messages for the hand-driven worker."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import temporalio.api.command.v1 as cmd
import temporalio.api.common.v1 as common
import temporalio.api.enums.v1 as enums
import temporalio.api.failure.v1 as fail
import temporalio.api.protocol.v1 as proto
import temporalio.api.taskqueue.v1 as tqpb
import temporalio.api.update.v1 as upd
from google.protobuf import any_pb2

from harness.values import dur, payload, payloads

if TYPE_CHECKING:
    from harness.context import Ctx


def c_activity(
    ctx: Ctx,
    id: str,
    type: str = "act",
    *,
    s2c: float = 0,
    start_to_close: float = 0,
    s2s: float = 0,
    heartbeat: float = 0,
    args: Sequence[object] = (),
    tq: str = "",
    eager: bool = False,
    retry: common.RetryPolicy | None = None,
    **more: Any,
) -> cmd.Command:
    attrs = cmd.ScheduleActivityTaskCommandAttributes(
        activity_id=id,
        activity_type=common.ActivityType(name=type),
        task_queue=tqpb.TaskQueue(name=tq or ctx.tq),
        request_eager_execution=eager,
        retry_policy=retry,
        **more,
    )
    if args:
        attrs.input.CopyFrom(payloads(*args))
    for name, value in (
        ("schedule_to_close_timeout", s2c),
        ("start_to_close_timeout", start_to_close),
        ("schedule_to_start_timeout", s2s),
        ("heartbeat_timeout", heartbeat),
    ):
        if value:
            getattr(attrs, name).CopyFrom(dur(value))
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_SCHEDULE_ACTIVITY_TASK,
        schedule_activity_task_command_attributes=attrs,
    )


def c_cancel_activity(scheduled_event_id: int) -> cmd.Command:
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_REQUEST_CANCEL_ACTIVITY_TASK,
        request_cancel_activity_task_command_attributes=cmd.RequestCancelActivityTaskCommandAttributes(
            scheduled_event_id=scheduled_event_id
        ),
    )


def c_timer(id: str, seconds: float) -> cmd.Command:
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_START_TIMER,
        start_timer_command_attributes=cmd.StartTimerCommandAttributes(timer_id=id, start_to_fire_timeout=dur(seconds)),
    )


def c_cancel_timer(id: str) -> cmd.Command:
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_CANCEL_TIMER,
        cancel_timer_command_attributes=cmd.CancelTimerCommandAttributes(timer_id=id),
    )


def c_complete(*result: Any) -> cmd.Command:
    attrs = cmd.CompleteWorkflowExecutionCommandAttributes()
    if result:
        attrs.result.CopyFrom(payloads(*result))
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_COMPLETE_WORKFLOW_EXECUTION,
        complete_workflow_execution_command_attributes=attrs,
    )


def c_fail(f: fail.Failure) -> cmd.Command:
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_FAIL_WORKFLOW_EXECUTION,
        fail_workflow_execution_command_attributes=cmd.FailWorkflowExecutionCommandAttributes(failure=f),
    )


def c_cancel_workflow(*details: Any) -> cmd.Command:
    attrs = cmd.CancelWorkflowExecutionCommandAttributes()
    if details:
        attrs.details.CopyFrom(payloads(*details))
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_CANCEL_WORKFLOW_EXECUTION,
        cancel_workflow_execution_command_attributes=attrs,
    )


def c_marker(name: str, **details: Any) -> cmd.Command:
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_RECORD_MARKER,
        record_marker_command_attributes=cmd.RecordMarkerCommandAttributes(
            marker_name=name, details={k: payloads(v) for k, v in details.items()}
        ),
    )


def c_continue_as_new(ctx: Ctx, type: str = "Raw", **more: Any) -> cmd.Command:
    attrs = cmd.ContinueAsNewWorkflowExecutionCommandAttributes(
        workflow_type=common.WorkflowType(name=type), task_queue=tqpb.TaskQueue(name=ctx.tq), **more
    )
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_CONTINUE_AS_NEW_WORKFLOW_EXECUTION,
        continue_as_new_workflow_execution_command_attributes=attrs,
    )


def c_child(ctx: Ctx, id: str, type: str = "Child", **more: Any) -> cmd.Command:
    more.setdefault("namespace", ctx.namespace)
    attrs = cmd.StartChildWorkflowExecutionCommandAttributes(
        workflow_id=id,
        workflow_type=common.WorkflowType(name=type),
        task_queue=tqpb.TaskQueue(name=more.pop("tq", ctx.tq)),
        **more,
    )
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_START_CHILD_WORKFLOW_EXECUTION,
        start_child_workflow_execution_command_attributes=attrs,
    )


def c_signal_external(
    ctx: Ctx, id: str, name: str, *args: Any, run_id: str = "", child_only: bool = False
) -> cmd.Command:
    attrs = cmd.SignalExternalWorkflowExecutionCommandAttributes(
        namespace=ctx.namespace,
        execution=common.WorkflowExecution(workflow_id=id, run_id=run_id),
        signal_name=name,
        child_workflow_only=child_only,
    )
    if args:
        attrs.input.CopyFrom(payloads(*args))
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_SIGNAL_EXTERNAL_WORKFLOW_EXECUTION,
        signal_external_workflow_execution_command_attributes=attrs,
    )


def c_cancel_external(
    ctx: Ctx, id: str, *, run_id: str = "", child_only: bool = False, reason: str = ""
) -> cmd.Command:
    attrs = cmd.RequestCancelExternalWorkflowExecutionCommandAttributes(
        namespace=ctx.namespace, workflow_id=id, run_id=run_id, child_workflow_only=child_only, reason=reason
    )
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_REQUEST_CANCEL_EXTERNAL_WORKFLOW_EXECUTION,
        request_cancel_external_workflow_execution_command_attributes=attrs,
    )


def c_search_attributes(**fields: common.Payload) -> cmd.Command:
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_UPSERT_WORKFLOW_SEARCH_ATTRIBUTES,
        upsert_workflow_search_attributes_command_attributes=cmd.UpsertWorkflowSearchAttributesCommandAttributes(
            search_attributes=common.SearchAttributes(indexed_fields=fields)
        ),
    )


def c_memo(**fields: Any) -> cmd.Command:
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_MODIFY_WORKFLOW_PROPERTIES,
        modify_workflow_properties_command_attributes=cmd.ModifyWorkflowPropertiesCommandAttributes(
            upserted_memo=common.Memo(fields={k: payload(v) for k, v in fields.items()})
        ),
    )


def c_message(message_id: str) -> cmd.Command:
    return cmd.Command(
        command_type=enums.CommandType.COMMAND_TYPE_PROTOCOL_MESSAGE,
        protocol_message_command_attributes=cmd.ProtocolMessageCommandAttributes(message_id=message_id),
    )


# ---- protocol messages of updates


def _message(id: str, instance: str, body: Any) -> proto.Message:
    packed = any_pb2.Any()
    packed.Pack(body)
    return proto.Message(id=id, protocol_instance_id=instance, body=packed)


def m_accept(request: proto.Message) -> proto.Message:
    inner = upd.Request()
    request.body.Unpack(inner)
    return _message(
        f"{request.protocol_instance_id}/accept",
        request.protocol_instance_id,
        upd.Acceptance(
            accepted_request_message_id=request.id,
            accepted_request_sequencing_event_id=request.event_id,
            accepted_request=inner,
        ),
    )


def m_respond(request: proto.Message, *result: Any, error: fail.Failure | None = None) -> proto.Message:
    inner = upd.Request()
    request.body.Unpack(inner)
    outcome = upd.Outcome(failure=error) if error else upd.Outcome(success=payloads(*result))
    return _message(
        f"{request.protocol_instance_id}/complete",
        request.protocol_instance_id,
        upd.Response(meta=inner.meta, outcome=outcome),
    )


def m_reject(request: proto.Message, error: fail.Failure) -> proto.Message:
    inner = upd.Request()
    request.body.Unpack(inner)
    return _message(
        f"{request.protocol_instance_id}/reject",
        request.protocol_instance_id,
        upd.Rejection(
            rejected_request_message_id=request.id,
            rejected_request_sequencing_event_id=request.event_id,
            rejected_request=inner,
            failure=error,
        ),
    )
