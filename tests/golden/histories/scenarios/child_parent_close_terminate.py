"""TERMINATE (the default): the child is terminated when the parent completes."""

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.workflow import ParentClosePolicy


@workflow.defn
class Child:
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: False)


@workflow.defn
class Parent:
    def __init__(self) -> None:
        self.stop = False

    @workflow.run
    async def run(self, child_id: str) -> str:
        await workflow.start_child_workflow(Child.run, id=child_id, parent_close_policy=ParentClosePolicy.TERMINATE)
        await workflow.wait_condition(lambda: self.stop)
        return "left the child"

    @workflow.signal
    def finish(self) -> None:
        self.stop = True


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Parent, Child]):
        handle = await ctx.start(Parent.run, ctx.wid("child"))
        await ctx.wait_idle(handle, 2)
        child = await ctx.current("child")
        await ctx.wait_idle(child, 1)
        await handle.signal(Parent.finish)
        await handle.result()
        await ctx.wait_closed(child)
    return [("parent", handle), ("child", child)]
