"""workflow.deprecate_patch leaves a deprecated marker."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Deprecates:
    @workflow.run
    async def run(self) -> str:
        workflow.deprecate_patch("my-patch")
        return "done"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Deprecates]):
        handle = await ctx.start(Deprecates.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
