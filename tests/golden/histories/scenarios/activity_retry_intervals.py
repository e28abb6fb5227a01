"""The intervals between attempts grow by the coefficient up to the maximum (as Describe shows them)."""

from harness import Ctx, Outcome, c_activity, c_complete, dur, failure
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(
        c_activity(
            ctx,
            "a",
            start_to_close=30,
            retry=RetryPolicy(
                initial_interval=dur(1), backoff_coefficient=1.5, maximum_interval=dur(2), maximum_attempts=4
            ),
        )
    )
    intervals = []
    for i in range(3):
        await raw.fail_activity(await raw.poll_activity(), failure(f"attempt {i + 1}"))
        (pending,) = (await ctx.describe(main)).pending_activities
        intervals.append([pending.attempt, pending.current_retry_interval.ToMilliseconds()])
    await raw.complete_activity(await raw.poll_activity(), "fourth")
    await raw.step(c_complete())
    return [("main", main)], {"attempt_and_interval_ms": intervals}
