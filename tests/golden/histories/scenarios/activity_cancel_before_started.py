"""Cancelling an activity that no worker has taken: Canceled at once, then a new task."""

from harness import Ctx, Outcome, c_activity, c_cancel_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "unseen", s2c=30, tq=ctx.new_tq("nobody")))
    await raw.signal(main, "go")
    await raw.step(c_cancel_activity(5))
    await raw.step(c_complete())
    return [("main", main)]
