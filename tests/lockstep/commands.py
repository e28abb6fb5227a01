"""Builds the commands and messages with which a worker completes a workflow task."""

import options
from google.protobuf.any_pb2 import Any as Packed
from options import LONG, SHORT, enum, failure, payload, payloads
from server import Fields, Message
from side import Side
from steps import Step
from temporalio.api.update.v1 import Acceptance, Rejection, Request, Response
from views import attributes, kind_of


def offered_updates(task: Message) -> dict[str, int]:
    """Returns the updates that a task asks about, each with the event that it follows."""
    reapplied = {
        attributes(event).request.meta.update_id: event.event_id
        for event in task.history.events
        if kind_of(event).endswith("ADMITTED") and event.event_id > task.previous_started_event_id
    }
    return reapplied | {offer.protocol_instance_id: offer.event_id for offer in task.messages}


def message(task: Message, step: Step, label: str) -> Fields:
    """Accepts, rejects or answers an update."""
    request, body = Request(), Packed()
    for offer in task.messages:
        if offer.protocol_instance_id == step.name:
            offer.body.Unpack(request)
    name = step.op + "ed_request"
    fields: Fields = {
        name: request,
        name + "_message_id": step.name + "/request",
        name + "_sequencing_event_id": offered_updates(task).get(step.name, 0),
    }
    if step.op == "reject":
        fields["failure"] = failure(step, label)
    elif step.op == "answer":
        outcome = dict(failure=failure(step, label)) if step["failed"] else dict(success=payloads(label))
        fields = dict(meta=dict(update_id=step.name), outcome=outcome)
    body.Pack({"accept": Acceptance, "reject": Rejection, "answer": Response}[step.op](**fields))
    return dict(id=f"{step.name}/{step.op}", protocol_instance_id=step.name, body=body)


def command(side: Side, workflow: str, step: Step, label: str) -> Fields:
    def make(kind: str, **fields: object) -> Fields:
        return {
            "command_type": "COMMAND_TYPE_" + kind.upper(),
            kind + "_command_attributes": options.twisted(step, **fields),
            "user_metadata": dict(summary=payload(label))
            if step.op in ("activity", "timer", "child", "nexus")
            else None,
        }

    data, name = payloads(label), step.name
    other = dict(namespace=side.namespace, child_workflow_only=bool(step["child"]), control=label)
    match step.op:
        case "activity" | "short_activity":
            fields = options.activity_options(side, workflow + name, step, label)
            return make(
                "schedule_activity_task", **fields, activity_id=name, request_eager_execution=bool(step["eager"])
            )
        case "cancel_activity":
            return make("request_cancel_activity_task", scheduled_event_id=side.run(workflow).open_items().get(name, 1))
        case "timer" | "short_timer":
            return make("start_timer", timer_id=name, start_to_fire_timeout=LONG if step.op == "timer" else SHORT)
        case "cancel_timer":
            return make("cancel_timer", timer_id=name)
        case "marker":
            return make("record_marker", marker_name=name, details={"d": data})
        case "upsert":
            return make("upsert_workflow_search_attributes", search_attributes=options.search_attributes(name))
        case "memo":
            return make("modify_workflow_properties", upserted_memo=options.memo(name))
        case "child":
            return make(
                "start_child_workflow_execution",
                **options.start_options(side, step, label),
                parent_close_policy=enum("PARENT_CLOSE_POLICY", step["close"]),
            )
        case "signal_other":
            return make(
                "signal_external_workflow_execution", **other, execution=side.target(step), signal_name="s", input=data
            )
        case "cancel_other":
            return make("request_cancel_external_workflow_execution", **other, **side.target(step), reason=label)
        case "continue":
            return make(
                "continue_as_new_workflow_execution",
                **options.run_options(side, workflow, step, label),
                backoff_start_interval=LONG if step["wait"] else None,
                initial_versioning_behavior=enum("CONTINUE_AS_NEW_VERSIONING_BEHAVIOR", step["onto"]),
            )
        case "nexus":
            limits = {step["long"]: 2 * LONG, step["limit"]: SHORT, step["soon"]: side.pace.soon}
            return make(
                "schedule_nexus_operation",
                endpoint=side.plain_prefix + (step["endpoint"] or "e"),
                service="S",
                operation=name,
                input=payload(label),
                nexus_header={step["header"]: label} if step["header"] else None,
                schedule_to_close_timeout=limits.get("all"),
                schedule_to_start_timeout=limits.get("queue"),
                start_to_close_timeout=limits.get("try"),
            )
        case "cancel_nexus":
            scheduled = [
                event.event_id
                for event in side.run(workflow).events
                if event.nexus_operation_scheduled_event_attributes.operation == name
            ]
            return make("request_cancel_nexus_operation", scheduled_event_id=max(scheduled, default=1))
        case "finish":
            return make("complete_workflow_execution", result=None if step["empty"] else data)
        case "fail":
            return make("fail_workflow_execution", failure=failure(step, label))
        case "cancelled":
            return make("cancel_workflow_execution", details=data)
        case "accept" | "answer":
            return make("protocol_message", message_id=f"{name}/{step.op}")
    raise ValueError(f"unknown command: {step}")
