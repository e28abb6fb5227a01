"""No heartbeat in time: HEARTBEAT timeout, retried once, then final with the last details."""

from harness import Ctx, Outcome, c_activity, c_complete, dur, unpack
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(
        c_activity(
            ctx,
            "silent",
            start_to_close=20,
            heartbeat=2.5,
            retry=RetryPolicy(initial_interval=dur(0.1), maximum_attempts=2),
        )
    )
    first = await raw.poll_activity()
    await raw.heartbeat(first, "progress", 1)
    second = await raw.poll_activity()
    await raw.step(c_complete())
    return [("main", main)], {"details_given_to_attempt_2": unpack(second.heartbeat_details)}
