"""A rejected update of an idle workflow leaves no events at all."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Validates:
    def __init__(self) -> None:
        self.stop = False

    @workflow.run
    async def run(self) -> str:
        await workflow.wait_condition(lambda: self.stop)
        return "done"

    @workflow.update
    def set(self, value: int) -> int:
        return value

    @set.validator
    def check(self, value: int) -> None:
        if value < 0:
            raise ValueError("must not be negative")

    @workflow.signal
    def finish(self) -> None:
        self.stop = True


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Validates]):
        handle = await ctx.start(Validates.run)
        before = len(await ctx.wait_idle(handle, 1))
        error = await ctx.failed(handle.execute_update(Validates.set, -1, id="bad"))
        after = len(await ctx.events(handle))
        await handle.signal(Validates.finish)
        await handle.result()
    return [("main", handle)], {"error": error, "events_added": after - before}
