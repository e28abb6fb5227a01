"""Reset while a task of the old run is running, with a buffered signal."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    one = await raw.start()
    await raw.step()
    await raw.signal(one, "wake", 1)
    task = await raw.poll()
    await raw.signal(one, "buffered", 2)
    two = await raw.reset(one, 4)
    late = await ctx.rejected(raw.complete(task, c_complete()))
    await raw.step(c_complete())
    return [("run 1", one), ("run 2", two)], {"late": late}
