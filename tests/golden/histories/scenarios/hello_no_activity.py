"""A workflow without activities: started, one task, completed."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn(name="Hello")
class Hello:
    @workflow.run
    async def run(self, name: str) -> str:
        return f"Hello, {name}!"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Hello]):
        handle = await ctx.start(Hello.run, "world")
        result = await handle.result()
    return [("main", handle)], {"result": result}
