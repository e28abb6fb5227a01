"""Update-with-start of a closed workflow starts a new run; a completed update id is answered by the old one."""

from typing import Any

from harness import Ctx, Outcome
from temporalio import workflow
from temporalio.client import WithStartWorkflowOperation
from temporalio.common import WorkflowIDConflictPolicy


@workflow.defn
class Updated:
    def __init__(self) -> None:
        self.value = 0

    @workflow.run
    async def run(self, start: int) -> int:
        await workflow.wait_condition(lambda: self.value > 0)
        return start + self.value

    @workflow.update
    def set(self, value: int) -> str:
        self.value = value
        return f"set to {value}"


async def run(ctx: Ctx) -> Outcome:
    ctx.started("main")

    async def go(id: str, start: Any, value: Any) -> tuple[Any, Any]:
        operation = WithStartWorkflowOperation(
            Updated.run,
            start,
            id=ctx.wid(),
            task_queue=ctx.tq,
            id_conflict_policy=WorkflowIDConflictPolicy.USE_EXISTING,
        )
        answer = await ctx.client.execute_update_with_start_workflow(
            Updated.set, value, start_workflow_operation=operation, id=id
        )
        handle = await operation.workflow_handle()
        await handle.result()
        return answer, await ctx.current()

    async with ctx.worker([Updated]):
        first, one = await go("u", 10, 1)
        second, two = await go("u2", 20, 2)
        third, three = await go("u2", 30, 3)
    return [("run 1", one), ("run 2", two)], {"answers": [first, second, third], "third_is_second_run": three == two}
