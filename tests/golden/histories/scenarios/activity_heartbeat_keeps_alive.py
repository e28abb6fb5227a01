"""Heartbeats push the heartbeat time-out forward; the activity outlives it."""

import asyncio

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "alive", start_to_close=60, heartbeat=2))
    task = await raw.poll_activity()
    for i in range(8):
        await asyncio.sleep(0.5)
        await raw.heartbeat(task, i)
    await raw.complete_activity(task, "alive")
    await raw.step(c_complete())
    return [("main", main)], {"attempt": task.attempt}
