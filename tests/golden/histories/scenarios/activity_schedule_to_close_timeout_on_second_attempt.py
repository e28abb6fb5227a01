"""Schedule-to-close is reached while the second attempt runs."""

from harness import Ctx, Outcome, c_activity, c_complete, dur, failure
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "slow", s2c=4, retry=RetryPolicy(initial_interval=dur(0.2), backoff_coefficient=1)))
    await raw.fail_activity(await raw.poll_activity(), failure("first attempt"))
    await raw.poll_activity()
    await raw.step(c_complete())
    return [("main", main)]
