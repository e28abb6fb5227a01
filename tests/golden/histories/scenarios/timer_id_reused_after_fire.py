"""A timer id may be used again after it fired."""

from harness import Ctx, Outcome, c_complete, c_timer


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_timer("same", 0.1))
    await raw.step(c_timer("same", 0.1))
    await raw.step(c_complete())
    return [("main", main)]
