"""The workflow catches the activity's error and completes."""

from typing import Any

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.common import RetryPolicy
from temporalio.exceptions import ActivityError


@activity.defn
async def broken() -> None:
    raise ValueError("broken")


@activity.defn
async def plan_b() -> str:
    return "plan b"


@workflow.defn
class Handles:
    @workflow.run
    async def run(self) -> list[Any]:
        try:
            await workflow.execute_activity(
                broken, start_to_close_timeout=secs(10), retry_policy=RetryPolicy(maximum_attempts=1)
            )
        except ActivityError as err:
            reason = [
                err.activity_id,
                err.activity_type,
                str(err.retry_state),
                err.scheduled_event_id,
                err.started_event_id,
            ]
        return reason + [await workflow.execute_activity(plan_b, start_to_close_timeout=secs(10))]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Handles], [broken, plan_b]):
        handle = await ctx.start(Handles.run)
        result = await handle.result()
    return [("main", handle)], {"result": result}
