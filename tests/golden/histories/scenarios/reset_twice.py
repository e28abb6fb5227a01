"""Reset of a reset run: first to after a fired timer, then to before it was started."""

from harness import Ctx, Outcome, c_complete, c_timer


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    one = await raw.start()
    await raw.step(c_timer("t", 0.5))
    await ctx.wait_event(one, "TIMER_FIRED")
    await raw.step()
    two = await raw.reset(one, 9)
    await raw.step()
    three = await raw.reset(two, 4)
    await raw.step(c_timer("t", 0.2))
    await raw.step(c_complete())
    return [("run 1", one), ("run 2", two), ("run 3", three)]
