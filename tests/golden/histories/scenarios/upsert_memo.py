"""Upserts of the memo: add, change, remove."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Upserts:
    @workflow.run
    async def run(self) -> dict[str, Any]:
        workflow.upsert_memo({"new": {"deep": 1}, "changed": "after"})
        workflow.upsert_memo({"removed": None})
        return dict(workflow.memo())


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Upserts]):
        handle = await ctx.start(Upserts.run, memo={"kept": 1, "changed": "before", "removed": True})
        result = await handle.result()
    described = await handle.describe()
    return [("main", handle)], {"result": result, "described": await described.memo()}
