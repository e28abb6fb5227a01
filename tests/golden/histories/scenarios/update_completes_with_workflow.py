"""Update completed and workflow completed by the same task."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Finishes:
    def __init__(self) -> None:
        self.value = ""

    @workflow.run
    async def run(self) -> str:
        await workflow.wait_condition(lambda: bool(self.value))
        return self.value

    @workflow.update
    def finish(self, value: str) -> str:
        self.value = value
        return "accepted " + value


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Finishes]):
        handle = await ctx.start(Finishes.run)
        await ctx.wait_idle(handle, 1)
        answer = await handle.execute_update(Finishes.finish, "end", id="u")
        result = await handle.result()
    return [("main", handle)], {"answer": answer, "result": result}
