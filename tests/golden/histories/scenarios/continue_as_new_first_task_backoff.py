"""A run that lived less than a second gives the next one a first-task backoff of the rest of it."""

from harness import Ctx, Outcome, c_complete, c_continue_as_new


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_continue_as_new(ctx))
    runs = await ctx.chain(main)
    first, second = [await ctx.events(run) for _, run in runs]
    lived = first[-1].event_time.ToMilliseconds() - first[0].event_time.ToMilliseconds()
    backoff = second[0].workflow_execution_started_event_attributes.first_workflow_task_backoff.ToMilliseconds()
    await raw.step(c_complete())
    return runs, {"is_rest_of_second": abs(backoff - max(0, 1000 - lived)) < 150}
