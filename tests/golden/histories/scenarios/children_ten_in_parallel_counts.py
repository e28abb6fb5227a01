"""Ten children at once: counts only, as their grouping into tasks varies."""

import asyncio
from collections import Counter

from harness import Ctx, Outcome, event_names
from temporalio import workflow


@workflow.defn
class Child:
    @workflow.run
    async def run(self, n: int) -> int:
        return n * n


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, prefix: str) -> int:
        return sum(
            await asyncio.gather(
                *(workflow.execute_child_workflow(Child.run, i, id=f"{prefix}-{i}") for i in range(10))
            )
        )


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Parent, Child]):
        handle = await ctx.start(Parent.run, ctx.wid("child"))
        result = await handle.result()
    counts = Counter(n for n in event_names(await ctx.events(handle)) if not n.startswith("WORKFLOW_TASK_"))
    return [], {"result": result, "counts": dict(counts)}
