"""An update whose handler runs an activity: Accepted, activity, Completed."""

from harness import Ctx, Outcome, secs
from temporalio import activity, workflow
from temporalio.client import WorkflowUpdateStage


@activity.defn
async def triple(value: int) -> int:
    return value * 3


@workflow.defn
class Updated:
    def __init__(self) -> None:
        self.done = False

    @workflow.run
    async def run(self) -> str:
        await workflow.wait_condition(lambda: self.done)
        return "done"

    @workflow.update
    async def compute(self, value: int) -> int:
        return await workflow.execute_activity(triple, value, start_to_close_timeout=secs(10))

    @workflow.signal
    def finish(self) -> None:
        self.done = True


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Updated], [triple]):
        handle = await ctx.start(Updated.run)
        await ctx.wait_idle(handle, 1)
        update = await handle.start_update(
            Updated.compute, 5, id="compute", wait_for_stage=WorkflowUpdateStage.ACCEPTED
        )
        value = await update.result()
        await ctx.wait_idle(handle, 3)
        await handle.signal(Updated.finish)
        await handle.result()
    return [("main", handle)], {"value": value}
