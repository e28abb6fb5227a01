"""Cancelling a timer that does not exist fails the workflow task."""

from harness import Ctx, Outcome, c_cancel_timer, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    refused = await ctx.rejected(raw.complete(task, c_cancel_timer("none")))
    await raw.step(c_complete())
    return [("main", main)], {"refused": refused}
