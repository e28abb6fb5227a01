"""Continue-as-new without a workflow type takes the old one; a negative timeout fails the task."""

from harness import Ctx, Outcome, c_complete, c_continue_as_new, dur


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start(type="Original")
    task = await raw.poll()
    negative = await ctx.rejected(raw.complete(task, c_continue_as_new(ctx, workflow_run_timeout=dur(-5))))
    await raw.step(c_continue_as_new(ctx, type=""))
    await raw.step(c_complete())
    return await ctx.chain(main), {"negative": negative}
