"""A signal that arrives while a failed task waits for its retry turns the retry into a normal task."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.fail_task(await raw.poll())
    await raw.signal(main, "wake")
    task = await raw.poll()
    await raw.complete(task, c_complete())
    return [("main", main)], {"attempt": task.attempt}
