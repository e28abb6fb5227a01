"""ABANDON: the child lives on and its end is reported to nobody."""

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.workflow import ParentClosePolicy


@workflow.defn
class Child:
    def __init__(self) -> None:
        self.stop = False

    @workflow.run
    async def run(self) -> str:
        await workflow.wait_condition(lambda: self.stop)
        return "on its own"

    @workflow.signal
    def finish(self) -> None:
        self.stop = True


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, child_id: str) -> str:
        await workflow.start_child_workflow(Child.run, id=child_id, parent_close_policy=ParentClosePolicy.ABANDON)
        return "left the child"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Parent, Child]):
        handle = await ctx.start(Parent.run, ctx.wid("child"))
        await handle.result()
        child = await ctx.current("child")
        await ctx.wait_idle(child, 1)
        await ctx.handle(child).signal(Child.finish)
        await ctx.wait_closed(child)
    return [("parent", handle), ("child", child)]
