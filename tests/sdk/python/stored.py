"""Runs a workflow, and uses it after its history has moved to the object store.

    python stored.py --address HOST:PORT --step run|use

Prints `RUN run-id` after the step `run`, and `DONE` at the end.
"""

import argparse
import asyncio
import datetime
import uuid

from temporalio import activity, workflow
from temporalio.api.common.v1 import WorkflowExecution
from temporalio.api.enums.v1 import EventType
from temporalio.api.workflowservice.v1 import ResetWorkflowExecutionRequest
from temporalio.client import Client
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

NAME = "stored"
DOCUMENT = "page " * 10_000


@activity.defn
async def count_words(text: str) -> int:
    return len(text.split())


@workflow.defn
class Review:
    def __init__(self) -> None:
        self.verdict = ""

    @workflow.run
    async def run(self, document: str) -> int:
        await workflow.wait_condition(lambda: bool(self.verdict))
        limit = datetime.timedelta(minutes=1)
        return await workflow.execute_activity(count_words, document, start_to_close_timeout=limit)

    @workflow.update
    def decide(self, verdict: str) -> str:
        self.verdict = verdict
        return f"noted: {verdict}"

    @workflow.query
    def decision(self) -> str:
        return self.verdict


async def run(client: Client) -> None:
    handle = await client.start_workflow(Review.run, DOCUMENT, id=NAME, task_queue=NAME, static_summary="a review")
    await handle.execute_update(Review.decide, "accepted", id="decision")
    assert await handle.result() == 10_000
    print("RUN", handle.result_run_id)


async def use(client: Client) -> None:
    handle = client.get_workflow_handle_for(Review.run, NAME)
    assert await handle.result() == 10_000
    assert await handle.query(Review.decision) == "accepted"
    assert await handle.get_update_handle("decision").result() == "noted: accepted"
    described = await handle.describe()
    assert await described.static_summary() == "a review"
    events = (await handle.fetch_history()).events
    tasks = [event.event_id for event in events if event.event_type == EventType.EVENT_TYPE_WORKFLOW_TASK_COMPLETED]
    request = ResetWorkflowExecutionRequest(
        namespace=client.namespace,
        workflow_execution=WorkflowExecution(workflow_id=NAME, run_id=described.run_id),
        reason="a test",
        workflow_task_finish_event_id=tasks[-1],
        request_id=str(uuid.uuid4()),
    )
    reset = await client.workflow_service.reset_workflow_execution(request, retry=True)
    assert reset.run_id != described.run_id
    assert await client.get_workflow_handle(NAME, run_id=reset.run_id).result() == 10_000


async def main() -> None:
    parser = argparse.ArgumentParser()
    parser.add_argument("--address", required=True)
    parser.add_argument("--step", required=True, choices=["run", "use"])
    options = parser.parse_args()
    client = await Client.connect(options.address)
    runner = UnsandboxedWorkflowRunner()
    async with Worker(client, task_queue=NAME, workflows=[Review], activities=[count_words], workflow_runner=runner):
        await (run(client) if options.step == "run" else use(client))
    print("DONE")


asyncio.run(main())
