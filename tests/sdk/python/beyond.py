"""Repeats the stories of tests/tests/beyond_temporal.rs until SIGTERM.

Environment: ADDRESS. Prints READY, then DONE with the number of rounds. A failed check ends the program.
"""

import asyncio
import itertools
import os
import signal
from collections.abc import Awaitable
from typing import Any

from google.protobuf.duration_pb2 import Duration
from temporalio.api.common.v1 import ActivityType
from temporalio.api.enums.v1 import TaskQueueType
from temporalio.api.taskqueue.v1 import ConcurrencyLimit, TaskQueue
from temporalio.api.workflowservice import v1 as wire
from temporalio.client import Client, WorkflowExecutionStatus, WorkflowFailureError, WorkflowHandle
from temporalio.common import Priority
from temporalio.exceptions import ApplicationError, CancelledError
from temporalio.service import RPCError, RPCStatusCode
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from beyond_workflows import TASK_LIMIT, Fan, Parent, Report, Step, Sync, work

NAMESPACE = "default"
# The configuration limits the activities of the first queue, and a call those of the second.
QUEUE, CALL_QUEUE = "python", "python-call"
ROUND_LIMIT_S = 90

Handle = WorkflowHandle[Any, Any]


def check(found: object, expected: object) -> None:
    assert found == expected, f"found {found}, expected {expected}"


async def start(client: Client, kind: str, workflow_id: str, *args: str) -> Handle:
    """Starts a workflow whose fairness key is the first part of its id."""
    priority = Priority(fairness_key=workflow_id.partition("/")[0])
    return await client.start_workflow(
        kind, args=args, id=workflow_id, task_queue=QUEUE, task_timeout=TASK_LIMIT, priority=priority
    )


async def end(*handles: Handle) -> None:
    for handle in handles:
        await handle.signal("end")
    for handle in handles:
        await handle.result()


async def listed(client: Client, query: str) -> list[str]:
    """Returns the last parts of the ids. Each page has one workflow."""
    return [run.id.partition("/")[2] async for run in client.list_workflows(query, page_size=1)]


async def cause_of_failure(handle: Handle) -> type[object]:
    try:
        await handle.result()
    except WorkflowFailureError as error:
        return type(error.cause)
    raise AssertionError(f"{handle.id} has completed")


async def is_found(call: Awaitable[object]) -> bool:
    try:
        await call
    except RPCError as error:
        check(error.status, RPCStatusCode.NOT_FOUND)
        return False
    return True


async def limit_of_workflows(client: Client, name: str) -> None:
    roles = ("first", "second", "cancelled", "signalled")
    first, second, cancelled, signalled = [await start(client, "Sync", f"{name}/{role}") for role in roles]
    await end(await start(client, "Sync", f"{name}-other/first"))
    waiting = f"SteadfastWaitsFor = 'sync' AND WorkflowId LIKE '{name}/%' ORDER BY WorkflowId"
    check(await listed(client, waiting), ["cancelled", "signalled"])
    await signalled.signal("end")
    try:
        await signalled.execute_update("change")
    except RPCError as error:
        check((error.status, "sync" in error.message), (RPCStatusCode.FAILED_PRECONDITION, True))
    else:
        raise AssertionError("a waiting run took an update")
    await cancelled.cancel()
    check(await cause_of_failure(cancelled), CancelledError)
    parent = await start(client, "Parent", f"{name}/parent", f"{name}/child")
    check(await parent.result(), "cancelled")
    check(await listed(client, waiting), ["signalled"])
    await end(first, second)
    await signalled.result()


async def queued_starts(client: Client, name: str) -> None:
    steps = [await start(client, "Step", f"{name}-order/{number}") for number in "123"]
    await end(*reversed(steps))
    check(await listed(client, f"WorkflowId LIKE '{name}-order/_' ORDER BY CloseTime ASC"), ["1", "2", "3"])


async def limits_of_activities(client: Client, name: str) -> None:
    for fan in [await start(client, "Fan", f"{name}-fan/{queue}", queue) for queue in (QUEUE, CALL_QUEUE)]:
        await fan.result()


async def retention(client: Client, name: str) -> None:
    failed = await start(client, "Report", f"{name}-report/failed", "failed")
    check(await cause_of_failure(failed), ApplicationError)
    completed = await start(client, "Report", f"{name}-report/completed", "completed")
    while await is_found(completed.describe()):
        await asyncio.sleep(0.2)
    check((await failed.describe()).status, WorkflowExecutionStatus.FAILED)


async def eager_activity(client: Client, name: str) -> None:
    """The SDK has no option for this, so the start is a raw call. No worker polls the queue."""
    # If a killed leader took the answer, the SDK's retry gets no task.
    for attempt in itertools.count():
        request = wire.StartActivityExecutionRequest(
            namespace=NAMESPACE,
            activity_id=f"{name}-{attempt}",
            request_id=f"{name}-{attempt}",
            activity_type=ActivityType(name="Work"),
            task_queue=TaskQueue(name="no worker"),
            start_to_close_timeout=Duration(seconds=ROUND_LIMIT_S),
            request_eager_execution=True,
        )
        started = await client.workflow_service.start_activity_execution(request, retry=True)
        if token := started.eager_activity_task.task_token:
            break
    # A retry of the completion finds no attempt.
    await is_found(client.get_async_activity_handle(task_token=token).complete(name))
    check(await client.get_activity_handle(request.activity_id).result(), name)


async def limit_by_call(client: Client) -> None:
    limit = ConcurrencyLimit(concurrent_tasks=2)
    request = wire.UpdateTaskQueueConfigRequest(
        namespace=NAMESPACE,
        task_queue=CALL_QUEUE,
        task_queue_type=TaskQueueType.TASK_QUEUE_TYPE_ACTIVITY,
        update_queue_concurrency_limit=wire.UpdateTaskQueueConfigRequest.ConcurrencyLimitUpdate(
            concurrency_limit=limit
        ),
    )
    updated = await client.workflow_service.update_task_queue_config(request, retry=True)
    check(updated.config.queue_concurrency_limit.concurrency_limit, limit)


async def main() -> None:
    client, stop = await Client.connect(os.environ["ADDRESS"]), asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    await limit_by_call(client)
    workflows, runner = [Sync, Step, Parent, Fan, Report], UnsandboxedWorkflowRunner()
    stories = (limit_of_workflows, queued_starts, limits_of_activities, retention, eager_activity)
    rounds = 0
    async with (
        Worker(client, task_queue=QUEUE, workflows=workflows, activities=[work], workflow_runner=runner),
        Worker(client, task_queue=CALL_QUEUE, activities=[work]),
    ):
        print("READY", flush=True)
        while not (rounds and stop.is_set()):
            played = asyncio.gather(*(story(client, f"{QUEUE}-{rounds}") for story in stories))
            await asyncio.wait_for(played, ROUND_LIMIT_S)
            rounds += 1
    print("DONE", rounds, flush=True)


if __name__ == "__main__":
    asyncio.run(main())
