"""Start and cancel in one completion: both events, and no further task."""

from harness import Ctx, Outcome, c_cancel_timer, c_complete, c_timer


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_timer("brief", 60), c_cancel_timer("brief"))
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)]
