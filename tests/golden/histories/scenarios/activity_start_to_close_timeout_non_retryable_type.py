"""TemporalTimeout:StartToClose in the policy's list makes that timeout final."""

from harness import Ctx, Outcome, c_activity, c_complete
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(
        c_activity(
            ctx,
            "slow",
            start_to_close=0.5,
            retry=RetryPolicy(non_retryable_error_types=["TemporalTimeout:StartToClose"]),
        )
    )
    await raw.poll_activity()
    await raw.step(c_complete())
    return [("main", main)]
