"""An update that no worker has seen when the workflow is terminated."""

from harness import Ctx, Outcome


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step()
    sent = raw.update(main, "lost", "set", 1)
    await raw.update_admitted(main, "lost")
    await raw.terminate(main, "over")
    return [("main", main)], {"answer": await ctx.rejected(sent)}
