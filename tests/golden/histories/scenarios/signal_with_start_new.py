"""Signal-with-start of a new workflow: Started, Signaled, task, in that order."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Waits:
    def __init__(self) -> None:
        self.values: list[Any] = []

    @workflow.run
    async def run(self, first: str) -> list[Any]:
        await workflow.wait_condition(lambda: bool(self.values))
        return [first] + self.values

    @workflow.signal
    def add(self, value: int) -> None:
        self.values.append(value)


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Waits]):
        handle = await ctx.start(Waits.run, "arg", start_signal="add", start_signal_args=[7])
        result = await handle.result()
    return [("main", handle)], {"result": result}
