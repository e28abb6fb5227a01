"""Signal-with-start of a closed workflow starts a new run."""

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
        one = await ctx.start(Waits.run, "one", start_signal="add", start_signal_args=[1])
        await one.result()
        two = await ctx.start(Waits.run, "two", start_signal="add", start_signal_args=[2])
        result = await two.result()
    return [("run 1", (one.id, one.result_run_id)), ("run 2", (two.id, two.result_run_id))], {"result": result}
