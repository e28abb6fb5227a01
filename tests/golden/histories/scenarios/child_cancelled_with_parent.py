"""Cancelling the parent cancels its child; both close as cancelled."""

from harness import Ctx, Outcome, c_cancel_workflow
from temporalio import workflow


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, child_id: str, queue: str) -> None:
        await workflow.execute_child_workflow("Child", id=child_id, task_queue=queue)


async def run(ctx: Ctx) -> Outcome:
    queue = ctx.new_tq("child")
    async with ctx.worker([Parent]):
        handle = await ctx.start(Parent.run, ctx.wid("child"), queue)
        await ctx.wait_idle(handle, 2)
        child = await ctx.current("child")
        await ctx.raw.complete(await ctx.raw.poll(queue))
        await handle.cancel()
        await ctx.wait_idle(handle, 4)
        await ctx.raw.complete(await ctx.raw.poll(queue), c_cancel_workflow())
        error = await ctx.failed(handle.result())
    return [("parent", handle), ("child", child)], {"error": error}
