"""Signal-with-start of a running workflow only signals it."""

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
        handle = await ctx.start(Waits.run, "started")
        await ctx.wait_idle(handle, 1)
        again = await ctx.start(Waits.run, "not started", start_signal="add", start_signal_args=[8])
        result = await handle.result()
    return [("main", handle)], {"result": result, "same_run": again.result_run_id == handle.result_run_id}
