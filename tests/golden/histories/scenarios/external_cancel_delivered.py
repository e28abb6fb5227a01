"""Cancel request to another workflow: Initiated, then CancelRequested on both sides."""

from harness import Ctx, Outcome
from temporalio import workflow


@workflow.defn
class Target:
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: False)


@workflow.defn
class Sender:
    @workflow.run
    async def run(self, target: str) -> str:
        await workflow.get_external_workflow_handle(target).cancel()
        return "sent"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Sender, Target]):
        target = await ctx.start(Target.run, label="target")
        await ctx.wait_idle(target, 1)
        sender = await ctx.start(Sender.run, ctx.wid("target"), label="sender")
        await sender.result()
        status = await ctx.wait_closed(target)
    return [("sender", sender), ("target", target)], {"target": status}
