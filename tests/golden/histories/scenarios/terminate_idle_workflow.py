"""Terminate: one event with reason and details, no task."""

from harness import Ctx, Outcome, secs
from temporalio import workflow


@workflow.defn
class Sleeper:
    @workflow.run
    async def run(self) -> None:
        await workflow.sleep(secs(1000))


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Sleeper]):
        handle = await ctx.start(Sleeper.run)
        await ctx.wait_idle(handle, 1)
        await handle.terminate("detail", 2, reason="the reason")
        error = await ctx.failed(handle.result())
    return [("main", handle)], {"error": error, "status": await ctx.status(handle)}
