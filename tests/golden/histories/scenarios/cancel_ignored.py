"""A workflow may ignore the cancel request and complete."""

import asyncio

from harness import Ctx, Outcome, secs
from temporalio import workflow


@workflow.defn
class Ignores:
    @workflow.run
    async def run(self) -> str:
        try:
            await workflow.sleep(secs(1000))
        except asyncio.CancelledError:
            return "completed all the same"
        return "?"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Ignores]):
        handle = await ctx.start(Ignores.run)
        await ctx.wait_idle(handle, 1)
        await handle.cancel(reason="please stop")
        result = await handle.result()
    return [("main", handle)], {"result": result}
