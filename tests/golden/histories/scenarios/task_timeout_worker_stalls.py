"""A worker takes a task and stays silent: TimedOut START_TO_CLOSE, then attempt 2."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start(task_timeout=3)
    silent = await raw.poll()
    again = await raw.poll()
    late = await ctx.rejected(raw.complete(silent, c_complete("too late")))
    await raw.complete(again, c_complete("in time"))
    return [("main", main)], {"attempts": [silent.attempt, again.attempt], "late": late}
