"""A second pending activity with the same id fails the workflow task; nothing of it stays."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    refused = await ctx.rejected(
        raw.complete(task, c_activity(ctx, "same", start_to_close=10), c_activity(ctx, "same", start_to_close=10))
    )
    await raw.step(c_complete())
    return [("main", main)], {"refused": refused}
