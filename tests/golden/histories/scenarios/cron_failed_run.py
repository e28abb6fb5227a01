"""A failed cron run: the next one carries the failure and the last good result."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.exceptions import ApplicationError


@workflow.defn
class Ticks:
    @workflow.run
    async def run(self) -> list[Any]:
        last = workflow.get_last_completion_result(list) if workflow.has_last_completion_result() else None
        failure: Any = workflow.get_last_failure()
        if last is not None and failure is None:
            raise ApplicationError("second run fails", type="Second")
        return ["good", last, str(failure.message) if failure else None]


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Ticks]):
        handle = await ctx.start(Ticks.run, cron_schedule="@every 1s")
        first = ctx.target(handle)
        for name in ("COMPLETED", "FAILED", "COMPLETED"):
            await ctx.wait_event(handle, f"WORKFLOW_EXECUTION_{name}")
            runs = await ctx.chain(first)
            handle = ctx.handle(runs[-1][1])
        await ctx.client.get_workflow_handle(ctx.wid()).terminate(reason="enough")
    return runs[:3]
