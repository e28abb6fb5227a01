"""A failing task's virtual Scheduled and Started are shown at the history's end while it runs."""

from harness import Ctx, Outcome, c_complete, event_names


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.fail_task(await raw.poll())
    waiting = event_names(await ctx.events(main))
    task = await raw.poll()
    running = event_names(await ctx.events(main))
    await raw.complete(task, c_complete())
    return [("main", main)], {
        "while_waiting": waiting,
        "while_running": running,
        "given": event_names(task.history.events),
    }
