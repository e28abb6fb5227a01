"""An exception in workflow code fails the task once; the retry that succeeds is attempt 2."""

from harness import Ctx, Outcome
from temporalio import workflow

failed: set[str] = set()


@workflow.defn
class Stumbles:
    @workflow.run
    async def run(self) -> str:
        id = workflow.info().workflow_id
        if id not in failed:
            failed.add(id)
            raise RuntimeError("a bug, soon fixed")
        return "recovered"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Stumbles]):
        handle = await ctx.start(Stumbles.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
