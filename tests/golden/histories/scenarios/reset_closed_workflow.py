"""Reset of a completed workflow: the old run stays completed."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    one = await raw.start()
    await raw.step(c_activity(ctx, "a", start_to_close=30))
    await raw.complete_activity(await raw.poll_activity(), 1)
    await raw.step(c_complete("first"))
    two = await raw.reset(one, 10)
    await raw.step(c_complete("second"))
    return [("run 1", one), ("run 2", two)], {"status": [await ctx.status(one), await ctx.status(two)]}
