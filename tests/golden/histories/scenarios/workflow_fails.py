"""A workflow that raises an application error: Failed, retry policy not set."""

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.exceptions import ApplicationError


@workflow.defn
class Fails:
    @workflow.run
    async def run(self) -> None:
        raise ApplicationError("it broke", "detail", 2, type="Broken", non_retryable=True)


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Fails]):
        handle = await ctx.start(Fails.run)
        error = await ctx.failed(handle.result())
    return [("main", handle)], {"error": error, "status": await ctx.status(handle)}
