"""An activity without start-to-close and schedule-to-close fails the workflow task."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    refused = await ctx.rejected(raw.complete(task, c_activity(ctx, "timeless")))
    await raw.step(c_complete())
    return [("main", main)], {"refused": refused}
