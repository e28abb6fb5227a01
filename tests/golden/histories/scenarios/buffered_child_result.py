"""A child's result that arrives while a task of the parent runs is written after that task's commands."""

import asyncio

from harness import Ctx, Outcome, c_child, c_complete, c_marker


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    queue = ctx.new_tq("child")
    parent = await raw.start("parent", "Parent")
    await raw.step(c_child(ctx, ctx.wid("child"), tq=queue))
    ctx.started("child")
    await raw.step()
    await raw.signal(parent, "wake")
    task = await raw.poll()
    child = await ctx.current("child")
    await raw.complete(await raw.poll(queue), c_complete("early"))
    await ctx.wait_closed(child)
    await asyncio.sleep(2.5)  # the report to the parent is not awaited by the close
    await raw.signal(parent, "after the child")
    await raw.complete(task, c_marker("command"))
    await raw.step(c_complete())
    return [("parent", parent), ("child", child)]
