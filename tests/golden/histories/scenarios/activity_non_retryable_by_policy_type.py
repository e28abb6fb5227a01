"""An error type listed in the retry policy is not retried; another type is."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError


@activity.defn
async def fails_twice_differently() -> None:
    kind = "Retryable" if activity.info().attempt == 1 else "Fatal"
    raise ApplicationError(f"{kind} error", type=kind)


@workflow.defn
class ByPolicy:
    @workflow.run
    async def run(self) -> None:
        await workflow.execute_activity(
            fails_twice_differently,
            start_to_close_timeout=secs(10),
            retry_policy=RetryPolicy(initial_interval=secs(0.1), non_retryable_error_types=["Fatal", "Other"]),
        )


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([ByPolicy], [fails_twice_differently]):
        handle = await ctx.start(ByPolicy.run)
        error = await ctx.failed(handle.result())
    return [("main", handle)], {"error": error}
