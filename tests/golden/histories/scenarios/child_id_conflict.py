"""Starting a child whose id is running elsewhere: StartChildWorkflowExecutionFailed."""

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.exceptions import WorkflowAlreadyStartedError


@workflow.defn
class Other:
    @workflow.run
    async def run(self) -> None:
        await workflow.wait_condition(lambda: False)


@workflow.defn
class Parent:
    @workflow.run
    async def run(self, child_id: str) -> str:
        try:
            await workflow.execute_child_workflow(Other.run, id=child_id)
        except WorkflowAlreadyStartedError as err:
            return f"already started: {err.workflow_type}"
        return "?"


async def run(ctx: Ctx) -> Outcome:
    async with ctx.worker([Parent, Other]):
        other = await ctx.start(Other.run, label="taken")
        await ctx.wait_idle(other, 1)
        handle = await ctx.start(Parent.run, ctx.wid("taken"), label="parent")
        result = await handle.result()
        await other.terminate()
    return [("parent", handle), ("taken", other)], {"result": result}
