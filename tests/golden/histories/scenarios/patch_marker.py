"""workflow.patched leaves a core_patch marker and a TemporalChangeVersion upsert."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Patched:
    @workflow.run
    async def run(self) -> list[Any]:
        return [workflow.patched("my-patch"), workflow.patched("second-patch"), workflow.patched("my-patch")]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Patched]):
        handle = await ctx.start(Patched.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
