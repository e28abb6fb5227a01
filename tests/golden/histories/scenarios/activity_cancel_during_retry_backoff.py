"""Cancelling while an activity waits for its next attempt ends it at once."""

from harness import Ctx, Outcome, c_activity, c_cancel_activity, c_complete, dur, failure
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "retrying", start_to_close=10, retry=RetryPolicy(initial_interval=dur(60))))
    await raw.fail_activity(await raw.poll_activity(), failure("first attempt failed"))
    await raw.signal(main, "go")
    await raw.step(c_cancel_activity(5))
    await raw.step(c_complete())
    return [("main", main)]
