"""A terminated child is reported to the parent as terminated."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.exceptions import ChildWorkflowError


@workflow.defn
class Child:
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: False)


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, child_id: str) -> list[Any]:
        try:
            await workflow.execute_child_workflow(Child.run, id=child_id)
        except ChildWorkflowError as err:
            return [type(err.cause).__name__, str(err.retry_state)]
        return []


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Parent, Child]):
        handle = await ctx.start(Parent.run, ctx.wid("child"))
        await ctx.wait_idle(handle, 2)
        child = await ctx.current("child")
        await ctx.wait_idle(child, 1)
        await ctx.handle(child).terminate("because", reason="the test says so")
        result = await handle.result()
    return [("parent", handle), ("child", child)], {"result": result}
