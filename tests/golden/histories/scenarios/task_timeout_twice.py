"""Two time-outs in a row: only the first leaves events."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start(task_timeout=2.5)
    attempts = [(await raw.poll()).attempt, (await raw.poll()).attempt]
    task = await raw.poll()
    await raw.complete(task, c_complete())
    return [("main", main)], {"attempts": attempts + [task.attempt]}
