"""Run timeout without a retry policy, before any worker took the first task."""

from harness import Ctx, Outcome


async def run(ctx: Ctx) -> Outcome:
    main = await ctx.raw.start(run_timeout=1)
    status = await ctx.wait_closed(main)
    return [("main", main)], {"status": status}
