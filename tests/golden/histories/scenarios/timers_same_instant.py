"""Two timers of one task with the same delay fire in one transaction: one workflow task."""

from harness import Ctx, Outcome, c_complete, c_timer


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_timer("first", 0.4), c_timer("second", 0.4))
    await ctx.wait_event(main, "TIMER_FIRED", 2)
    await raw.step(c_complete())
    return [("main", main)]
