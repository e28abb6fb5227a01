"""Signals sent before any worker takes the first task sit between Scheduled and Started."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Waits:
    def __init__(self) -> None:
        self.values: list[Any] = []

    @workflow.run
    async def run(self) -> list[Any]:
        await workflow.wait_condition(lambda: len(self.values) == 2)
        return self.values

    @workflow.signal
    def add(self, value: int) -> None:
        self.values.append(value)


async def run(ctx: Ctx) -> Outcome:
    handle = await ctx.start(Waits.run)
    await handle.signal(Waits.add, 1)
    await handle.signal(Waits.add, 2)
    async with ctx.worker([Waits]):
        result = await handle.result()
    return [("main", handle)], {"result": result}
