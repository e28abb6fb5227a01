"""After a rejected update the next accepted one uses the same event ids."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Validates:
    def __init__(self) -> None:
        self.value = 0

    @workflow.run
    async def run(self) -> int:
        await workflow.wait_condition(lambda: self.value > 0)
        return self.value

    @workflow.update
    def set(self, value: int) -> int:
        self.value = value
        return value

    @set.validator
    def check(self, value: int) -> None:
        if value < 0:
            raise ValueError("must not be negative")


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Validates]):
        handle = await ctx.start(Validates.run)
        await ctx.wait_idle(handle, 1)
        for i in range(3):
            await ctx.failed(handle.execute_update(Validates.set, -1, id=f"bad-{i}"))
        await handle.execute_update(Validates.set, 1, id="good")
        result = await handle.result()
    return [("main", handle)], {"result": result}
