"""SCHEDULE_TO_CLOSE ends a running first attempt."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "slow", s2c=3))
    await raw.poll_activity()
    await raw.step(c_complete())
    return [("main", main)]
