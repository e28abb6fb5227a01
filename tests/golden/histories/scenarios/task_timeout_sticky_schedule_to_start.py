"""Nobody takes a task from a live sticky queue: TimedOut SCHEDULE_TO_START, then the normal queue."""

from harness import Ctx, Outcome, c_complete


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    sticky = f"sticky{ctx.unique}"
    main = await raw.start()
    await raw.step(sticky=sticky, sticky_timeout=1)
    await raw.poll_nothing(sticky, sticky_of=ctx.tq)
    await raw.signal(main, "wake")
    task = await raw.poll()
    await raw.complete(task, c_complete())
    return [("main", main)], {"attempt": task.attempt, "previous_started": task.previous_started_event_id}
