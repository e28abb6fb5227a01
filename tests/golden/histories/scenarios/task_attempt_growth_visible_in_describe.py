"""Describe shows the attempt of a failing task, and no events for it."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    seen = []
    for _ in range(2):
        await raw.fail_task(await raw.poll())
        d = await ctx.describe(main)
        seen.append([d.pending_workflow_task.attempt, d.workflow_execution_info.history_length])
    await raw.step(c_complete())
    return [("main", main)], {"attempt_and_length": seen}
