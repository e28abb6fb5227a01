"""Continue-as-new twice: what each run's start says of the one before, and of the first."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Loops:
    @workflow.run
    async def run(self, left: int, log: list[Any]) -> list[Any]:
        info = workflow.info()
        log = log + [[left, info.attempt, bool(info.continued_run_id)]]
        if left:
            workflow.continue_as_new(args=[left - 1, log])
        return log


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Loops]):
        handle = await ctx.start(Loops.run, 2, [])
        result = await handle.result()
    return await ctx.chain(handle), {"result": result}
