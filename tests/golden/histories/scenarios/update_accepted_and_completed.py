"""An update of an idle workflow: task, Accepted and Completed in one go."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Updated:
    def __init__(self) -> None:
        self.total = 0

    @workflow.run
    async def run(self) -> int:
        await workflow.wait_condition(lambda: self.total >= 10)
        return self.total

    @workflow.update
    def add(self, value: int) -> int:
        self.total += value
        return self.total


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Updated]):
        handle = await ctx.start(Updated.run)
        await ctx.wait_idle(handle, 1)
        first = await handle.execute_update(Updated.add, 4, id="first")
        await ctx.wait_idle(handle, 2)
        second = await handle.execute_update(Updated.add, 6, id="second")
        result = await handle.result()
    return [("main", handle)], {"first": first, "second": second, "result": result}
