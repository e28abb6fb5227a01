"""A retry interval shorter than what is left of the first second of the failed run is stretched to that."""

from harness import Ctx, Outcome, c_complete, c_fail, dur, event_names, failure
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start(retry_policy=RetryPolicy(initial_interval=dur(0.05)))
    await raw.step(c_fail(failure("at once")))
    runs = await ctx.chain(main)
    first, second = [await ctx.events(run) for _, run in runs]
    lived = first[-1].event_time.ToMilliseconds() - first[0].event_time.ToMilliseconds()
    backoff = second[0].workflow_execution_started_event_attributes.first_workflow_task_backoff.ToMilliseconds()
    await raw.step(c_complete())
    return runs[:1], {
        "runs": len(runs),
        "is_interval_or_rest_of_second": abs(backoff - max(50, 1000 - lived)) < 150,
        "second_run": event_names(await ctx.events(runs[1][1])),
    }
