"""A command after the closing command: refused, and the task is left to time out."""

from harness import Ctx, Outcome, c_complete, c_marker


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start(task_timeout=2)
    task = await raw.poll()
    answer = await ctx.rejected(raw.complete(task, c_complete("first"), c_marker("after")))
    if answer["code"] != "OK":
        await raw.step(c_complete("second"))
    return [("main", main)], {"answer": answer}
