"""Twenty signals at once: all are recorded, in some grouping (counts only)."""

import asyncio
from collections import Counter
from typing import Any

from harness import Ctx, Outcome, event_names
from temporalio import workflow


@workflow.defn
class Collects:
    def __init__(self) -> None:
        self.values: list[Any] = []

    @workflow.run
    async def run(self) -> list[Any]:
        await workflow.wait_condition(lambda: len(self.values) == 20)
        return sorted(self.values)

    @workflow.signal
    def add(self, value: int) -> None:
        self.values.append(value)


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Collects]):
        handle = await ctx.start(Collects.run)
        await ctx.wait_idle(handle, 1)
        await asyncio.gather(*(handle.signal(Collects.add, i) for i in range(20)))
        result = await handle.result()
    counts = Counter(n for n in event_names(await ctx.events(handle)) if not n.startswith("WORKFLOW_TASK_"))
    return [], {"result": result, "counts": dict(counts)}
