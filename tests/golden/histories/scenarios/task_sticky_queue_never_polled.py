"""A sticky queue that nobody ever polled: the task goes to the normal queue without a time-out event."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(sticky=f"sticky{ctx.unique}", sticky_timeout=30)
    await raw.signal(main, "wake")
    task = await raw.poll(wait=15)
    await raw.complete(task, c_complete())
    return [("main", main)], {"events_given": len(task.history.events)}
