"""An activity id may be used again once the first activity has closed."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "same", start_to_close=10))
    await raw.complete_activity(await raw.poll_activity(), 1)
    await raw.step(c_activity(ctx, "same", start_to_close=10))
    await raw.complete_activity(await raw.poll_activity(), 2)
    await raw.step(c_complete())
    return [("main", main)]
