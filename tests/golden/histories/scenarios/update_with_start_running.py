"""Update-with-start of a running workflow, USE_EXISTING, only updates it; FAIL is refused."""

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
    def operation(policy: Any) -> Any:
        return WithStartWorkflowOperation(Updated.run, 100, id=ctx.wid(), task_queue=ctx.tq, id_conflict_policy=policy)

    async with ctx.worker([Updated]):
        handle = await ctx.start(Updated.run, 1)
        await ctx.wait_idle(handle, 1)
        refused = await ctx.rejected(
            ctx.client.execute_update_with_start_workflow(
                Updated.set, 4, start_workflow_operation=operation(WorkflowIDConflictPolicy.FAIL), id="refused"
            )
        )
        start = operation(WorkflowIDConflictPolicy.USE_EXISTING)
        answer = await ctx.client.execute_update_with_start_workflow(
            Updated.set, 5, start_workflow_operation=start, id="u"
        )
        same = (await start.workflow_handle()).first_execution_run_id
        result = await handle.result()
    return [("main", handle)], {
        "answer": answer,
        "result": result,
        "refused": refused,
        "same_run": same in (None, handle.first_execution_run_id),
    }
