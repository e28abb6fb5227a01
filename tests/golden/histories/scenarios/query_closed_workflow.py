"""Queries of completed and failed workflows still get answers, by a worker that never ran them."""

import asyncio

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.exceptions import ApplicationError


@workflow.defn
class Asked:
    def __init__(self) -> None:
        self.state = "new"

    @workflow.run
    async def run(self, fail: bool) -> str:
        self.state = "ran"
        if fail:
            raise ApplicationError("failed", type="Failed")
        return "done"

    @workflow.query
    def read(self) -> str:
        return self.state


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Asked]):
        good = await ctx.start(Asked.run, False, label="good")
        await good.result()
        bad = await ctx.start(Asked.run, True, label="bad")
        await ctx.failed(bad.result())
    await asyncio.sleep(2)  # let the server notice that the first worker's polls are gone
    async with ctx.worker([Asked]):
        answers = [await good.query(Asked.read), await bad.query(Asked.read)]
    return [("good", good), ("bad", bad)], {"answers": answers}
