"""A child with a retry policy: only the last run's close reaches the parent."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError


@workflow.defn
class Child:
    @workflow.run
    async def run(self) -> int:
        if workflow.info().attempt < 2:
            raise ApplicationError("once more", type="Again")
        return workflow.info().attempt


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, child_id: str) -> list[Any]:
        child = await workflow.start_child_workflow(
            Child.run, id=child_id, retry_policy=RetryPolicy(initial_interval=secs(1.2))
        )
        return [await child, child.first_execution_run_id]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Parent, Child]):
        handle = await ctx.start(Parent.run, ctx.wid("child"))
        result = await handle.result()
    runs = await ctx.chain((ctx.wid("child"), result[1]), "child run")
    return [("parent", handle)] + runs, {"result": result[0]}
