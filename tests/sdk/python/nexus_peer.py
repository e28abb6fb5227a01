"""A Nexus service and its callers, the same as in tests/tests/sdk_worker/service.rs.

Usage: nexus_peer.py ADDRESS TASK_QUEUE
"""

import asyncio
import logging
import sys
from collections.abc import Awaitable

import nexusrpc
from nexusrpc.handler import StartOperationContext, service_handler, sync_operation
from temporalio import nexus, workflow
from temporalio.client import Client
from temporalio.exceptions import ApplicationError, CancelledError, NexusOperationError
from temporalio.worker import UnsandboxedWorkflowRunner, Worker


@workflow.defn
class Job:
    @workflow.run
    async def run(self, job_id: str) -> str:
        if job_id.endswith("fails"):
            raise ApplicationError("the job failed", type="Broken")
        await workflow.wait_condition(lambda: job_id.endswith("done"))
        return "finished"


@service_handler(name="peer")
class Peer:
    @sync_operation
    async def echo(self, _context: StartOperationContext, text: str) -> str:
        states = nexusrpc.OperationErrorState
        if text == "refuse":
            raise nexusrpc.HandlerError("refused", type=nexusrpc.HandlerErrorType.BAD_REQUEST)
        if text == "fail":
            raise nexusrpc.OperationError("no money", state=states.FAILED)
        if text == "give up":
            raise nexusrpc.OperationError("given up", state=states.CANCELED)
        return text

    @nexus.workflow_run_operation
    async def job(self, context: nexus.WorkflowRunOperationContext, job_id: str) -> nexus.WorkflowHandle[str]:
        return await context.start_workflow(Job.run, job_id, id=job_id)


async def describe(outcome: Awaitable[str]) -> str:
    try:
        return await outcome
    except NexusOperationError as error:
        cause = error.__cause__
        if isinstance(cause, nexusrpc.HandlerError):
            return cause.type.name
        if isinstance(cause, CancelledError):
            return "canceled"
        if isinstance(cause, ApplicationError):
            return f"failed: {cause.message}"
        raise


@workflow.defn
class Call:
    @workflow.run
    async def run(self, endpoint: str, operation: str, text: str) -> str:
        client = workflow.create_nexus_client(service="peer", endpoint=endpoint)
        return await describe(client.execute_operation(operation, text, output_type=str))


@workflow.defn
class Cancel:
    def __init__(self) -> None:
        self.may_end = False

    @workflow.run
    async def run(self, endpoint: str, job_id: str, _how: str) -> str:
        client = workflow.create_nexus_client(service="peer", endpoint=endpoint)
        job = await client.start_operation("job", job_id, output_type=str)
        job.cancel()
        outcome = await describe(job)
        workflow.upsert_memo({"outcome": outcome})
        await workflow.wait_condition(lambda: self.may_end)
        return outcome

    @workflow.signal
    def end(self) -> None:
        self.may_end = True


async def main(address: str, task_queue: str) -> None:
    # The service fails on purpose.
    logging.disable(logging.WARNING)
    await Worker(
        await Client.connect(address),
        task_queue=task_queue,
        workflows=[Job, Call, Cancel],
        nexus_service_handlers=[Peer()],
        workflow_runner=UnsandboxedWorkflowRunner(),
    ).run()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
