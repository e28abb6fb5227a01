"""The calls of a workflow's worker: tasks, sticky queues and answers to queries."""

import time

from commands import command, message, offered_updates
from options import LONG, enum, failure, payloads, worker
from polls import take_task
from server import Answer, Fields, Refusal
from side import Side
from steps import Step
from views import seconds

# The servers give up on a sticky queue that nobody has polled for 10 s.
STICKY_POLL_INTERVAL_S = 4


def sticky_queue(side: Side, workflow: str, state: str = "live") -> Fields:
    """Nobody ever polls the queue of a worker that is `gone`."""
    normal = side.prefix + workflow
    return dict(
        name=f"{normal}{side.taker.get(workflow, '')}-sticky-{'gone' if state == 'gone' else 'live'}",
        kind="TASK_QUEUE_KIND_STICKY",
        normal_name=normal,
    )


def show_presence(side: Side, workflow: str) -> None:
    """Polls the sticky queue for a moment, if that is due and cannot take a task."""
    is_due = time.time() > side.sticky_polled.get(workflow, 0) + STICKY_POLL_INTERVAL_S
    run = side.run(workflow)
    if is_due and not run.has_task and not (run.is_idle and side.unanswered("query")):
        own = worker(side, side.taker.get(workflow, ""))
        call = side.begin("PollWorkflowTaskQueue", task_queue=sticky_queue(side, workflow), **own)
        side.sticky_polled[workflow] = call.began
        while call.answer(0.02) is None and time.time() < call.began + side.pace.slowness:
            described = side.call("DescribeTaskQueue", task_queue=sticky_queue(side, workflow))
            if any(seconds(poller.last_access_time) > call.began - 1 for poller in getattr(described, "pollers", ())):
                break
        call.future.cancel()
        side.pace.pause()


def note_taker(side: Side, workflow: str, version: str) -> None:
    """The worker of another version has another sticky queue."""
    if version != side.taker.get(workflow, ""):
        side.taker[workflow] = version
        side.sticky.pop(workflow, None)
        side.sticky_polled.pop(workflow, None)


def take_with_versions(side: Side, workflow: str) -> Answer:
    """Lets all workers of the queue poll. The identity in the task's last event shows which one got it."""
    last = side.taker.get(workflow, "")
    polls = [(version, side.queue(workflow)) for version in ["", *side.workers.get(workflow, ())]]
    if workflow in side.sticky_polled:
        polls.append((last, sticky_queue(side, workflow)))
    version, task = take_task(side, "PollWorkflowTaskQueue", polls)
    if getattr(task, "started_event_id", 0):
        note_taker(side, workflow, version)
    return task


def take(side: Side, workflow: str, expect_sticky: bool) -> Answer:
    """Polls the likely queue, and later also the other. The task's first event shows which one it came from."""
    if side.workers:
        return take_with_versions(side, workflow)
    queues = [side.queue(workflow)]
    if workflow in side.sticky_polled:
        queues.insert(0 if expect_sticky else 1, sticky_queue(side, workflow))
    polls, task = [], None
    # A node that has just started gives every sticky worker 10 s to appear.
    for turn in range(20 + 8 * side.pace.slowness):
        polls += [side.begin("PollWorkflowTaskQueue", task_queue=queue) for queue in queues[turn : turn + 1]]
        if task := next(filter(None, (call.answer(0.5 / len(polls)) for call in reversed(polls))), None):
            break
    for call in polls:
        if call.future.cancel():
            side.pace.pause()
    return task


def poll(side: Side, step: Step, _label: str) -> Answer:
    run = side.run(step.name)
    task = take(side, step.name, run.task_queue().endswith("live")) if run.has_task else None
    side.hold(task)
    return task


def query_result(step: Step, label: str, kind: str, result: str) -> Fields:
    if step["query"] == "fail":
        return {kind: "QUERY_RESULT_TYPE_FAILED", "error_message": label, "failure": failure(step, label)}
    return {kind: "QUERY_RESULT_TYPE_ANSWERED", result: payloads(label)}


def serve(side: Side, step: Step, label: str) -> Answer:
    """Answers a query that comes in a task of its own."""
    queries = side.unanswered("query")
    task = take(side, step.name, side.sticky.get(step.name) in ("live", "soon")) if queries else None
    if token := getattr(task, "task_token", None):
        side.call(
            "RespondQueryTaskCompleted", task_token=token, **query_result(step, label, "completed_type", "query_result")
        )
        queries[0].call.answer(side.pace.slowness)
    return task


def complete(side: Side, step: Step, label: str) -> Answer:
    if not (task := side.tasks.pop(step.name, None)):
        return None
    if step["sticky"] in ("live", "soon"):
        show_presence(side, step.name)
    sticky = dict(
        worker_task_queue=sticky_queue(side, step.name, step["sticky"]),
        schedule_to_start_timeout=side.pace.soon if step["sticky"] == "soon" else LONG,
    )
    parts = [
        part for part in step.commands if part.op not in ("accept", "reject") or part.name in offered_updates(task)
    ]
    own = worker(side, step["as"] or side.taker.get(step.name, ""))
    answer = side.call(
        "RespondWorkflowTaskCompleted",
        **own,
        versioning_behavior=enum("VERSIONING_BEHAVIOR", step["mode"]) if own else None,
        task_token=task.task_token,
        commands=[command(side, step.name, part, label) for part in parts if part.op != "reject"],
        messages=[message(task, part, label) for part in parts if part.op in ("accept", "reject", "answer")],
        query_results={
            key: query_result(step, label, "result_type", "answer") for key in task.queries if step["query"] != "skip"
        },
        sticky_attributes=sticky if step["sticky"] else None,
        capabilities=dict(discard_speculative_workflow_task_with_events=True),
        force_create_new_workflow_task=bool(step["force"]),
        return_new_workflow_task=bool(step["take"] or step["force"]),
    )
    if isinstance(answer, Refusal) and answer.code == "INVALID_ARGUMENT" and task.attempt > 1:
        side.hold(task)  # The servers ignore a bad answer to a later attempt, so the task still runs.
    if not isinstance(answer, Refusal) or "UnhandledCommand" in answer.message:
        side.closing[task.workflow_execution.run_id] = isinstance(answer, Refusal)
    side.sticky[step.name] = step["sticky"]
    for eager in getattr(answer, "activity_tasks", ()):
        side.activity_tokens[step.name, eager.activity_id] = eager.task_token
    side.hold(getattr(answer, "workflow_task", None))
    return answer


def fail_task(side: Side, step: Step, label: str) -> Answer:
    if not (task := side.tasks.pop(step.name, None)):
        return None
    side.closing[task.workflow_execution.run_id] = False
    return side.call(
        "RespondWorkflowTaskFailed",
        task_token=task.task_token,
        failure=failure(step, label),
        cause="WORKFLOW_TASK_FAILED_CAUSE_WORKFLOW_WORKER_UNHANDLED_FAILURE",
    )


def unstick(side: Side, step: Step, _label: str) -> Answer:
    return side.call("ResetStickyTaskQueue", execution=side.target(step))


STEPS = dict(poll=poll, serve=serve, complete=complete, fail_task=fail_task, unstick=unstick)
