"""A long local activity keeps its workflow task alive with a heartbeat: Completed, Scheduled, Started."""

import asyncio

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow


@activity.defn
async def slow() -> str:
    await asyncio.sleep(9)
    return "slow"


@workflow.defn
class Heartbeats:
    @workflow.run
    async def run(self) -> str:
        return await workflow.execute_local_activity(slow, start_to_close_timeout=secs(20))


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Heartbeats], [slow]):
        handle = await ctx.start(Heartbeats.run, task_timeout=secs(8))
        result = await handle.result()
    return [("main", handle)], {"result": result}
