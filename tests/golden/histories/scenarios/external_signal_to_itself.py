"""A signal to the workflow itself fails as not found."""

from harness import Ctx, Outcome, c_complete, c_signal_external


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_signal_external(ctx, main.id, "me", "again"))
    await raw.step(c_complete())
    return [("main", main)]
