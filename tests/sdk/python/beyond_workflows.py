"""The workflows of beyond.py."""

import asyncio
from datetime import timedelta

from temporalio import activity, workflow
from temporalio.common import Priority
from temporalio.exceptions import ApplicationError, CancelledError, ChildWorkflowError

# A killed leader may take a task with it.
TASK_LIMIT = timedelta(seconds=3)


@activity.defn(name="Work")
async def work() -> None:
    await asyncio.sleep(0.1)


@workflow.defn
class Sync:
    """Holds its place until a signal."""

    def __init__(self) -> None:
        self.has_ended = False

    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: self.has_ended)

    @workflow.signal
    def end(self) -> None:
        self.has_ended = True


@workflow.defn
class Step(Sync):
    @workflow.run
    async def run(self) -> None:
        await super().run()


@workflow.defn
class Parent:
    """Cancels a child, which inherits the fairness key."""

    @workflow.run
    async def run(self, child_id: str) -> str:
        child = await workflow.start_child_workflow(Sync.run, id=child_id)
        child.cancel()
        try:
            await child
        except ChildWorkflowError as error:
            return "cancelled" if isinstance(error.cause, CancelledError) else repr(error.cause)
        return "completed"


@workflow.defn
class Fan:
    @workflow.run
    async def run(self, queue: str) -> None:
        activities = [
            workflow.execute_activity(
                work, task_queue=queue, start_to_close_timeout=TASK_LIMIT, priority=Priority(fairness_key=key)
            )
            for key in "aabbcc"
        ]
        await asyncio.gather(*activities)


@workflow.defn
class Report:
    @workflow.run
    async def run(self, ending: str) -> None:
        if ending == "failed":
            raise ApplicationError("no data")
