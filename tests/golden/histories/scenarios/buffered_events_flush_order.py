"""Buffered events are written in arrival order, but results of activities after everything else."""

import asyncio

from harness import Ctx, Outcome, c_activity, c_complete, c_marker, c_timer


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "a", start_to_close=30), c_activity(ctx, "b", start_to_close=30), c_timer("t", 2))
    tasks = await raw.poll_activities(2)
    await raw.signal(main, "wake")
    task = await raw.poll()
    await raw.complete_activity(tasks["b"], "b")
    await raw.signal(main, "between")
    await asyncio.sleep(4.5)
    await raw.complete_activity(tasks["a"], "a")
    await raw.signal(main, "last")
    await raw.complete(task, c_marker("command"))
    await raw.step(c_complete())
    return [("main", main)]
