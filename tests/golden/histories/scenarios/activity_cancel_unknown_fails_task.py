"""Cancelling an event id that is no pending activity fails the workflow task."""

from harness import Ctx, Outcome, c_cancel_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    refused = await ctx.rejected(raw.complete(task, c_cancel_activity(77)))
    await raw.step(c_complete())
    return [("main", main)], {"refused": refused}
