"""Signals that arrive while a task runs come after that task's commands, with a new task."""

from harness import Ctx, Outcome, c_complete, c_marker


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    task = await raw.poll()
    await raw.signal(main, "first", 1)
    await raw.signal(main, "second", 2)
    buffered = len(await ctx.events(main))
    await raw.complete(task, c_marker("a command"))
    await raw.step(c_complete())
    return [("main", main)], {"events_while_buffered": buffered}
