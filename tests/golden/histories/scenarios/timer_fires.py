"""One timer, started and fired."""

from harness import Ctx, Outcome, secs
from temporalio import workflow


@workflow.defn
class Sleeps:
    @workflow.run
    async def run(self) -> str:
        await workflow.sleep(secs(0.3))
        return "slept"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Sleeps]):
        handle = await ctx.start(Sleeps.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
