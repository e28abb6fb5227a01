"""A signal that arrives while a transient retry is running is buffered."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.fail_task(await raw.poll())
    task = await raw.poll()
    await raw.signal(main, "wake")
    await raw.complete(task)
    last = await raw.poll()
    await raw.complete(last, c_complete())
    return [("main", main)], {"attempts": [task.attempt, last.attempt]}
