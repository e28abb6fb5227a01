"""A cancel request before the first task is taken."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Waits:
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: False)


async def run(ctx: Ctx) -> Outcome:
    handle = await ctx.start(Waits.run)
    await handle.cancel()
    async with ctx.worker([Waits]):
        error = await ctx.failed(handle.result())
    return [("main", handle)], {"error": error}
