"""A timer cancelled by the workflow."""

import asyncio

from harness import Ctx, Outcome, secs
from temporalio import workflow


@workflow.defn
class Cancels:
    def __init__(self) -> None:
        self.go = False

    @workflow.run
    async def run(self) -> str:
        timer = asyncio.create_task(workflow.sleep(secs(100)))
        await workflow.wait_condition(lambda: self.go)
        timer.cancel()
        try:
            await timer
        except asyncio.CancelledError:
            return "cancelled"
        return "?"

    @workflow.signal
    def cancel_it(self) -> None:
        self.go = True


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Cancels]):
        handle = await ctx.start(Cancels.run)
        await ctx.wait_idle(handle, 1)
        await handle.signal(Cancels.cancel_it)
        result = await handle.result()
    return [("main", handle)], {"result": result}
