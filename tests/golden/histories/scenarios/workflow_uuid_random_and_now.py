"""Deterministic helpers (uuid, random, now) leave no events."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Helpers:
    @workflow.run
    async def run(self) -> list[Any]:
        workflow.uuid4(), workflow.random().random(), workflow.now()
        return [workflow.unsafe.is_replaying()]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Helpers]):
        handle = await ctx.start(Helpers.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
