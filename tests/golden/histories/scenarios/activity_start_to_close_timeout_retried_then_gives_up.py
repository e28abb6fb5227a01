"""START_TO_CLOSE is retried until the attempts are used up; nothing is heard of the worker."""

from harness import Ctx, Outcome, c_activity, c_complete, dur
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(
        c_activity(
            ctx,
            "slow",
            start_to_close=0.5,
            retry=RetryPolicy(initial_interval=dur(0.1), backoff_coefficient=1, maximum_attempts=2),
        )
    )
    first = await raw.poll_activity()
    second = await raw.poll_activity()
    task = await raw.poll()
    late = await ctx.rejected(raw.complete_activity(second, "too late"))
    await raw.complete(task, c_complete())
    return [("main", main)], {"attempts": [first.attempt, second.attempt], "late_completion": late}
