"""Parent, child, grandchild: parent and root recorded at each level."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Level:
    @workflow.run
    async def run(self, below: list[Any]) -> list[Any]:
        info = workflow.info()
        mine = [info.parent.workflow_id if info.parent else None, info.root.workflow_id if info.root else None]
        if not below:
            return [mine]
        id, queue = below[0]
        return [mine] + await workflow.execute_child_workflow(Level.run, below[1:], id=id, task_queue=queue)


async def run(ctx: Ctx) -> Outcome:
    queues = [ctx.new_tq("child"), ctx.new_tq("grandchild")]
    below = [[ctx.wid("child"), queues[0]], [ctx.wid("grandchild"), queues[1]]]
    async with ctx.worker([Level]):
        handle = await ctx.start(Level.run, below)
        await ctx.wait_idle(handle, 2)
        child = await ctx.current("child")
        async with ctx.worker([Level], tq=queues[0]):
            await ctx.wait_idle(child, 2)
            async with ctx.worker([Level], tq=queues[1]):
                result = await handle.result()
    return [("top", handle), ("child", child), ("grandchild", await ctx.current("grandchild"))], {"result": result}
