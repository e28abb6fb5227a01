"""Uses a schedule, a batch job and deletions while the test kills one leader after the other.

    python everyday.py --address HOST:PORT

Fails if a start of the schedule is missing or doubled, if the batch job leaves out a workflow, or if
a deleted workflow comes back. Prints `DONE` at the end.
"""

import argparse
import asyncio
import uuid
from datetime import datetime, timedelta

from temporalio import workflow
from temporalio.api.batch.v1 import BatchOperationTermination
from temporalio.api.common.v1 import WorkflowExecution
from temporalio.api.enums.v1 import BatchOperationState
from temporalio.api.workflowservice import v1 as wire
from temporalio.client import (
    Client,
    Schedule,
    ScheduleActionStartWorkflow,
    ScheduleIntervalSpec,
    ScheduleOverlapPolicy,
    SchedulePolicy,
    ScheduleSpec,
)
from temporalio.service import RPCError, RPCStatusCode
from temporalio.worker import Worker

QUEUE = "everyday"
SECOND = timedelta(seconds=1)
SCHEDULED_SECONDS = 20
WAITING = 300
DELETED = 100


@workflow.defn
class Tick:
    """Ends at once."""

    @workflow.run
    async def run(self) -> None:
        """Does nothing."""


async def found(client: Client, query: str) -> list[str]:
    """Returns the workflow id of each execution that a query selects."""
    return [execution.id async for execution in client.list_workflows(query)]


async def wait_for_number(client: Client, query: str, number: int) -> None:
    """Waits until a query selects this many executions."""
    while len(await found(client, query)) != number:
        await asyncio.sleep(0.5)


async def run_schedule(client: Client) -> None:
    """Starts a workflow each second for a while. None may be missing or doubled."""
    action = ScheduleActionStartWorkflow(Tick.run, id="tick", task_queue=QUEUE)
    spec = ScheduleSpec(intervals=[ScheduleIntervalSpec(every=SECOND)])
    policy = SchedulePolicy(overlap=ScheduleOverlapPolicy.ALLOW_ALL)
    schedule = await client.create_schedule("ticks", Schedule(action, spec, policy))
    await asyncio.sleep(SCHEDULED_SECONDS)
    await schedule.pause()
    ticks = await found(client, "WorkflowType = 'Tick'")
    times = sorted(datetime.fromisoformat(tick.removeprefix("tick-")) for tick in ticks)
    assert len(times) >= SCHEDULED_SECONDS - 2, times
    expected = [times[0] + number * SECOND for number in range(len(times))]
    assert times == expected, times
    await wait_for_number(
        client, "WorkflowType = 'Tick' AND ExecutionStatus = 'Completed'", len(times)
    )
    await schedule.delete()


async def run_batch_job(client: Client) -> None:
    """Terminates many workflows with a batch job, and deletes some of them."""
    # No worker polls this queue.
    for number in range(WAITING):
        await client.start_workflow("Waiting", id=f"waiting-{number}", task_queue="nobody")
    job = str(uuid.uuid4())
    request = wire.StartBatchOperationRequest(
        namespace=client.namespace,
        job_id=job,
        reason="test",
        visibility_query="WorkflowType = 'Waiting'",
        max_operations_per_second=30,
        termination_operation=BatchOperationTermination(identity="test"),
    )
    await client.workflow_service.start_batch_operation(request, retry=True)
    described = wire.DescribeBatchOperationResponse()
    while described.state != BatchOperationState.BATCH_OPERATION_STATE_COMPLETED:
        await asyncio.sleep(0.5)
        request = wire.DescribeBatchOperationRequest(namespace=client.namespace, job_id=job)
        described = await client.workflow_service.describe_batch_operation(request, retry=True)
    assert described.complete_operation_count == WAITING, described
    terminated = "WorkflowType = 'Waiting' AND ExecutionStatus = 'Terminated'"
    assert len(await found(client, terminated)) == WAITING
    for number in range(DELETED):
        execution = WorkflowExecution(workflow_id=f"waiting-{number}")
        request = wire.DeleteWorkflowExecutionRequest(
            namespace=client.namespace, workflow_execution=execution
        )
        try:
            await client.workflow_service.delete_workflow_execution(request, retry=True)
        except RPCError as error:
            # If a killed leader took the answer, the SDK's retry finds the workflow deleted.
            if error.status != RPCStatusCode.NOT_FOUND:
                raise
    await wait_for_number(client, "WorkflowType = 'Waiting'", WAITING - DELETED)


async def main() -> None:
    """Runs both parts at the same time."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--address", required=True)
    client = await Client.connect(parser.parse_args().address)
    async with Worker(client, task_queue=QUEUE, workflows=[Tick]):
        await asyncio.gather(run_schedule(client), run_batch_job(client))
    print("DONE", flush=True)


if __name__ == "__main__":
    asyncio.run(main())
