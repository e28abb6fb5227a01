"""Reset of a run that continued as new: the later run's signals are applied too, the current run is ended."""

from harness import Ctx, Outcome, c_complete, c_continue_as_new


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    one = await raw.start()
    await raw.step()
    await raw.signal(one, "to the first", 1)
    await raw.step(c_continue_as_new(ctx))
    two = (await ctx.chain(one))[1][1]
    await raw.step()
    await raw.signal(two, "to the second", 2)
    await raw.step()
    three = await raw.reset(one, 4)
    await raw.step(c_complete())
    return [("run 1", one), ("run 2", two), ("run 3", three)]
