"""The calls about Nexus: endpoints, and the handler of the operation `id` that a workflow has scheduled."""

import re
import time
from collections.abc import Callable
from functools import partial

from options import enum, failure, payload, start_options
from server import Answer, Fields, Message, Refusal
from side import Side
from steps import Step
from views import OPERATION_STARTED, SCHEDULED, Record

EVENT_LINK = "temporal.api.common.v1.Link.WorkflowEvent"
# Temporal calls itself by HTTP.
HTTP_HEADERS = ["user-agent", "content-length", "nexus-callback-source"]
QUEUES = ("nexus", "nexus2")
UNKNOWN_ID = "00000000-0000-4000-8000-000000000000"


def read_endpoint(side: Side, name: str) -> Record | None:
    found = side.operate("GetNexusEndpoint", id=side.endpoints[name].id)
    return None if isinstance(found, Refusal) else Record(found, kind="endpoint")


def endpoint(side: Side, step: Step, label: str) -> Answer:
    name, known = side.plain_prefix + step.name, side.endpoints.get(step.name)
    target = dict(namespace=step["namespace"] or side.namespace, task_queue=side.prefix + (step["queue"] or QUEUES[0]))
    spec = dict(name=name, description=payload(label) if step["text"] else None, target=dict(worker=target))
    which = dict(id=known.id if known else UNKNOWN_ID, version=int(step["version"] or (known.version if known else 1)))
    calls: dict[str, tuple[str, Fields]] = {
        "endpoint_create": ("CreateNexusEndpoint", dict(spec=spec)),
        "endpoint_update": ("UpdateNexusEndpoint", dict(which, spec=spec)),
        "endpoint_delete": ("DeleteNexusEndpoint", which),
        "endpoint_list": ("ListNexusEndpoints", dict(name=name)),
    }
    method, fields = calls[step.op]
    answer = side.operate(method, **fields)
    if hasattr(answer, "endpoint"):
        side.endpoints[step.name] = answer.endpoint
        side.readers[f"endpoint {step.name}"] = partial(read_endpoint, side, step.name)
    side.pace.pause()  # Temporal's workflows look endpoints up in a cache.
    return answer


def due_call(side: Side, workflow: str, operation: str) -> str:
    """Names the call of an operation that waits for the handler, as `subject` does. Empty if there is none."""
    pending = side.run(workflow).operations().get(operation)
    if pending and pending.state == SCHEDULED:
        return f"{side.run_id(workflow, '0')} {pending.scheduled_event_id}"
    if pending and pending.state == OPERATION_STARTED and pending.cancellation_info.state == SCHEDULED:
        return f"cancel {pending.operation_token}"
    return ""


def subject(task: Message) -> str:
    if task.request.HasField("cancel_operation"):
        return f"cancel {task.request.cancel_operation.operation_token}"
    links = "".join(link.url for link in task.request.start_operation.links)
    return " ".join(re.findall(r"([^/]+)/history", links) + re.findall(r"eventID=(\d+)", links))


def is_held(side: Side, workflow: str, operation: str) -> bool:
    """Returns whether the handler has the task of the call that is due."""
    task = side.nexus_tasks.get((workflow, operation))
    return task is not None and subject(task) == due_call(side, workflow, operation)


def without_times(task: Message) -> Message:
    """The headers of time-outs hold what is left of them. Only whole hours are kept."""
    shown = type(task).FromString(task.SerializeToString())
    header = shown.request.header
    for key in HTTP_HEADERS:
        header.pop(key, None)
    if task.request.HasField("cancel_operation"):
        # On Temporal, both depend on whether its cache still holds the headers of the start.
        header.pop("operation-timeout", None)
        shown.request.ClearField("capabilities")
    for key in [key for key in header if key.lower().endswith("-timeout")]:
        header[key] = f"{round(float(header[key][:-2]) / 3_600_000)}h" if header[key].endswith("ms") else "0h"
    return shown


def poll(side: Side, step: Step, _label: str) -> Answer:
    """Polls until the task of this operation comes. The order of tasks is open, and Temporal keeps stale ones."""
    wanted, key = due_call(side, step.name, step["id"]), (step.name, step["id"])
    if not wanted or is_held(side, *key):
        return None
    target = side.endpoints.get(side.run(step.name).operations()[step["id"]].endpoint.removeprefix(side.plain_prefix))
    queue = dict(name=target.spec.target.worker.task_queue) if target else side.queue(QUEUES[0])
    end = time.time() + 4 * side.pace.slowness
    while wanted not in side.early_nexus_tasks:
        call = side.begin("PollNexusTaskQueue", task_queue=queue)
        task = call.answer(max(0, end - time.time()))
        call.future.cancel()
        if task is None or isinstance(task, Refusal):
            return task
        side.early_nexus_tasks[subject(task)] = task
    task = side.nexus_tasks[key] = side.early_nexus_tasks.pop(wanted)
    if task.request.HasField("start_operation"):
        side.nexus_starts[key] = task.request.start_operation
    return without_times(task)


def operation_token(start: Message) -> str:
    """The input of an operation is the label of the step that scheduled it."""
    return f"{start.operation}-{start.payload.data.decode().strip(chr(34))}"


def outcome(side: Side, step: Step, label: str, start: Message) -> Fields:
    url = f"temporal:///namespaces/{side.namespace}/workflows/{side.prefix}h/{UNKNOWN_ID}/history"
    link = dict(url=url + "?eventID=1&eventType=WorkflowExecutionStarted&referenceType=EventReference")
    links = [dict(link, type=EVENT_LINK if step["link"] == "event" else "other")] if step["link"] else []
    if step.op == "nexus_accept":
        return dict(async_success=dict(operation_token=operation_token(start), links=links))
    if step.op == "nexus_complete":
        return dict(sync_success=dict(payload=None if step["empty"] else payload(label), links=links))
    if step["form"] == "old":
        state = "canceled" if step["canceled"] else "failed"
        return dict(operation_error=dict(operation_state=state, failure=old_failure(step, label)))
    return dict(failure=dict(message=label, canceled_failure_info={}) if step["canceled"] else failure(step, label))


def old_failure(step: Step, label: str) -> Fields:
    return dict(message=label, **(dict(metadata={"k": "v"}, details=b'"more"') if step["details"] else {}))


def respond(side: Side, step: Step, label: str) -> Answer:
    """Answers the task. All answers but an error take a cancellation."""
    if not (task := side.nexus_tasks.pop((step.name, step["id"]), None)):
        return None
    if step.op == "nexus_error":
        kind, retry = step["type"] or "INTERNAL", enum("NEXUS_HANDLER_ERROR_RETRY_BEHAVIOR", step["retry"])
        info = dict(type=kind, retry_behavior=retry)
        error: Fields = dict(failure=dict(message=label, nexus_handler_failure_info=info, cause=failure(step, label)))
        if step["form"] == "old":
            error = dict(error=dict(error_type=kind, failure=old_failure(step, label), retry_behavior=retry))
        answer = side.call("RespondNexusTaskFailed", task_token=task.task_token, **error)
    else:
        response: Fields = dict(cancel_operation={})
        if task.request.HasField("start_operation"):
            response = dict(start_operation=outcome(side, step, label, task.request.start_operation))
        answer = side.call("RespondNexusTaskCompleted", task_token=task.task_token, response=response)
    side.pace.pause()  # Temporal answers the worker before it tells the workflow.
    return answer


def handle(side: Side, step: Step, label: str) -> Answer:
    """Starts the workflow `name` with the callback of the operation `id` of the workflow `of`, as an SDK does."""
    if not (start := side.nexus_starts.get((step["of"], step["id"]))):
        return None
    header = {**start.callback_header, "nexus-operation-token": operation_token(start)}
    event = dict(namespace=side.namespace, workflow_id=side.prefix + step["of"], run_id=side.run_id(step["of"], "0"))
    links = [dict(workflow_event=dict(event, event_ref=dict(event_type="EVENT_TYPE_NEXUS_OPERATION_SCHEDULED")))]
    return side.call(
        "StartWorkflowExecution",
        **start_options(side, step, label),
        request_id=operation_token(start),
        completion_callbacks=[dict(nexus=dict(url=start.callback, header=header), links=links)],
        links=links,
        workflow_id_conflict_policy=enum("WORKFLOW_ID_CONFLICT_POLICY", step["conflict"] or "USE_EXISTING"),
        on_conflict_options=dict(attach_request_id=True, attach_completion_callbacks=True, attach_links=True),
    )


STEPS: dict[str, Callable[[Side, Step, str], Answer]] = {
    **dict.fromkeys(["endpoint_create", "endpoint_update", "endpoint_delete", "endpoint_list"], endpoint),
    **dict.fromkeys(["nexus_complete", "nexus_accept", "nexus_fail", "nexus_error"], respond),
    "nexus_poll": poll,
    "handle": handle,
}
