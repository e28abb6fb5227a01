"""Unset fields of an activity's retry policy get the server's defaults."""

from harness import Ctx, Outcome, c_activity, c_complete, dur
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    nobody = ctx.new_tq("nobody")
    policies = {
        "none": None,
        "empty": RetryPolicy(),
        "interval": RetryPolicy(initial_interval=dur(3)),
        "coefficient": RetryPolicy(backoff_coefficient=1.5),
        "max-interval": RetryPolicy(maximum_interval=dur(7)),
        "max-attempts": RetryPolicy(maximum_attempts=4),
        "one-attempt": RetryPolicy(maximum_attempts=1),
        "types": RetryPolicy(non_retryable_error_types=["A", "B"]),
        "full": RetryPolicy(
            initial_interval=dur(2), backoff_coefficient=3, maximum_interval=dur(9), maximum_attempts=5
        ),
    }
    await raw.step(*(c_activity(ctx, id, start_to_close=10, retry=p, tq=nobody) for id, p in policies.items()))
    await raw.signal(main, "end")
    await raw.step(c_complete())
    return [("main", main)]
