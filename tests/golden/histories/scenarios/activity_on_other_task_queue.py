"""An activity on a task queue of its own, served by another worker."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow


@activity.defn
async def there(n: int) -> int:
    return n + 1


@workflow.defn
class OtherQueue:
    @workflow.run
    async def run(self, queue: str) -> int:
        return await workflow.execute_activity(there, 1, task_queue=queue, start_to_close_timeout=secs(10))


async def run(ctx: Ctx) -> Outcome:
    queue = ctx.new_tq("other")
    async with ctx.worker([OtherQueue]), ctx.worker([], [there], tq=queue):
        handle = await ctx.start(OtherQueue.run, queue)
        result = await handle.result()
    return [("main", handle)], {"result": result}
