"""Commands made inside a signal handler carry the event group that the SDK gave them."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow


@activity.defn
async def noted() -> None:
    pass


@workflow.defn
class Handlers:
    def __init__(self) -> None:
        self.done = False

    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: self.done)
        await workflow.execute_activity(noted, start_to_close_timeout=secs(10))

    @workflow.signal
    async def act(self) -> None:
        await workflow.execute_activity(noted, start_to_close_timeout=secs(10))
        await workflow.sleep(secs(0.05))
        self.done = True


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Handlers], [noted]):
        handle = await ctx.start(Handlers.run)
        await ctx.wait_idle(handle, 1)
        await handle.signal(Handlers.act)
        await handle.result()
    return [("main", handle)]
