"""Terminate while a task runs: what becomes of the task, of a buffered signal, and of its completion."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    await raw.signal(main, "buffered", 1)
    await raw.terminate(main, "now")
    late = await ctx.rejected(raw.complete(task, c_complete()))
    return [("main", main)], {"late_completion": late}
