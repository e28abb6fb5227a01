"""Reset to event ids that are no end of a workflow task: which are refused."""

from harness import Ctx, Exec, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    facts = {str(id): await ctx.rejected(raw.reset(main, id)) for id in (0, 1, 2, 99)}
    facts["unknown"] = await ctx.rejected(raw.reset(Exec(ctx.wid("nobody"), ""), 4))
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)], facts
