"""A heartbeating SDK activity is told to cancel and reports it (workflow cancel from outside)."""

import asyncio
from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.workflow import ActivityCancellationType


@activity.defn
async def beats_until_cancelled() -> None:
    while True:
        activity.heartbeat("beat")
        await asyncio.sleep(0.1)


@workflow.defn
class Cancelled:
    @workflow.run
    async def run(self) -> None:
        await workflow.execute_activity(
            beats_until_cancelled,
            start_to_close_timeout=secs(30),
            heartbeat_timeout=secs(10),
            cancellation_type=ActivityCancellationType.WAIT_CANCELLATION_COMPLETED,
        )


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Cancelled], [beats_until_cancelled], max_heartbeat_throttle_interval=secs(0.3)):
        handle = await ctx.start(Cancelled.run)
        await ctx.wait_idle(handle, 1)

        async def beating() -> Any:
            pending = (await ctx.describe(handle)).pending_activities
            return pending and pending[0].HasField("last_heartbeat_time")

        await ctx.until(beating, "first heartbeat")
        await handle.cancel()
        error = await ctx.failed(handle.result())
    return [("main", handle)], {"error": error, "status": await ctx.status(handle)}
