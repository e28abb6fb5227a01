"""Asynchronous failure by id, retried, then failed for good."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ApplicationError

attempts: dict[str | None, Any] = {}


@activity.defn
async def leaves() -> str:
    attempts[activity.info().workflow_id] = activity.info().attempt
    activity.raise_complete_async()


@workflow.defn
class AsyncFail:
    @workflow.run
    async def run(self) -> str:
        return await workflow.execute_activity(
            leaves,
            activity_id="by-id",
            start_to_close_timeout=secs(30),
            retry_policy=RetryPolicy(initial_interval=secs(0.1)),
        )


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([AsyncFail], [leaves]):
        handle = await ctx.start(AsyncFail.run)
        outside = ctx.client.get_async_activity_handle(workflow_id=handle.id, run_id=None, activity_id="by-id")
        await ctx.until(lambda: attempts.get(handle.id) == 1, "attempt 1")
        await outside.fail(ApplicationError("first", type="Outside"))
        await ctx.until(lambda: attempts.get(handle.id) == 2, "attempt 2")
        await outside.fail(
            ApplicationError("second", type="Outside", non_retryable=True), last_heartbeat_details=["half way"]
        )
        error = await ctx.failed(handle.result())
    return [("main", handle)], {"error": error}
