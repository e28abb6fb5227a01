"""One activity: Started is written together with Completed, after the fact."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow


@activity.defn(name="greet")
async def greet(name: str) -> str:
    return f"Hello, {name}!"


@workflow.defn(name="HelloActivity")
class HelloActivity:
    @workflow.run
    async def run(self, name: str) -> str:
        return await workflow.execute_activity(greet, name, start_to_close_timeout=secs(10))


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([HelloActivity], [greet]):
        handle = await ctx.start(HelloActivity.run, "world")
        result = await handle.result()
    return [("main", handle)], {"result": result}
