"""A child workflow: Initiated, Started, Completed in the parent; parent and root in the child."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Child:
    @workflow.run
    async def run(self, n: int) -> int:
        return n * 2


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, child_id: str, queue: str) -> int:
        return await workflow.execute_child_workflow(Child.run, 21, id=child_id, task_queue=queue)


async def run(ctx: Ctx) -> Outcome:
    queue = ctx.new_tq("child")
    async with ctx.worker([Parent]):
        handle = await ctx.start(Parent.run, ctx.wid("child"), queue)
        await ctx.wait_idle(handle, 2)
        async with ctx.worker([Child], tq=queue):
            result = await handle.result()
    return [("parent", handle), ("child", await ctx.current("child"))], {"result": result}
