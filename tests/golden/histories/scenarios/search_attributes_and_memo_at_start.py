"""Search attributes and memo given at start, as history and describe show them."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.common import SearchAttributeKey, SearchAttributePair, TypedSearchAttributes

WORD = SearchAttributeKey.for_keyword("CustomKeywordField")
NUMBER = SearchAttributeKey.for_int("CustomIntField")


@workflow.defn
class Attributes:
    @workflow.run
    async def run(self) -> list[Any]:
        found = workflow.info().typed_search_attributes
        return [found.get(WORD), found.get(NUMBER), workflow.memo()]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Attributes]):
        handle = await ctx.start(
            Attributes.run,
            memo={"text": "memo", "list": [1, 2]},
            search_attributes=TypedSearchAttributes(
                [SearchAttributePair(WORD, "word"), SearchAttributePair(NUMBER, 7)]
            ),
        )
        result = await handle.result()
    described = await handle.describe()
    return [("main", handle)], {
        "result": result,
        "memo": await described.memo(),
        "described": [described.typed_search_attributes.get(WORD), described.typed_search_attributes.get(NUMBER)],
    }
