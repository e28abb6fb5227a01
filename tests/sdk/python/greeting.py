"""A workflow with one activity, and its worker."""

from datetime import timedelta

from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.worker import UnsandboxedWorkflowRunner, Worker


@activity.defn
async def greet(name: str) -> str:
    return f"Hello, {name}!"


@workflow.defn
class Hello:
    @workflow.run
    async def run(self, name: str) -> str:
        # A task that a stopping node loses is repeated after this time.
        return await workflow.execute_activity(greet, name, start_to_close_timeout=timedelta(seconds=5))


def worker(client: Client, queue: str) -> Worker:
    runner = UnsandboxedWorkflowRunner()
    return Worker(client, task_queue=queue, workflows=[Hello], activities=[greet], workflow_runner=runner)
