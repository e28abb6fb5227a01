"""Asynchronous completion by workflow id and activity id."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow

seen: set[str | None] = set()


@activity.defn
async def leaves() -> dict[str, Any]:
    seen.add(activity.info().workflow_id)
    activity.raise_complete_async()


@workflow.defn
class AsyncId:
    @workflow.run
    async def run(self) -> dict[str, Any]:
        return await workflow.execute_activity(leaves, activity_id="by-id", start_to_close_timeout=secs(30))


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([AsyncId], [leaves]):
        handle = await ctx.start(AsyncId.run)
        await ctx.until(lambda: handle.id in seen, "the activity to run")
        outside = ctx.client.get_async_activity_handle(workflow_id=handle.id, run_id=None, activity_id="by-id")
        await outside.heartbeat("from outside")
        await outside.complete({"answer": 42})
        result = await handle.result()
    return [("main", handle)], {"result": result}
