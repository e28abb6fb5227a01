"""The calls of a workflow's client."""

import time

from options import LONG, enum, override, payload, payloads, start_options, twisted
from server import CALL_LIMIT_S, Answer, Fields, Refusal
from side import Side, Waiting
from steps import Step
from views import kind_of


def start_fields(side: Side, step: Step, label: str) -> Fields:
    return twisted(
        step,
        **start_options(side, step, label),
        request_id=step["request"] or label,
        identity="tester",
        workflow_start_delay=LONG if step["wait"] == "delay" else None,
        workflow_id_conflict_policy=enum("WORKFLOW_ID_CONFLICT_POLICY", step["conflict"]),
        versioning_override=override(side, step),
    )


def chain(side: Side, step: Step) -> Fields:
    return dict(workflow_execution=side.target(step), first_execution_run_id=side.run_id(step.name, step["first"]))


def start(side: Side, step: Step, label: str) -> Answer:
    answer = side.call(
        "StartWorkflowExecution",
        **start_fields(side, step, label),
        request_eager_execution=bool(step["eager"]),
        on_conflict_options=dict(attach_request_id=True) if step["attach"] else None,
    )
    side.hold(getattr(answer, "eager_workflow_task", None))
    return answer


def signal_start(side: Side, step: Step, label: str) -> Answer:
    fields, signal = start_fields(side, step, label), twisted(step, signal_name="s", signal_input=payloads(label))
    return side.call("SignalWithStartWorkflowExecution", **fields, **signal)


def signal(side: Side, step: Step, label: str) -> Answer:
    fields = twisted(step, signal_name=step["as"] or "s", input=payloads(label), request_id=step["request"] or label)
    return side.call("SignalWorkflowExecution", workflow_execution=side.target(step), **fields)


def cancel(side: Side, step: Step, label: str) -> Answer:
    fields = twisted(step, reason=label, request_id=step["request"] or label)
    return side.call("RequestCancelWorkflowExecution", **chain(side, step), **fields)


def terminate(side: Side, step: Step, label: str) -> Answer:
    fields = twisted(step, reason=label, details=payloads(label))
    return side.call("TerminateWorkflowExecution", **chain(side, step), **fields)


def update(side: Side, step: Step, label: str) -> None:
    """Leaves the call open, and returns once the server knows the update."""

    def is_known() -> bool:
        reference = dict(workflow_execution=side.target(step), update_id=step["id"])
        return not isinstance(side.call("PollWorkflowExecutionUpdate", update_ref=reference), Refusal)

    stage = enum("UPDATE_WORKFLOW_EXECUTION_LIFECYCLE_STAGE", step["until"] or "COMPLETED")
    fields = dict(
        chain(side, step),
        namespace=side.namespace,
        wait_policy=dict(lifecycle_stage=stage),
        request=dict(meta=dict(update_id=step["id"]), input=dict(name="u", args=payloads(step["id"]))),
    )
    if step.op == "update":
        call = side.begin("UpdateWorkflowExecution", **fields)
    else:
        both = [dict(start_workflow=start_fields(side, step, label)), dict(update_workflow=fields)]
        call = side.begin("ExecuteMultiOperation", operations=both)
    if any(earlier.step["id"] == step["id"] for earlier in side.waiting.values()):
        side.pace.pause()
    side.waiting[label] = Waiting(step, call)
    while call.answer(0.02) is None and time.time() < call.began + CALL_LIMIT_S:
        if is_known():
            break


def query(side: Side, step: Step, label: str) -> None:
    """Leaves the call open. A workflow task or the step `serve` answers it."""
    call = side.begin(
        "QueryWorkflow",
        execution=side.target(step),
        query=dict(query_type="q", query_args=payloads(label), header=dict(fields={"h": payload(label)})),
        query_reject_condition=enum("QUERY_REJECT_CONDITION", step["reject"]),
    )
    side.waiting[label] = Waiting(step, call)
    side.pace.pause()


def new_options(side: Side, step: Step) -> Fields:
    return dict(
        workflow_execution_options=dict(versioning_override=override(side, step)),
        update_mask=dict(paths=["versioning_override"]),
    )


def set_options(side: Side, step: Step, _label: str) -> Answer:
    return side.call("UpdateWorkflowExecutionOptions", workflow_execution=side.target(step), **new_options(side, step))


def pause(side: Side, step: Step, label: str) -> Answer:
    method = step.op.capitalize() + "WorkflowExecution"
    return side.call(method, **side.target(step), reason=label, request_id=step["request"] or label)


def reset(side: Side, step: Step, label: str) -> Answer:
    ends = [step["to"]] if step["to"] else ["COMPLETED", "FAILED", "TIMED_OUT"]
    points = [
        event.event_id + bool(step["to"])
        for event in side.run(step.name, step["run"]).events
        if kind_of(event).removeprefix("WORKFLOW_TASK_") in ends
    ]
    if not points:
        return None
    answer = side.call(
        "ResetWorkflowExecution",
        workflow_execution=side.target(step),
        reason=label,
        request_id=label,
        workflow_task_finish_event_id=points[max(0, len(points) - 1 - int(step["back"] or 0))],
        reset_reapply_exclude_types=[
            enum("RESET_REAPPLY_EXCLUDE_TYPE", kind) for kind in step["skip"].split(",") if kind
        ],
        post_reset_operations=[dict(update_workflow_options=new_options(side, step))] if step["pin"] else [],
    )
    if not isinstance(answer, Refusal):
        side.read_run(step.name, answer.run_id)  # A waiting update-with-start may replace the new run at once.
    return answer


STEPS = dict(
    start=start,
    signal_start=signal_start,
    signal=signal,
    cancel=cancel,
    terminate=terminate,
    update=update,
    update_start=update,
    query=query,
    reset=reset,
    options=set_options,
    pause=pause,
    unpause=pause,
)
