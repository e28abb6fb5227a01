"""Terminating a closed or unknown workflow: NotFound."""

from harness import Ctx, Exec, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_complete())
    return [("main", main)], {
        "closed": await ctx.rejected(raw.terminate(main, "late")),
        "unknown": await ctx.rejected(raw.terminate(Exec(ctx.wid("nobody"), ""), "who")),
    }
