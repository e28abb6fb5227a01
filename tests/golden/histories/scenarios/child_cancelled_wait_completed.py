"""The parent cancels its child and waits until the child has closed as cancelled."""

from harness import Ctx, Outcome, c_cancel_workflow
from temporalio import workflow
from temporalio.exceptions import ChildWorkflowError
from temporalio.workflow import ChildWorkflowCancellationType


@workflow.defn
class Parent:
    def __init__(self) -> None:
        self.go = False

    @workflow.run
    async def run(self, child_id: str, queue: str) -> str:
        child = await workflow.start_child_workflow(
            "Child",
            id=child_id,
            task_queue=queue,
            cancellation_type=ChildWorkflowCancellationType.WAIT_CANCELLATION_COMPLETED,
        )
        await workflow.wait_condition(lambda: self.go)
        child.cancel()
        try:
            await child
        except ChildWorkflowError as err:
            return type(err.cause).__name__
        return "?"

    @workflow.signal
    def cancel_it(self) -> None:
        self.go = True


async def run(ctx: Ctx) -> Outcome:
    queue = ctx.new_tq("child")
    async with ctx.worker([Parent]):
        handle = await ctx.start(Parent.run, ctx.wid("child"), queue)
        await ctx.wait_idle(handle, 2)
        child = await ctx.current("child")
        await ctx.raw.complete(await ctx.raw.poll(queue))
        await handle.signal(Parent.cancel_it)
        await ctx.wait_idle(handle, 4)
        await ctx.raw.complete(await ctx.raw.poll(queue), c_cancel_workflow("as asked"))
        result = await handle.result()
    return [("parent", handle), ("child", child)], {"result": result, "child_status": await ctx.status(child)}
