"""A timeout after a cancel request is final."""

from harness import Ctx, Outcome, c_activity, c_cancel_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "stuck", start_to_close=4))
    await raw.poll_activity()
    await raw.signal(main, "go")
    await raw.step(c_cancel_activity(5))
    await raw.step(c_complete())
    return [("main", main)]
