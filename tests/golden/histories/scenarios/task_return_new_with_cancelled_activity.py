"""A command that makes a new task at once (cancel of an unstarted activity) returns it inline."""

from harness import Ctx, Outcome, c_activity, c_cancel_activity, c_complete, event_names


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    answer = await raw.complete(await raw.poll(), c_activity(ctx, "a", s2c=30), c_cancel_activity(5), return_new=True)
    task = answer.workflow_task
    await raw.complete(task, c_complete())
    return [("main", main)], {"inline": event_names(task.history.events)}
