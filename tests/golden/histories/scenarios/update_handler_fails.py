"""An update whose handler fails is accepted and completed with a failure; the workflow lives on."""

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.exceptions import ApplicationError


@workflow.defn
class Fails:
    def __init__(self) -> None:
        self.count = 0

    @workflow.run
    async def run(self) -> int:
        await workflow.wait_condition(lambda: self.count > 0)
        return self.count

    @workflow.update
    def break_it(self) -> None:
        raise ApplicationError("broken", 1, type="Broken")

    @workflow.signal
    def finish(self) -> None:
        self.count += 1


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Fails]):
        handle = await ctx.start(Fails.run)
        await ctx.wait_idle(handle, 1)
        error = await ctx.failed(handle.execute_update(Fails.break_it, id="u"))
        await handle.signal(Fails.finish)
        await handle.result()
    return [("main", handle)], {"error": error}
