"""Memo, search attributes, time-outs, retry policy and priority carried over by the SDK's continue-as-new."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import workflow
from temporalio.common import Priority, RetryPolicy, SearchAttributeKey, SearchAttributePair, TypedSearchAttributes

KEY = SearchAttributeKey.for_keyword("CustomKeywordField")


@workflow.defn
class Carries:
    @workflow.run
    async def run(self, left: int) -> list[Any]:
        if left:
            workflow.upsert_memo({"added": left})
            workflow.continue_as_new(left - 1)
        return [workflow.memo(), workflow.info().typed_search_attributes.get(KEY)]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Carries]):
        handle = await ctx.start(
            Carries.run,
            1,
            execution_timeout=secs(300),
            run_timeout=secs(100),
            task_timeout=secs(9),
            retry_policy=RetryPolicy(initial_interval=secs(5), maximum_attempts=3),
            memo={"note": "kept"},
            search_attributes=TypedSearchAttributes([SearchAttributePair(KEY, "kept")]),
            static_summary="summary",
            static_details="details",
            priority=Priority(priority_key=4),
        )
        result = await handle.result()
    return await ctx.chain(handle), {"result": result}
