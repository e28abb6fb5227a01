"""Two pending timers with one id fail the workflow task."""

from harness import Ctx, Outcome, c_complete, c_timer


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    refused = await ctx.rejected(raw.complete(task, c_timer("same", 50), c_timer("same", 60)))
    await raw.step(c_complete())
    return [("main", main)], {"refused": refused}
