"""After a refused close the next task's run refuses signals with ResourceExhausted until it ends."""

from harness import Ctx, Outcome, c_complete, c_fail, c_marker, failure


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    await raw.signal(main, "one")
    refused = await ctx.rejected(raw.complete(task, c_marker("lost"), c_fail(failure("too early"))))
    await raw.signal(main, "before it is taken")
    task = await raw.poll()
    busy = await ctx.rejected(raw.signal(main, "two"))
    cancel = await ctx.rejected(raw.cancel(main, "too"))
    await raw.complete(task, c_marker("kept"))
    await raw.signal(main, "three")
    await raw.step(c_complete())
    return [("main", main)], {"refused_close": refused, "signal_while_closing": busy, "cancel_while_closing": cancel}
