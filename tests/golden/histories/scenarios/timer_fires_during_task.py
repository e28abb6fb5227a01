"""A timer that fires while a task runs is buffered and written after the task's commands."""

import asyncio

from harness import Ctx, Outcome, c_complete, c_marker, c_timer


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_timer("soon", 2))
    await raw.signal(main, "wake")
    task = await raw.poll()
    await asyncio.sleep(4.5)
    buffered = len(await ctx.events(main))
    await raw.complete(task, c_marker("after the fact"))
    await raw.step(c_complete())
    return [("main", main)], {"events_while_buffered": buffered}
