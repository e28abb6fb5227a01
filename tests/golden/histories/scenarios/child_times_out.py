"""A child that reaches its execution timeout is reported as timed out."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import exceptions, workflow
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
            await workflow.execute_child_workflow(Child.run, id=child_id, execution_timeout=secs(3))
        except ChildWorkflowError as err:
            assert isinstance(err.cause, exceptions.TimeoutError)
            return [type(err.cause).__name__, str(err.cause.type), str(err.retry_state)]
        return []


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Parent, Child]):
        handle = await ctx.start(Parent.run, ctx.wid("child"))
        result = await handle.result()
    return [("parent", handle), ("child", await ctx.current("child"))], {"result": result}
