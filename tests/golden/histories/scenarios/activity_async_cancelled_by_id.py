"""Asynchronous report of a cancellation that was requested."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.workflow import ActivityCancellationType

seen: set[str | None] = set()


@activity.defn
async def leaves() -> str:
    seen.add(activity.info().workflow_id)
    activity.raise_complete_async()


@workflow.defn
class AsyncCancel:
    @workflow.run
    async def run(self) -> str:
        return await workflow.execute_activity(
            leaves,
            activity_id="by-id",
            start_to_close_timeout=secs(30),
            cancellation_type=ActivityCancellationType.WAIT_CANCELLATION_COMPLETED,
        )


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([AsyncCancel], [leaves]):
        handle = await ctx.start(AsyncCancel.run)
        outside = ctx.client.get_async_activity_handle(workflow_id=handle.id, run_id=None, activity_id="by-id")
        await ctx.until(lambda: handle.id in seen, "the activity to run")
        await handle.cancel()
        await ctx.wait_event(handle, "ACTIVITY_TASK_CANCEL_REQUESTED")
        await ctx.wait_idle(handle, 2)
        await outside.report_cancellation("stopped from outside")
        error = await ctx.failed(handle.result())
    return [("main", handle)], {"error": error}
