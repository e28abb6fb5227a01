"""Signal, then update, then query of one workflow: order of events, none for the query."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Mixed:
    def __init__(self) -> None:
        self.log: list[Any] = []

    @workflow.run
    async def run(self) -> list[Any]:
        await workflow.wait_condition(lambda: len(self.log) == 3)
        return self.log

    @workflow.signal
    def tell(self, value: str) -> None:
        self.log.append("signal " + value)

    @workflow.update
    async def ask(self, value: str) -> int:
        self.log.append("update " + value)
        return len(self.log)

    @workflow.query
    def read(self) -> list[Any]:
        return self.log


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Mixed]):
        handle = await ctx.start(Mixed.run)
        await ctx.wait_idle(handle, 1)
        await handle.signal(Mixed.tell, "one")
        await ctx.wait_idle(handle, 2)
        count = await handle.execute_update(Mixed.ask, "two", id="u")
        seen = await handle.query(Mixed.read)
        await ctx.wait_idle(handle, 3)
        await handle.signal(Mixed.tell, "three")
        result = await handle.result()
    return [("main", handle)], {"count": count, "seen": seen, "result": result}
