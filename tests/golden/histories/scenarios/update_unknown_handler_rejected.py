"""An update that no handler knows is rejected by the worker; no events."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class NoUpdates:
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: False)

    @workflow.update
    def known(self) -> None:
        pass


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([NoUpdates]):
        handle = await ctx.start(NoUpdates.run)
        before = len(await ctx.wait_idle(handle, 1))
        error = await ctx.failed(handle.execute_update("unknown", id="u"))
        after = len(await ctx.events(handle))
        await handle.terminate()
    return [("main", handle)], {"error": [e.split(",")[0] for e in error], "events_added": after - before}
