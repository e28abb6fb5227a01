"""Terminate while the first task waits for a worker."""

from harness import Ctx, Outcome


async def run(ctx: Ctx) -> Outcome:
    main = await ctx.raw.start()
    await ctx.raw.terminate(main, "not needed")
    return [("main", main)]
