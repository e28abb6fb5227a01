"""A failure's next_retry_delay replaces the policy's interval (10 min here)."""

from datetime import timedelta

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError


@activity.defn
async def asks_for_delay() -> str:
    if activity.info().attempt == 1:
        raise ApplicationError("soon please", type="Soon", next_retry_delay=secs(0.2))
    return "done"


@workflow.defn
class Delay:
    @workflow.run
    async def run(self) -> str:
        return await workflow.execute_activity(
            asks_for_delay,
            start_to_close_timeout=secs(10),
            retry_policy=RetryPolicy(initial_interval=timedelta(minutes=10)),
        )


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Delay], [asks_for_delay]):
        handle = await ctx.start(Delay.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
