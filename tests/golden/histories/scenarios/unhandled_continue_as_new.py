"""Continue-as-new with a buffered signal is refused like any close."""

from harness import Ctx, Outcome, c_complete, c_continue_as_new, c_marker


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    await raw.signal(main, "one")
    refused = await ctx.rejected(raw.complete(task, c_marker("lost"), c_continue_as_new(ctx)))
    await raw.step(c_complete())
    return [("main", main)], {"refused": refused}
