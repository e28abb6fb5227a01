"""The last attempt's failure is recorded with MAXIMUM_ATTEMPTS_REACHED; the workflow fails on it."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError


@activity.defn
async def always_fails() -> None:
    raise ApplicationError(f"attempt {activity.info().attempt} failed", type="Hopeless")


@workflow.defn
class GivesUp:
    @workflow.run
    async def run(self) -> None:
        await workflow.execute_activity(
            always_fails,
            start_to_close_timeout=secs(10),
            retry_policy=RetryPolicy(initial_interval=secs(0.1), maximum_attempts=3),
        )


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([GivesUp], [always_fails]):
        handle = await ctx.start(GivesUp.run)
        error = await ctx.failed(handle.result())
    return [("main", handle)], {"error": error}
