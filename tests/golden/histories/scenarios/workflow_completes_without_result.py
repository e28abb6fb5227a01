"""Completed without a result, and with several payloads as the result."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    nothing = await raw.start("nothing")
    await raw.step(c_complete())
    several = await raw.start("several")
    await raw.step(c_complete(1, "two", None))
    return [("nothing", nothing), ("several", several)]
