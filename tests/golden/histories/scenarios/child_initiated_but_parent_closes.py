"""A parent that starts a child and completes in the same task: the child is never started."""

import asyncio

from harness import Ctx, Outcome, c_child, c_complete
from temporalio.service import RPCError


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    parent = await raw.start("parent", "Parent")
    ctx.started("child")
    await raw.step(c_child(ctx, ctx.wid("child"), tq=ctx.new_tq("child")), c_complete())
    await asyncio.sleep(1.5)
    try:
        found = await ctx.status((ctx.wid("child"), ""))
    except RPCError as err:
        found = err.status.name
    return [("parent", parent)], {"child": found}
