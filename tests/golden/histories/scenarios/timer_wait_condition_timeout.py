"""wait_condition with a timeout: the SDK's timer fires and the workflow goes on."""

import asyncio

from harness import Ctx, Outcome, secs
from temporalio import workflow


@workflow.defn
class Waits:
    @workflow.run
    async def run(self) -> str:
        try:
            await workflow.wait_condition(lambda: False, timeout=secs(0.2))
        except asyncio.TimeoutError:
            return "timed out"
        return "?"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Waits]):
        handle = await ctx.start(Waits.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
