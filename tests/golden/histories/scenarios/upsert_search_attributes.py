"""Upserts: set[str], change, and unset a search attribute."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.common import SearchAttributeKey

WORD = SearchAttributeKey.for_keyword("CustomKeywordField")
NUMBER = SearchAttributeKey.for_int("CustomIntField")


@workflow.defn
class Upserts:
    def __init__(self) -> None:
        self.steps = 0

    @workflow.run
    async def run(self) -> list[Any]:
        workflow.upsert_search_attributes([WORD.value_set("first"), NUMBER.value_set(1)])
        await workflow.wait_condition(lambda: self.steps == 1)
        workflow.upsert_search_attributes([WORD.value_set("second")])
        await workflow.wait_condition(lambda: self.steps == 2)
        workflow.upsert_search_attributes([NUMBER.value_unset()])
        found = workflow.info().typed_search_attributes
        return [found.get(WORD), found.get(NUMBER)]

    @workflow.signal
    def step(self) -> None:
        self.steps += 1


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Upserts]):
        handle = await ctx.start(Upserts.run)
        for i in (1, 2):
            await ctx.wait_idle(handle, i)
            await handle.signal(Upserts.step)
        result = await handle.result()
    described = await handle.describe()
    found = described.typed_search_attributes
    return [("main", handle)], {"result": result, "described": [found.get(WORD), found.get(NUMBER)]}
