"""RespondActivityTaskFailed may bring the last heartbeat details; the next attempt gets them."""

import temporalio.api.workflowservice.v1 as ws
from harness import WORKER_ID, Ctx, Outcome, c_activity, c_complete, dur, failure, payloads, unpack
from temporalio.api.common.v1 import RetryPolicy


async def run(ctx: Ctx) -> Outcome:
    raw = ctx.raw
    main = await raw.start()
    await raw.step(c_activity(ctx, "a", start_to_close=30, retry=RetryPolicy(initial_interval=dur(0.2))))
    first = await raw.poll_activity()
    await raw.svc.respond_activity_task_failed(
        ws.RespondActivityTaskFailedRequest(
            namespace=ctx.namespace,
            task_token=first.task_token,
            identity=WORKER_ID,
            failure=failure("first"),
            last_heartbeat_details=payloads("page", 7),
        )
    )
    second = await raw.poll_activity()
    await raw.complete_activity(second)
    await raw.step(c_complete())
    return [("main", main)], {"given": unpack(second.heartbeat_details), "attempt": second.attempt}
