"""A completion that arrives while a workflow task runs is buffered until that task ends."""

from harness import Ctx, Outcome, c_activity, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(*(c_activity(ctx, id, start_to_close=10) for id in ("a", "b", "c")))
    tasks = await raw.poll_activities(3)
    await raw.complete_activity(tasks["a"], 1)
    second = await raw.poll()
    await raw.complete_activity(tasks["c"], 3)
    await raw.complete_activity(tasks["b"], 2)
    before = len(await ctx.events(main))
    await raw.complete(second)
    await raw.step(c_complete())
    return [("main", main)], {"events_while_buffered": before}
