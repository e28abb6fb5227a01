"""A child that continues as new twice: one Started, one Completed in the parent."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Child:
    @workflow.run
    async def run(self, left: int) -> str:
        if left:
            workflow.continue_as_new(left - 1)
        return "last run"


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, child_id: str) -> list[Any]:
        child = await workflow.start_child_workflow(Child.run, 2, id=child_id)
        return [await child, child.first_execution_run_id]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Parent, Child]):
        handle = await ctx.start(Parent.run, ctx.wid("child"))
        result = await handle.result()
    runs = await ctx.chain((ctx.wid("child"), result[1]), "child run")
    return [("parent", handle)] + runs, {"result": result[0]}
