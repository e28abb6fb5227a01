"""The last allowed run fails with MAXIMUM_ATTEMPTS_REACHED and starts no other."""

from harness import Ctx, Outcome, secs
from temporalio import workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError


@workflow.defn
class Hopeless:
    @workflow.run
    async def run(self) -> None:
        raise ApplicationError(f"run {workflow.info().attempt}", type="Hopeless")


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Hopeless]):
        handle = await ctx.start(Hopeless.run, retry_policy=RetryPolicy(initial_interval=secs(1.2), maximum_attempts=2))
        error = await ctx.failed(handle.result())
    return await ctx.chain(handle), {"error": error}
