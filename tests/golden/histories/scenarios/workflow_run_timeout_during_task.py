"""Run timeout while a task is running and a signal is buffered."""

import asyncio

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start(run_timeout=6)
    await asyncio.sleep(2)  # so that the task's own time-out comes well after the run's
    task = await raw.poll()
    await raw.signal(main, "buffered")
    await ctx.wait_closed(main)
    late = await ctx.rejected(raw.complete(task, c_complete()))
    return [("main", main)], {"late_completion": late}
