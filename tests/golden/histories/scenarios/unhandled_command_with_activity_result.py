"""Closing while an activity's result is buffered is refused; the result is written after."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "a", start_to_close=30))
    activity = await raw.poll_activity()
    await raw.signal(main, "wake")
    task = await raw.poll()
    await raw.complete_activity(activity, "result")
    refused = await ctx.rejected(raw.complete(task, c_complete()))
    await raw.step(c_complete())
    return [("main", main)], {"refused": refused}
