"""Fifty activities through the SDK: counts only, as their grouping into tasks varies."""

import asyncio
from collections import Counter

from harness import Ctx, Outcome, event_names, secs
from temporalio import activity, workflow


@activity.defn
async def square(n: int) -> int:
    return n * n


@workflow.defn
class FanOut:
    @workflow.run
    async def run(self, n: int) -> int:
        return sum(
            await asyncio.gather(
                *(workflow.execute_activity(square, i, start_to_close_timeout=secs(30)) for i in range(n))
            )
        )


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([FanOut], [square]):
        handle = await ctx.start(FanOut.run, 50)
        result = await handle.result()
    events = await ctx.events(handle)
    counts = Counter(n for n in event_names(events) if not n.startswith("WORKFLOW_TASK_"))
    return [], {
        "result": result,
        "counts": dict(counts),
        "ids_are_dense": [e.event_id for e in events] == list(range(1, len(events) + 1)),
    }
